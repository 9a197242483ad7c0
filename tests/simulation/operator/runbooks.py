"""Follows a runbook, and does what its prompts say."""

import asyncio
from collections import Counter
from pathlib import Path

from console.base.values.outcome import Outcome
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import adapt_to_site, load_runbook
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, StageQuestion, StageTask
from console.change.values.client_impact import read_service
from tests.memory import world as get_memory
from tests.simulation.judge.claims import Period, Violation
from tests.simulation.judge.losses import judge_switch_off
from tests.simulation.judge.runbooks import judge_trial, judge_work
from tests.simulation.operator.desk import PATIENCE_S, Desk
from tests.simulation.scenario import FollowRunbook
from tests.simulation.world.machines import NEW_VERSION, OLD_VERSION, Node

REBOOT_S = 15.0
MAX_REPETITIONS = 20
NO_CONFIG = Path("/nonexistent")


class RunbookOperator:
    """Confirms every plan, and stops at a problem or a warning."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk
        self._timeline = desk.timeline

    async def start(self, event: FollowRunbook) -> None:
        session = self._desk.session
        runbook = adapt_to_site(load_runbook(event.name, NO_CONFIG), session.snapshot)
        values = runbook.resolve_values(event.values)
        runbook.check_node_names(values, session.snapshot)
        timeline = self._timeline
        timeline.tell(f"runbook {event.name}")
        before = timeline.world.copy()
        earlier_faults = timeline.faults
        begun_count = len(timeline.begun_faults)
        interruption_count = timeline.counts["interruption"]
        run = await RunbookRun.start(session, self, runbook, values, "a test")
        tally = run.begin_tally()
        if await self._follow(run):
            timeline.counts[f"runbook {event.name}"] += 1
        period = Period(before.now_s, before.now_s, timeline.world.now_s, timeline.world.now_s)
        self._desk.judge_count(event.name, tally.count_until(read_service(session.snapshot)), period)
        if run.progress.outcome == Outcome.DONE:
            timeline.report(judge_work(event.name, before, timeline.world))
        if timeline.counts["interruption"] == interruption_count:
            faults = [*earlier_faults, *timeline.begun_faults[begun_count:]]
            timeline.report(judge_trial(event.name, before, timeline.world, faults))

    async def recover(self, *, rolls_back: bool, target: str = "") -> None:
        """The unfinished run on the target, or else the newest unfinished runbook, or else the newest run."""
        runs, runbooks = self._desk.session.list_interrupted_runs_and_runbooks()
        named = [run for run in runs if target and run.target == target]
        if named or not runbooks:
            for state in (named or self._desk.session.list_unfinished_runs())[-1:]:
                await self._desk.recover_run(state.run_id, rolls_back=rolls_back)
            return
        self._timeline.tell(f"{'roll back' if rolls_back else 'resume'} the runbook")
        run = await RunbookRun.resume(self._desk.session, self, runbooks[-1].id)
        if rolls_back:
            run.roll_back("a test")
        await self._follow(run)

    async def _follow(self, run: RunbookRun) -> bool:
        """Return whether it has reached its end."""
        desk = self._desk
        loop = asyncio.get_running_loop()
        desk.stop_runbook = run.stop
        has_downtime = False
        repetitions: Counter[str] = Counter()
        impatience = loop.call_later(PATIENCE_S, desk.interrupt)
        try:
            async for event in run.execute():
                if event.kind == "stage":
                    impatience.cancel()
                    impatience = loop.call_later(PATIENCE_S, desk.interrupt)
                    has_downtime |= event.task.stage.downtime
                    repetitions[event.task.key] += 1
                    if repetitions[event.task.key] > MAX_REPETITIONS:
                        self._timeline.report([Violation("no internal error", "runbook", "a stage repeats for ever")])
                        run.stop("the judge")
        finally:
            impatience.cancel()
            desk.stop_runbook = None
        self._timeline.tell(f"the runbook has {event.kind}")
        if event.kind == "finished" and has_downtime:
            self._timeline.world.has_planned_downtime = False
        return event.kind == "finished"

    async def answer(self, question: StageQuestion) -> Answer:
        timeline = self._timeline
        is_reboot = question.kind == "manual" and question.task.stage.name == "patch"
        if is_reboot and timeline.world.now_s > timeline.disturbed_s + REBOOT_S:
            timeline.counts["judged switch it off"] += 1
            timeline.report(judge_switch_off(question.task.target, question.warning, timeline.world))
        if question.kind == "problem" or question.warning or timeline.violation:
            timeline.tell(f"the runbook says: {question.warning or question.message}")
            if question.task.stage.action == "add-secondary" and self._is_former_member(question.task.target):
                self._mark_as_spare(question.task.target)
            return Answer(choice="stop")
        if question.plan:
            confirmation = question.required_confirmation.confirm("a test", question.text_to_type or "")
            return Answer(choice=CONTINUE_CHOICE, confirmation=confirmation)
        if question.name_to_type:
            timeline.world.has_planned_downtime |= question.task.stage.downtime
            return question.confirm("a test", question.name_to_type)
        if is_reboot:
            await self._reboot(question.task.target)
        elif question.kind == "manual":
            self._work_by_hand(question.task)
        timeline.count_step()
        return Answer(choice=CONTINUE_CHOICE)

    def _is_former_member(self, name: str) -> bool:
        node = self._desk.session.snapshot.find_node(name)
        return node is not None and not node.is_spare and not self._timeline.world.replica_set.members[name].settings

    def _mark_as_spare(self, name: str) -> None:
        path = self._desk.session.file.path
        line = f'name = "{name}"\n'
        path.write_text(path.read_text().replace(line, f"{line}spare = true\n"))
        self._timeline.disturb(f"the operator marks {name} as a spare")

    async def _reboot(self, name: str) -> None:
        world = self._timeline.world
        machine = world.find_machine(name)
        if machine.is_on:
            self._timeline.disturb(f"the operator reboots {name}")
            world.switch_off(machine)
            await asyncio.sleep(REBOOT_S)
            world.switch_on(machine)
            await asyncio.sleep(5)

    def _work_by_hand(self, task: StageTask) -> None:
        """Each stage is known by its name. Only an update with a downtime needs another version of the database."""
        world = self._timeline.world
        is_rollback = task.key.startswith("back/")
        match task.stage.name:
            case "install" if not is_rollback:
                get_memory("default").files[task.target].version = task.values["version"]
            case "install the files" if not is_rollback:
                world.nodes[task.target].process.certificate_number += 1
            case "reload" if "balancer" in task.values:
                self._reload(world.nodes[task.values["balancer"]])
            case "close the site":
                self._ask_owner(closes=not is_rollback)
            case "open the site":
                self._ask_owner(closes=is_rollback)
            case "update" if world.has_planned_downtime:
                world.nodes[task.target].version = OLD_VERSION if is_rollback else NEW_VERSION
            case "last backup" if is_rollback:
                world.database_version = OLD_VERSION
            case "migrate":
                world.database_version = NEW_VERSION
                world.must_keep_clients_out = False

    def _ask_owner(self, *, closes: bool) -> None:
        world = self._timeline.world
        world.external.is_closed = world.has_planned_downtime = closes
        self._timeline.disturb(f"the owner of the load balancer {'closes' if closes else 'opens'} the site")

    def _reload(self, balancer: Node) -> None:
        if balancer.is_up and not balancer.process.has_broken_file:
            self._timeline.disturb(f"the operator reloads {balancer.name}")
            balancer.process.load_files()
