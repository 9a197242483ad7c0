"""Secrets leave the text of a log, and causes stay."""

import re
import time
from timeit import repeat

import pytest

from console.cluster.evidence.credential_masking import mask_credentials, remove_colours
from console.cluster.evidence.log_entries import LogEntry
from console.cluster.evidence.masking import MAX_TEXT_LENGTH, mask_entry, mask_log_text, mask_recorded_text
from tests.cluster.pictures import AT


@pytest.mark.parametrize(
    ("text", "masked"),
    [
        ("fopen(https://a/b?c=d): Failed", "fopen(https://a/b?***): Failed"),
        ("https://a/share#code=abc", "https://a/share#***"),
        ("GET /reset/9f86d081884c7d659a2f/form", "GET /reset/***/form"),
        ("GET /i/1054a607-5948-438b-bc66-457b11c0ab82", "GET /i/***"),
        ("open(/php/sess_abc, O_RDWR) failed", "open(/php/sess_***, O_RDWR) failed"),
        ('index: a_1 dup key: { a: "b" } in a.php:3', "index: a_1 dup key: *** in a.php:3"),
        ('insert {"a":{"b":1}} failed: timeout', "insert {***} failed: timeout"),
        ("redis://:a@b/c@cache:6379", "redis://:***@cache:6379"),
        ("mongodb://app:12/ab@db1", "mongodb://app:***@db1"),
        ("got Array\n(\n  [a] => b)c\n)", "got {***}"),
        ('ter2","b":"c"}', "***"),
        ("DB_PASS=abc masterKey: abc passwordHash=abc", "DB_PASS=*** masterKey: *** passwordHash=***"),
        ("password  =  abc", "password  =  ***"),
        ("mysql:host=a;pass=abc", "mysql:host=a;pass=***"),
        ("mongodump --password abc --db a", "mongodump --password *** --db a"),
        ("'mongodump' '--password' 'a c' failed", "'mongodump' '--password' '***' failed"),
        ("url=mongodb%3A%2F%2Fapp%3Aabc%40db1", "url=mongodb%3A%2F%2F***"),
        ("<password>a c</password> is wrong", "<password>***</password> is wrong"),
        ("got {&quot;a&quot;:&quot;b}c&quot;}", "got {***}"),
        ("got {\\x22a\\x22:\\x22b}c\\x22}", "got {***}"),
        ("token=Bearer 1234abcd", "token=*** ***"),
        ("X-Api-Key: abc", "X-Api-Key: ***"),
        ("a correct%2Fhorse, correct\\/horse, 'correct/h...'", "a ***, ***, '***...'"),
        ("ct/horse is wrong", "*** is wrong"),
        ("\x1b[2J\u202e\udcff\r[bold]", "\\x1b[2J\\u202e\\xff\\r[bold]"),
    ],
)
def test_a_secret_is_masked(text: str, masked: str) -> None:
    assert mask_log_text(text, ["correct/horse"]) == masked


@pytest.mark.parametrize(
    "text",
    [
        "/var/www/init/encryption_key: Permission denied",
        "/var/lib/mongodb/collection-41-13350026443918562344.wt: Too many open files",
        "No suitable servers found (`serverSelectionTryOnce` set): [connection refused calling hello on 'db1:27017']",
        'upstream: "fastcgi://unix:/run/php/php8.2-fpm.sock:", "http://[::1]:80/", mongodb://db1:27017,db2:27017/a',
        "OAuth2AuthenticationException in /usr/lib/x86_64-linux-gnu/Version20240101120000.php",
        "TokenMismatchException: the session has expired",
        "Is the name correct? Token::parse() failed in {closure}",
        "PHP Parse error:  Unclosed '{' on line 12 in /var/www/config/local.php on line 40",
        "Unclosed '[' does not match ')' in /srv/a.php on line 4",
        'syntax error, unexpected token "}", expecting "," or "{" in /srv/a.php on line 4',
        'Undefined array key "password" in /srv/a.php on line 4',
        "password_verify(): Argument #1 ($password) must be of type string, null given",
        "cannot read the password: No such file or directory",
        "/etc/app/secret: Failed to open stream",
        "Access denied for user 'app'@'db1' (using password: YES)",
        "Failed password for ann from 10.0.0.1 port 22",
        'password authentication failed for user "app"',
        "Invalid CSRF token: the session has expired",
        "Invalid credentials: account locked; the checks did not pass: timeout; bypass=true",
        "DuplicateKey: E11000 error in pw.items on pw1:27017, password-db:27017 and auth:8080",
        "add to sudoers: `ops ALL=(root) NOPASSWD: /usr/bin/systemctl stop mongod`",
        "passwordFile=/etc/app/db is missing",
        "mkdir -p cache; ssh -p 2222 ann@db1; cp -a /srv/a1b /b; find . -print",
        "cannot mail ann@example.test from postfix@-.service, or pull php:8@sha256:ab",
        "/dev/nvme0n1p1, /srv/OAuth2Client/Psr7Factory/MongoDB/PHPMailer and GET /api/v1/passwords/20240101",
    ],
)
def test_a_cause_stays(text: str) -> None:
    assert mask_log_text(text, ["correct/horse"]) == text


