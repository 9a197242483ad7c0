"""The certificates on disk are judged as a client judges them once a real HAProxy or nginx has loaded them."""

import os
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from shutil import which
from types import SimpleNamespace

import pytest
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
    load_pem_private_key,
)

from console import api
from console.cluster.snapshot.questions import CertificateFilesQuestion, CertificateTest
from console.watch.inspection.certificate_renewal import RenewalInspector
from console.watch.inspection.site_certificates import FALLBACK_FIX, NO_PROBE, SiteCertificateCheck
from console.watch.instances.prober import Prober
from plugins._shared.host.certificates import MAX_CONCURRENT_READS
from plugins._shared.host.local import LocalShell
from plugins.haproxy import HAProxy
from plugins.nginx import Nginx
from plugins.probe import URLProbe
from tests.live.sites.processes import free_port, run_process
from tests.plugins.support.site_certificates import MESSAGE_BY_DEFECT, Issuer, split_pem
from tests.plugins.support.sudo_rules import WITH_ROOTS, UserShell, needs_root, needs_visudo

pytestmark = [pytest.mark.live, pytest.mark.real_time]

NAME = "vault.corp.test"
HAPROXY_CONFIG = """global
  crt-base FOLDER
  SETTING
frontend www
  mode http
  timeout client 5s
  bind 127.0.0.1:PORT ssl SITE
"""
NGINX_CONFIG = """daemon off; master_process off; pid FOLDER/nginx.pid; error_log stderr; events {}
http { access_log off; SITE }
"""


def format_server(name: str, file: str, options: str = "") -> str:
    files = f"ssl_certificate {file}; ssl_certificate_key {file};"
    return f"server {{ listen 127.0.0.1:PORT ssl {options}; server_name {name}; {files} }}"


SIMPLE_SITES = {"haproxy": "crt good.pem", "nginx": format_server("_", "good.pem")}
OTHER_SERVER = format_server("wiki.other.test", "other.pem")


