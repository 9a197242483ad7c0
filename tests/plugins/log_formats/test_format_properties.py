"""What holds for every format and every input."""

import json
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from console.cluster.evidence.masking import mask_entry
from plugins._logs.formats import parse_journal
from tests.plugins.log_formats.reading import CAPTURED, NOW, read

TEMPLATES = {
    "nginx": "%Y/%m/%d %H:%M:%S [warn] 1#1: *2 TEXT, client: ::1, server: a",
    "php-in-nginx": '%Y/%m/%d %H:%M:%S [error] 1#1: *2 FastCGI sent in stderr: "PHP message: PHP Warning:  TEXT"',
    "apache": "[%a %b %d %H:%M:%S.000000 %Y] [core:warn] [pid 1] [client ::1:5] AH00001: TEXT",
    "php": "[%d-%b-%Y %H:%M:%S UTC] PHP Warning:  TEXT",
    "php-fpm": "[%d-%b-%Y %H:%M:%S] WARNING: TEXT",
    "worker": '[%d-%b-%Y %H:%M:%S] WARNING: [pool www] child 1 said into stderr: "TEXT"',
    "monolog": "[%Y-%m-%dT%H:%M:%S+00:00] app.WARNING: TEXT [] []",
    "json": '{"message":QUOTED,"level_name":"WARNING","datetime":"%Y-%m-%dT%H:%M:%SZ"}',
    "mongod": '{"t":{"$date":"%Y-%m-%dT%H:%M:%SZ"},"s":"W","c":"-","id":1,"ctx":"a","msg":QUOTED}',
    "haproxy": "%Y-%m-%dT%H:%M:%S+0000 lb1 haproxy[1]: [WARNING]  (1) : TEXT",
    "keepalived": "<28>%b %d %H:%M:%S lb1 Keepalived_vrrp[1]: TEXT",
    "kernel": "%Y-%m-%dT%H:%M:%S,000000+00:00 <4>[  1.5] TEXT",
    "systemd": "<28>1 %Y-%m-%dT%H:%M:%SZ - systemd 1 - - TEXT",
    "container": "%Y-%m-%dT%H:%M:%S.000000000Z stderr F warning: TEXT",
    "general": "%Y-%m-%d %H:%M:%S,000 - app - WARNING - TEXT",
}
PLACES = (
    *("GET /a?b=SECRET c", "mongodb://app:SECRET@db1/a", 'dup key: { a: "b" } SECRET" }', '{"a":["}","SECRET"]}'),
    *("#0 /a.php(1): f('a)', 'SECRET')", "Cookie: a=b; c=SECRET", "Authorization: Basic SECRET", "/tmp/sess_SECRET"),
    *("password='a SECRET'", '{\\"a\\":\\"} SECRET\\"}'),
)
TIMES = st.integers(0, 300 * 86400).map(lambda age_s: NOW - timedelta(seconds=age_s))
MESSAGES = st.text("abcéя19 ", max_size=20).map(lambda text: " ".join(["the", *text.split()]))
NOISE = st.text(st.characters() | st.sampled_from('\n\x1b\u202e\udcff"{[\\'), max_size=12)
VALUES = st.recursive(
    st.none() | st.integers() | NOISE,
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.sampled_from(["msg", "errmsg", "filter"]), inner),
    max_leaves=3,
)
FEW_EXAMPLES = settings(max_examples=15)


def write(name: str, at: datetime, message: str) -> str:
    return at.strftime(TEMPLATES[name]).replace("TEXT", message).replace("QUOTED", json.dumps(message))


@pytest.mark.parametrize("name", TEMPLATES)
@FEW_EXAMPLES
@given(st.lists(st.tuples(TIMES, MESSAGES), min_size=1, max_size=3))
def test_written_entries_are_read_back(name: str, written: list[tuple[datetime, str]]) -> None:
    entries = read("\n".join(write(name, *pair) for pair in written), name)
    assert [(entry.at, entry.message, entry.level) for entry in entries] == [(*pair, "warning") for pair in written]


@pytest.mark.parametrize("name", TEMPLATES)
@FEW_EXAMPLES
@given(st.text("abXY09", max_size=8), st.integers(0, 60))
def test_no_secret_remains_wherever_the_line_is_cut(name: str, filling: str, cut: int) -> None:
    for place in PLACES:
        line = write(name, NOW, "at " + place.replace("SECRET", f"zq{filling}zq"))
        assert "zq" not in repr(read(line, name) + read(line[: line.index("zq") + cut], name))


@pytest.mark.parametrize("name", sorted({*CAPTURED, *TEMPLATES}))
@FEW_EXAMPLES
@given(st.data(), NOISE)
@pytest.mark.thorough
def test_a_damaged_line_gives_printable_entries(name: str, data: st.DataObject, noise: str) -> None:
    line = data.draw(st.sampled_from((CAPTURED.get(name) or write(name, NOW, "text")).splitlines()))
    position = data.draw(st.integers(0, len(line)))
    for entry in read(f"{line[:position]}{noise}{line[position + 1 :]}\n{line[:position]}\n{line[position:]}", name):
        texts = (entry.source, entry.message, entry.code, entry.peer, entry.request, *entry.text.split("\n"))
        assert all(map(str.isprintable, texts))
        assert entry.at.tzinfo is UTC


@settings(max_examples=40)
@given(VALUES)
def test_json_may_have_any_value_in_any_field(value: object) -> None:
    for name in ("MESSAGE", "PRIORITY", "SYSLOG_IDENTIFIER", "__REALTIME_TIMESTAMP"):
        row = json.dumps({"__REALTIME_TIMESTAMP": "1", "MESSAGE": "a", name: value})
        assert all(mask_entry(entry).message.isprintable() for entry in parse_journal(row, source="a"))
    for name in ("command", "error", "message", "datetime", "context"):
        fields = json.dumps({"durationMillis": 1, name: value})
        assert len(read(f'{write("mongod", NOW, "a")[:-1]},"attr":{fields}}}\n{fields}')) == 2
