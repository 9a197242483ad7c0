"""The cluster in memory on three machines, with its file on disk and a fourth machine that is not in it."""

import asyncio
import re
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.replacement.guide import ReplacementGuide, ReplacementProgress
from console.change.replacement.machines import define_replacement
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.memory import WORLDS_BY_NAME, cluster_file, world
from tests.memory.election import DEFAULT_VIRTUAL_ROUTER
from tests.memory.members import make_empty_spare
from tests.memory.world import Balancer

NEW_HOST = "pw4=pw4"
"""With an address, no name is looked up."""


def write_site(folder: Path) -> ClusterFile:
    """lb1, app1 and db1 are on pw1, and so on."""
    WORLDS_BY_NAME.pop("shop", None)
    shop = world("shop")
    shop.spares = {"pw4-db": replace(make_empty_spare("pw4"), name="pw4-db")}
    shop.vrrp_election.routers["pw4"] = replace(DEFAULT_VIRTUAL_ROUTER, priority=99)
    shop.vrrp_election.stopped_hosts.add("pw4")
    text = cluster_file("shop", failover=True).partition('\n[[nodes]]\nname = "app4"')[0]
    text = re.sub(r'([123])"\ndomain = "rack-."', r'\1"\nssh = "pw\1"', text)
    (folder / "shop.toml").write_text(text.replace("[[", "# Ask Ann first.\n[["))
    return ClusterFile.read(folder / "shop.toml", PluginLoader((find_bundled_dir("plugins"),)))


@asynccontextmanager
async def open_site(folder: Path, edit: Callable[[str], str] = str) -> AsyncIterator[Session]:
    file = write_site(folder)
    file.path.write_text(edit(file.text))
    async with Session.open(ClusterFile.read(file.path, file.plugins), folder / "state") as session:
        await session.refresh()
        yield session


async def cut_power_of_pw1() -> None:
    shop = world("shop")
    for name in ("lb1", "app1", "db1"):
        shop.silent_hosts.add(name)
        shop.pause(name)
    shop.vrrp_election.stopped_hosts.add("lb1")
    await asyncio.sleep(15)


def copy_balancer_files() -> None:
    balancers = world("shop").balancers
    balancers.setdefault("pw4", Balancer(config_lines=dict(balancers["lb2"].config_lines)))


def make_guide(session: Session, old: str = "pw1", new: str = NEW_HOST) -> ReplacementGuide:
    return ReplacementGuide(session, define_replacement(session.file.layout, session.snapshot, old, new))


async def do_step(session: Session, guide: ReplacementGuide, progress: ReplacementProgress) -> str:
    """Returns the action with its target, or else the title of the step."""
    step = progress.next_step
    assert step
    assert not step.obstacle
    if progress.file_update:
        await session.save_file_update(progress.file_update)
    elif progress.host_work:
        copy_balancer_files()
        guide.accept_host_work()
    else:
        await session.refresh_for_plan(step.action, step.target, step.parameters)
        plan = await session.wait_for_plan(step.action, step.target, step.parameters)
        required = session.find_required_confirmation(plan)
        run = session.start(plan, required.confirm("test", required.text_to_type or ""))
        assert await run.wait() is Outcome.DONE, run.events[-1].message
    return f"{step.action} {step.target}" if step.action else step.title