class Site:
    """One load balancer on this machine, and a probe for it."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder = folder
        self.issuer = Issuer(folder)
        self.shell: api.Shell = LocalShell()
        self.outputs: list[str] = []
        self.most_commands = 0
        """That have run at the same time."""
        self._command_count = 0
        self._stack = stack
        self._port = free_port()
        self.use_probe(f"https://127.0.0.1:{self._port}/", self.issuer.root_file)
        self.write("good.pem", self.issuer.make_pem(NAME))
        self.write("expired.pem", self.issuer.make_pem(NAME, "expired"))
        self.write("other.pem", self.issuer.make_pem("wiki.other.test", "expired"))
        self.write("wildcard.pem", self.issuer.make_pem("*.corp.test"))

    def use_probe(self, url: str, ca_file: Path, host: str = NAME) -> None:
        self.url = url
        self._probe = URLProbe(URLProbe.Settings(url=url, host=host, ca_file=str(ca_file)), api.Context("site"))

    def write(self, name: str, text: str, mode: int = 0o600) -> None:
        path = self.folder / name
        path.parent.mkdir(mode=0o700, exist_ok=True)
        path.write_text(text)
        path.chmod(mode)

    def configure(self, program: str, site: str = "", setting: str = "") -> None:
        text = HAPROXY_CONFIG if program == "haproxy" else NGINX_CONFIG
        text = text.replace("SITE", site or SIMPLE_SITES[program]).replace("SETTING", setting)
        self.write("config", text.replace("PORT", str(self._port)).replace("FOLDER", str(self.folder)), 0o644)
        config = f"{self.folder}/config"
        chosen = os.environ.get("WATCHKEEPER_HAPROXY") if program == "haproxy" else None
        self._argv = (chosen or which(program, path=WITH_ROOTS), "-f" if program == "haproxy" else "-c", config)
        context = api.Context("lb1", SimpleNamespace(on=lambda _: self))
        sudo = isinstance(self.shell, UserShell)
        if program == "haproxy":
            self.plugin = HAProxy(HAProxy.Settings(socket=f"ssh://lb1{config}.sock", config=config, sudo=sudo), context)
        else:
            settings = Nginx.Settings(program=self._argv, sudo=sudo, pid_file=f"{self.folder}/nginx.pid")
            self.plugin = Nginx(settings, context)

    async def run(self, argv: Sequence[str], **options: object) -> api.Completed:
        """As the shell of the plugin, it keeps all that leaves the host."""
        self._command_count += 1
        self.most_commands = max(self.most_commands, self._command_count)
        try:
            result = await self.shell.run(argv, **options)
        finally:
            self._command_count -= 1
        self.outputs.append(result.stdout + result.stderr)
        return result

    async def open_unix(self, path: str) -> object:
        return await self.shell.open_unix(path)

    def launch(self) -> None:
        self._stack.enter_context(run_process(self._argv, has_workers=True))

    def is_haproxy_3(self) -> bool:
        return "version 2." not in subprocess.check_output([self._argv[0], "-v"], text=True)

    async def start(self) -> bool | None:
        """Whether a client then accepts its certificate."""
        self.launch()
        return await api.wait_until(
            lambda: self._probe.try_handshake("", self._port), 30, holds=lambda answer: answer is not None
        )

    async def verify(self) -> api.Verification:
        return await SiteCertificateCheck(*self.describe_cluster(), "lb1").verify()

    def describe_cluster(self) -> tuple[SimpleNamespace, SimpleNamespace]:
        """Its plugins, and its snapshot."""
        plugins = SimpleNamespace(balancers={"lb1": self.plugin}, probers=[Prober("site", "", self._probe)])
        node = SimpleNamespace(
            name="lb1", address="127.0.0.1", roles=("balancer",), health=api.Health.UP, pools=(), failover=None
        )
        snapshot = SimpleNamespace(
            nodes=[node], balancers=[node], find_node=lambda _: node, find_balancer=lambda _: node
        )
        return plugins, snapshot

    async def inspect_files(self) -> CertificateTest:
        """As the runbook does."""
        return await RenewalInspector(*self.describe_cluster()).inspect_files(CertificateFilesQuestion("lb1"))

    async def install_printed_rules(self, without: str = "\n") -> None:
        texts = (permission.text for permission in await self.plugin.permissions(api.Use.OPERATOR))
        self.shell.install("\n".join(text for text in texts if "NOPASSWD" in text and without not in text))


@pytest.fixture
def site() -> Iterator[Site]:
    with tempfile.TemporaryDirectory(dir="/tmp") as name, ExitStack() as stack:
        Path(name).chmod(0o755)
        site = Site(Path(name), stack)
        yield site
        assert "PRIVATE KEY" not in "".join(site.outputs)


@pytest.mark.parametrize("program", SIMPLE_SITES)
async def test_each_defect_is_found_and_a_renewal_passes(site: Site, program: str) -> None:
    site.configure(program)
    assert await site.start()
    for defect, message in MESSAGE_BY_DEFECT.items():
        site.write("good.pem", site.issuer.make_pem(NAME, defect))
        if (program, defect) == ("nginx", "other key"):
            assert (await site.plugin.verify_configuration("lb1")).is_passed is False
        else:
            result = await site.verify()
            assert (result.is_passed, message in result.detail) == (False, True), result
    site.write("good.pem", site.issuer.make_pem(NAME))
    result = await site.verify()
    assert (result.is_passed, result.fix) == (True, "")


def make_self_signed_pem(key_type: str) -> str:
    """Its name is only in the subject."""
    argv = ["openssl", "req", "-x509", "-newkey", key_type, "-nodes", "-subj", f"/CN={NAME}", "-keyout", "-"]
    return subprocess.check_output(argv, text=True, stderr=subprocess.DEVNULL)


async def test_a_key_of_another_type_is_found_although_nginx_accepts_it(site: Site) -> None:
    site.configure("nginx")
    site.write("good.pem", split_pem(make_self_signed_pem("rsa:2048"))[0] + split_pem(site.issuer.make_pem(NAME))[1])
    assert (await site.plugin.verify_configuration("lb1")).is_passed
    assert "private key belongs to another" in (await site.verify()).detail


@pytest.mark.parametrize("key_type", ["rsa:2048", "ed25519"])
async def test_a_self_signed_certificate_passes_only_if_the_probe_trusts_it(site: Site, key_type: str) -> None:
    site.write("good.pem", make_self_signed_pem(key_type))
    site.configure("haproxy")
    assert (await site.verify()).is_passed is False
    site.use_probe(site.url, site.folder / "good.pem")
    assert ((await site.verify()).is_passed, await site.start()) == (True, True)


@pytest.mark.parametrize(
    ("program", "text", "is_accepted"),
    [
        ("haproxy", "crt other.pem crt good.pem", True),
        ("haproxy", "crt other.pem crt wildcard.pem", True),
        ("haproxy", "crt wildcard.pem crt expired.pem", False),
        ("haproxy", "crt good.pem crt expired.pem", True),
        ("haproxy", "crt expired.pem crt good.pem", False),
        ("haproxy", "crt other.pem strict-sni", False),
        ("haproxy", "crt certs/", True),
        ("haproxy", "crt bundle.pem", True),
        ("haproxy", "crt-list FOLDER/filtered", True),
        ("haproxy", "crt-list FOLDER/excluded", False),
        ("nginx", OTHER_SERVER + format_server(NAME, "good.pem"), True),
        ("nginx", OTHER_SERVER + format_server(".corp.test", "good.pem"), True),
        ("nginx", OTHER_SERVER + format_server("vault.*", "good.pem"), True),
        ("nginx", OTHER_SERVER + format_server("~^(?<site>.+).corp", "good.pem"), True),
        ("nginx", OTHER_SERVER + format_server("_", "good.pem", "default_server"), True),
        ("nginx", OTHER_SERVER + format_server("_", "good.pem"), False),
        ("nginx", format_server("*.corp.test", "good.pem") + format_server(NAME, "expired.pem"), False),
        (
            "nginx",
            "ssl_certificate good.pem; ssl_certificate_key good.pem; server { listen 127.0.0.1:PORT ssl; }",
            True,
        ),
        ("nginx", "server { listen 127.0.0.1:PORT ssl; ssl_reject_handshake on; }", False),
    ],
)
async def test_of_several_certificates_the_one_for_the_name_counts(
    site: Site, program: str, text: str, is_accepted: bool
) -> None:
    write_collections(site)
    site.configure(program, text)
    result = await site.verify()
    assert (result.is_passed, await site.start()) == (is_accepted, is_accepted), result


def write_collections(site: Site) -> None:
    key, chain = split_pem(site.issuer.make_pem(NAME))
    site.write("certs/a.pem", site.issuer.make_pem("wiki.other.test", "expired"))
    site.write("certs/b.crt", chain)
    site.write("certs/b.crt.key", key)
    site.write("bundle.pem.ecdsa", key + chain)
    site.write("filtered", f"expired.pem old.corp.test\ngood.pem [alpn h2] {NAME}\n")
    site.write("excluded", f"other.pem\nwildcard.pem *.corp.test !{NAME}\n")


@pytest.mark.parametrize(
    ("rsa", "ecdsa", "is_accepted", "warning"),
    [
        ((NAME, ""), ("*.corp.test", "no intermediate"), False, ""),
        ((NAME, "expired"), ("*.corp.test", ""), True, "a.pem: certificate has expired"),
        (("*.corp.test", "expired"), (NAME, ""), True, "a.pem: certificate has expired"),
        (("*.corp.test", ""), (NAME, "expired"), False, ""),
        ((NAME, ""), ("wiki.other.test", "expired"), True, ""),
        ((NAME, ""), ("*.corp.test", ""), True, ""),
    ],
)
async def test_haproxy_prefers_ecdsa_also_to_an_exact_name(
    site: Site, rsa: tuple[str, str], ecdsa: tuple[str, str], is_accepted: bool, warning: str
) -> None:
    site.write("certs/a.pem", site.issuer.make_pem(*rsa, is_rsa=True))
    site.write("certs/b.pem", site.issuer.make_pem(*ecdsa))
    site.configure("haproxy", "crt certs/")
    result = await site.verify()
    assert (result.is_passed, await site.start()) == (is_accepted, is_accepted), result
    assert (result.fix == FALLBACK_FIX, warning in result.detail) == (bool(warning), True), result


@pytest.mark.parametrize("defective", ["rsa", "ecdsa"])
async def test_both_certificates_of_a_pair_must_be_good(site: Site, defective: str) -> None:
    for key_type in ("rsa", "ecdsa"):
        defect = "expired" if key_type == defective else ""
        site.write(f"pair.pem.{key_type}", site.issuer.make_pem(NAME, defect, is_rsa=key_type == "rsa"))
    site.configure("haproxy", "crt pair.pem")
    assert (await site.verify()).is_passed is False
    assert (await site.inspect_files()).verification.is_passed is False


@pytest.mark.parametrize(
    ("text", "is_accepted"),
    [
        ("crt good.pem default-crt address.pem", False),
        ("default-crt address.pem crt good.pem", True),
        ("crt rsa.pem default-crt address.pem", True),
        ("crt rsa.pem crt old-address.pem default-crt address.pem", True),
        ("crt rsa.pem crt address.pem", False),
    ],
)
async def test_the_first_certificate_is_a_default_too(site: Site, text: str, is_accepted: bool) -> None:
    site.write("address.pem", site.issuer.make_pem("127.0.0.1"))
    site.write("old-address.pem", site.issuer.make_pem("127.0.0.1", "expired"))
    site.write("rsa.pem", site.issuer.make_pem(NAME, is_rsa=True))
    site.use_probe(site.url, site.issuer.root_file, host="")
    site.configure("haproxy", text)
    assert (await site.verify()).is_passed is is_accepted
    if site.is_haproxy_3():  # older versions lack `default-crt`
        assert await site.start() is is_accepted


async def test_a_large_folder_is_read_with_few_processes(site: Site) -> None:
    for number in range(200):
        site.write(f"certs/{number:03}.pem", site.issuer.make_pem(NAME if number == 199 else f"{number}.other.test"))
    site.configure("haproxy", "crt certs/")
    [offered] = await site.plugin.read_certificates([NAME])
    assert (offered.path, site.most_commands) == (f"{site.folder}/certs/199.pem", MAX_CONCURRENT_READS)


def format_pairs(certificates: str, keys: str, line: str = "") -> str:
    lines = [f"ssl_certificate {name}.pem;" for name in certificates.split()]
    lines += [f"ssl_certificate_key {name}.pem;" for name in keys.split()]
    return f"server {{ listen 127.0.0.1:PORT ssl; {line} {' '.join(lines)} }}"


@pytest.mark.parametrize(
    ("certificates", "keys", "is_accepted"),
    [("rsa good", "good rsa", True), ("expired good", "expired good", True), ("good expired", "good expired", False)],
)
async def test_nginx_pairs_certificates_and_keys_by_their_type(
    site: Site, certificates: str, keys: str, is_accepted: bool
) -> None:
    site.write("rsa.pem", site.issuer.make_pem(NAME, is_rsa=True))
    site.configure("nginx", format_pairs(certificates, keys))
    result = await site.verify()
    assert (result.is_passed, await site.start()) == (is_accepted, is_accepted), result


@pytest.mark.parametrize(
    ("program", "text", "names"),
    [
        ("haproxy", "crt good.pem", ["good.pem"]),
        ("haproxy", "crt certs/", ["certs/b.crt", "certs/b.crt.key"]),
        ("nginx", format_pairs("good", "key"), ["good.pem", "key.pem"]),
    ],
)
async def test_the_runbook_gets_the_files_of_certificate_and_key(
    site: Site, program: str, text: str, names: list[str]
) -> None:
    write_collections(site)
    site.write("key.pem", split_pem((site.folder / "good.pem").read_text())[0])
    site.configure(program, text)
    assert (await site.inspect_files()).paths == tuple(f"{site.folder}/{name}" for name in names)


async def test_a_key_with_a_password_is_not_checked(site: Site) -> None:
    key = load_pem_private_key(site.issuer.make_pem(NAME, is_rsa=True).encode(), None)
    encrypted = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"test-only"))
    site.write("encrypted.pem", encrypted.decode())
    site.write("passwords", "test-only\n")
    site.configure("nginx", format_pairs("good", "encrypted", "ssl_password_file passwords;"))
    assert (await site.plugin.verify_configuration("lb1")).is_passed
    result = await site.verify()
    assert result.is_passed is None
    assert result.detail.startswith(f"the key, because the key in {site.folder}/encrypted.pem is missing, or needs a")


async def test_a_key_that_is_named_as_a_list_stays_on_its_host(site: Site) -> None:
    site.configure("haproxy", "crt good.pem crt-list FOLDER/expired.pem")
    await site.verify()
    assert "PRIVATE KEY" not in "".join(site.outputs)


@pytest.mark.parametrize(
    ("defect", "error"), [("other key", "the key does not fit the certificate: /"), ("", "cannot load certificate key")]
)
async def test_a_bad_key_of_a_running_nginx_is_a_fault_of_its_files(site: Site, defect: str, error: str) -> None:
    site.configure("nginx")
    site.write("config", (site.folder / "config").read_text().replace("master_process off;", ""))
    assert await site.start()
    text = site.issuer.make_pem(NAME, defect)
    site.write("good.pem", text if defect else split_pem(text)[1])
    reason = api.classify((await site.plugin.look()).reason)
    assert (reason.code, reason.fix) == (api.ReasonCode.CONFIGURATION, "correct or restore the file")
    assert reason.problem.startswith(f"nginx would not start again: {error}")
    assert (await site.inspect_files()).verification == api.Verification(False, reason.problem)


async def test_haproxy_can_complete_a_chain(site: Site) -> None:
    site.write("good.pem", site.issuer.make_pem(NAME, "no intermediate"))
    site.write("chains/issuer.pem", site.issuer.authority.ca_file.read_text())
    site.configure("haproxy", setting="issuers-chain-path FOLDER/chains")
    assert ((await site.verify()).is_passed, await site.start()) == (True, True)


async def test_a_defect_that_is_loaded_already_is_only_a_warning(site: Site) -> None:
    site.configure("haproxy", "crt expired.pem")
    assert await site.start() is False
    result = await site.verify()
    assert (result.is_passed, "expired" in result.detail, bool(result.fix)) == (True, True, True)
    assert (await SiteCertificateCheck(*site.describe_cluster(), "lb1").verify_for_boot()).is_passed is None


@pytest.mark.parametrize("text", ["crt missing.pem", "crt config", 'crt "$CERTIFICATE"'])
async def test_a_certificate_that_is_not_found_is_not_checked(site: Site, text: str) -> None:
    site.configure("haproxy", text)
    assert (await site.verify()).is_passed is None


async def test_without_a_probe_for_tls_nothing_is_checked(site: Site) -> None:
    site.configure("haproxy")
    site.use_probe(site.url.replace("https", "http"), "")
    assert await site.verify() == NO_PROBE


@needs_root
@needs_visudo
@pytest.mark.parametrize(
    ("program", "text", "rounds"),
    [("haproxy", "", 1), ("haproxy", "crt certs/", 2), ("haproxy", "crt-list FOLDER/filtered", 2), ("nginx", "", 1)],
)
async def test_closed_files_need_only_the_printed_rules(site: Site, program: str, text: str, rounds: int) -> None:
    write_collections(site)
    site.shell = UserShell(site.folder)
    site.configure(program, text)
    await site.install_printed_rules(without="openssl" if program == "nginx" else "ALL")
    site.configure(program, text)
    result = await site.verify()
    assert (result.is_passed, "config roles" in result.fix) == (None, True), result
    for _ in range(rounds):
        await site.install_printed_rules()
    result = await site.verify()
    assert (result.is_passed, result.fix) == (True, ""), result
