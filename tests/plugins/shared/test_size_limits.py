"""The size limits for configurations and output, at the limit and one byte above it, locally and over SSH."""

import asyncio
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.cli.contract.behaviour import poll_until
from console.cluster.snapshot import Admin, Health
from console.config.files import LocalFiles, RemoteFiles
from console.ports.plugins import Context
from console.ports.protocols import Refused, Shell, Shells
from console.ports.protocols.written import Unread
from console.watch.inspection import logs
from console.watch.instances.plugin_instances import PluginInstances
from plugins._shared.host.local import LocalShell
from plugins._shared.host.output import TRUNCATION_MARK
from plugins._shared.host.textfile import TextFile
from plugins._shared.http.api import ApiClient, ApiSettings
from plugins._shared.http.settings import RequestError
from plugins.command import CommandService
from plugins.haproxy.config import parse_config, read_config
from plugins.haproxy.runtime import NoAnswerError, RuntimeApi
from plugins.nginx import Nginx
from tests.contract.nginx_process import installed, nginx_process, nodes_at
from tests.faults.memory_limit import limit_memory  # noqa: F401 - a fixture for every test
from tests.plugins.health.passwork_answers import WELL, passwork
from tests.plugins.support.http_server import answer, serving
from tests.plugins.support.ssh_server import Network

LIMIT_BYTES = 4 * 2**20


@pytest.fixture
async def shells(network: Network) -> Shells:
    server = await network.server()
    network.know(server)
    network.alias("lb1", server.port)
    return network.shells()


@pytest.fixture(params=["local", "lb1"], ids=["local", "ssh"])
def host(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def shell(host: str, shells: Shells) -> Shell:
    return LocalShell() if host == "local" else shells.on(host)


def add_comments(path: Path, size_bytes: int) -> None:
    lines, rest = divmod(size_bytes, 1000)
    path.write_text(("#" * 999 + "\n") * lines + "\n" * rest + path.read_text())


@pytest.fixture
def largest_file(tmp_path: Path) -> Path:
    path = tmp_path / "haproxy.cfg"
    add_comments(path, LIMIT_BYTES - path.write_text("backend app\n"))
    return path


async def test_output_keeps_its_limit_during_and_after_the_reading_of_a_file(shell: Shell, largest_file: Path) -> None:
    async def is_truncated(size_bytes: int) -> bool:
        return TRUNCATION_MARK in (await shell.run(["head", "-c", str(size_bytes), str(largest_file)])).stdout

    during = asyncio.gather(is_truncated(256 * 1024), is_truncated(256 * 1024 + 1))
    await TextFile("lb1", shell, str(largest_file)).read()
    assert list(await during) == [False, True]
    assert await is_truncated(256 * 1024 + 1)


@pytest.mark.thorough
async def test_a_file_is_edited_up_to_the_limit(shell: Shell, largest_file: Path) -> None:
    file = TextFile("lb1", shell, str(largest_file))
    text = await file.read()
    await file.replace(text, text.replace("app", "web"))
    assert (await file.read()).endswith("backend web\n")
    add_comments(largest_file, 1)
    with pytest.raises(Refused, match="larger than 4096 KiB"):
        await file.read()


@pytest.mark.thorough
async def test_init_reads_a_file_up_to_the_limit(shell: Shell, largest_file: Path) -> None:
    files = LocalFiles() if isinstance(shell, LocalShell) else RemoteFiles("lb1", "127.0.0.1", shell)
    assert len(await files.read(str(largest_file))) == LIMIT_BYTES
    add_comments(largest_file, 1)
    with pytest.raises(Unread, match="larger than 4096 KiB"):
        await files.read(str(largest_file))


async def test_haproxy_cfg_is_read_up_to_the_limit(host: str, shells: Shells, largest_file: Path) -> None:
    scheme = "unix://" if host == "local" else "ssh://lb1"
    runtime = RuntimeApi(f"{scheme}{largest_file}.sock", shells, 60)
    [file] = await read_config([str(largest_file)], runtime, 60)
    assert list(parse_config(file.text)) == ["app"]
    add_comments(largest_file, 1)
    with pytest.raises(Refused, match="larger than 4096 KiB"):
        await read_config([str(largest_file)], runtime, 60)


def measure_dump(program: tuple[str, ...]) -> int:
    return len(subprocess.run([*program, "-T"], capture_output=True, check=True).stdout)


@pytest.mark.live
async def test_nginx_is_read_and_changed_up_to_the_limit(host: str, shells: Shells, shell: Shell) -> None:
    addresses = [f"127.0.0.{number}:8080" for number in range(1, 5)]
    with nginx_process(installed("nginx"), addresses[:3]) as process:
        context = Context(name="lb1", lines=nodes_at(addresses), shells=shells)
        nginx = Nginx(replace(process.settings, host=host), context)
        await poll_until(nginx.look, lambda view: view.health is Health.UP, "nginx is up")
        add_comments(process.app, LIMIT_BYTES - len(" down") - measure_dump(process.program))
        await shell.run([*process.program, "-s", "reload"])
        await poll_until(nginx.look, lambda view: view.health is Health.UP and view.writable is True, "it is loaded")
        await nginx.set_admin("app", "app2", Admin.MAINT)
        assert measure_dump(process.program) == LIMIT_BYTES
        assert (await nginx.look()).health is Health.UP
        add_comments(process.app, 1)
        view = await nginx.look()
        assert view.health is Health.UNKNOWN
        assert "larger than 4096 KiB" in view.reason


async def test_haproxy_answers_up_to_the_limit(host: str, shells: Shells, short_dir: Path) -> None:
    async def send_bytes(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            writer.write(b"x" * int(await reader.readline()))
            writer.close()
            await writer.wait_closed()

    path = short_dir / f"limit-{host}.sock"
    runtime = RuntimeApi(f"{'unix://' if host == 'local' else 'ssh://lb1'}{path}", shells, 60)
    async with await asyncio.start_unix_server(send_bytes, path):
        assert len(await runtime.send(str(8 * 2**20), runtime.make_deadline())) == 8 * 2**20
        with pytest.raises(NoAnswerError, match="larger than 8 MiB"):
            await runtime.send(str(8 * 2**20 + 1), runtime.make_deadline())


async def test_an_api_answers_up_to_the_limit() -> None:
    async def read(size_bytes: int) -> object:
        async with serving(answer(b"[1]".rjust(size_bytes))) as port:
            api = ApiClient(ApiSettings(url=f"http://127.0.0.1:{port}", deadline_s=60))
            try:
                return await api.get("nodes")
            except RequestError as problem:
                return str(problem)
            finally:
                await api.close()

    assert await read(8 * 2**20) == [1]
    assert "more than 8192 KiB" in await read(8 * 2**20 + 1)


async def test_a_health_check_answers_up_to_the_limit() -> None:
    assert (await passwork(answer(WELL.rjust(64 * 1024)), deadline_s=60)).health is Health.UP
    assert (await passwork(answer(WELL.rjust(64 * 1024 + 1)), deadline_s=60)).reason == "more than 64 KiB"


@pytest.mark.parametrize("lines", [1000, 1001])
async def test_a_log_has_up_to_1000_lines_over_ssh(shells: Shells, lines: int) -> None:
    settings = CommandService.Settings(state=["true"], logs=["seq", "2000"])
    service = CommandService(settings, Context(name="lb1", shells=shells, hosts={"lb1": "lb1"}))
    plugins = PluginInstances(balancers={}, shell_name_by_node={}, services={"lb1": service})
    log = await logs.read_log(plugins, "lb1", lines)
    assert log.lines == tuple(map(str, range(1001, 2001)))