@pytest.mark.parametrize(
    "line",
    [
        "login failed, master_password: «Correct horse battery staple»",
        "SMTP login failed: user=ann pass=«hunter22»",
        "invalid body: password%3D«hunter22%26user%3Dann»",
        "password_confirmation: «hunter22»",
        "[Failed to resolve '«ssw0rd-example»@db1'] in /var/www/index.php:4",
        "getaddrinfo ENOTFOUND «ssw0rd»@db1.example.test",
        "[connection refused calling hello on '«ss@w0rd»@db1:27017']",
        "newPassword2: «correct horse» in /srv/a.php:4",
        'stderr: "passphrase = «correct horse»" while reading the response',
        "user[password][first]=«abc» is too short",
        "user%5Bpassword%5D=«abc» %22token%22%3A%22«abc»%22",
        "smtpPass: «abc» (535) refused",
        "requirepass=«abc» pin=«1234» totp: «123456» API key: «abc»",
        "the password is «hunter22» for ann",
        "token «ab12cd34» has expired",
        'with passphrase \\"«a b»\\": bad decrypt',
        "password: '«it's me»' was rejected",
        "keytool -storepass «abc» --api-key «abc» failed",
        "mysql -uroot -p«abc» shop",
        "redis-cli -a «hunter22» -p 6379",
        "'ldapsearch' '-D' 'cn=a' '-w' «'a b'» failed",
        "curl -u ann:«abc» failed",
        "dial app:«a/b@c»@tcp(db1:3306)/shop",
        "imap://«ann@example.test:a/b»@mail:993 is down",
        "GET /s/«a8x2k9q1»/view and https://a/«ZpQwLmXa»",
        "bad key -----BEGIN EC PRIVATE KEY-----«\nab+c\n-----END EC PRIVATE KEY-----»",
    ],
)
def test_exactly_the_marked_part_is_masked_also_in_a_recording(line: str) -> None:
    text = re.sub("[«»]", "", line)
    masked = re.sub("«[^»]*»", "***", line)
    assert [mask_log_text(text), mask_recorded_text(text), mask_recorded_text(masked)] == [masked] * 3


@pytest.mark.parametrize("escape", ["\x1b", "\\x1b", "\\u001b", "#033"])
def test_a_colour_does_not_hide_a_name(escape: str) -> None:
    text = f"{escape}[36mpassword{escape}[0m=hunter22"
    assert mask_log_text(text) == mask_recorded_text(text) == "password=***"


@pytest.mark.thorough
@pytest.mark.parametrize(
    "part", ["a", " ", "\\", "@", "a:", "://a@", "/aB1cD2eF", "password '", "pass:", "token ", " -p'", "confirm", "=a:"]
)
def test_the_time_grows_like_the_length(part: str) -> None:
    """With 16 times the length, quadratic growth would take 256 times as long."""

    def measure_s(count: int) -> float:
        text = f"a@b /abcdefgh -u key {part * count}_ "
        return min(repeat(lambda: mask_credentials(remove_colours(text)), timer=time.thread_time, number=1, repeat=3))

    assert measure_s(16_000) < 80 * measure_s(1000)


def test_the_length_is_limited() -> None:
    assert len(mask_log_text("\x00" * 100_000)) == MAX_TEXT_LENGTH


def test_a_long_message_keeps_its_end() -> None:
    message = f"Cannot write {'a folder in ' * 80}the cache: Permission denied"
    masked = mask_entry(LogEntry(at=AT, level="error", source="PHP", message=message)).message
    assert len(masked) < len(message)
    assert masked.startswith("Cannot write")
    assert masked.endswith("the cache: Permission denied")
