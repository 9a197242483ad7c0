"""run-command: the plan of a runbook's command or reboot. No command line or menu offers it.

1. The console cannot foresee what a command does. So the plan is safe only while the target's machine is out of
   service, or if the runbook declares that the command only reads. The run plans again under the lease, and is
   refused if a further node of that machine is in service then.
2. The first step starts the command, and the second waits for it. A resumed run can only repeat the second.
3. The nodes of a lab are the operator's own machine, so `echo` prints the command there, and nothing else runs.
"""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from msgspec.structs import replace

from console.base.values.duration import Duration, format_rounded_duration
from console.base.values.text import clean, inflect, join_names
from console.change.operations.commands.operations import StartCommand
from console.change.operations.commands.proofs import CommandEnded, CommandStarted, describe_place
from console.change.operations.nodes.machine_use import list_nodes_in_service
from console.change.values.action import Action, Parameter, ParameterValue
from console.change.values.plan import Check, Plan, PlanError, Step, make_wait_step
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.replication.reachability import is_seen_up
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.commands import CommandHost
from console.cluster.snapshot.machines import describe_node, find_machine, get_machine_name
from console.cluster.snapshot.questions import CommandHostQuestion
from console.ports.protocols.commands import Command, find_shell_text

NAME = "run-command"
ID_PARAMETER = "id"
ID_PATTERN = re.compile(r"[0-9a-f]*")
REBOOT_ARGV = ("sh", "-c", "sleep 2; exec reboot")
"""The command that reboots a host. The pause lets the host confirm the start."""
LAB_PROGRAM = "echo"
LAB_UPDATE_COMMAND = f"{LAB_PROGRAM} 0 packages upgraded, because this is a lab"
START_TIMEOUT_S = 60.0
RESULT_MARGIN_S = 120.0
"""The further wait after a command's time limit, for a host that must first be reached again."""
MAX_TIMEOUT_S = 7 * 86400.0
MAX_SHOWN_LENGTH = 4000
LINE_BREAK_SIGN = " ↵ "
PLAIN_TEXT_PATTERN = re.compile(r"[\w./-]+(?: [\w@%+=:,./ -]*)?")


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan to start the command, and to wait for its result. Raises PlanError."""
    question = make_question(target, parameters)
    if question.node and not snapshot.find_node(target):
        raise PlanError.from_unknown_name("node", target, [node.name for node in snapshot.nodes])
    inspection = snapshot.get_inspection(question)
    host = inspection.answer or CommandHost()
    command = _make_command(question.node, parameters, host)
    is_reboot = parameters["kind"] == "reboot"
    place = get_machine_name(snapshot.nodes, describe_place(command))
    access = Check(
        name=f"commands on {place}",
        ok=inspection.answer is not None and not find_refusal(host, command.user),
        actual=inspection.problem or find_refusal(host, command.user) or "allowed",
        expected="allowed",
        fix="run the command yourself, and skip this stage",
    )
    only_reads = parameters["kind"] == "read"
    readings = () if only_reads else _check_readings(snapshot, target)
    machine = get_machine_name(snapshot.nodes, target)
    return Plan(
        title=f"Reboot {place}" if is_reboot else f"Run {_name_program(command.argv)} on {place}",
        checks=(access.mark_if_unanswered(inspection.problem), *readings),
        steps=_make_steps(command, place, str(parameters["rollback"]), host.boot_id if is_reboot else ""),
        risks=() if only_reads else tuple(_list_risks(snapshot, target)),
        reassurance="the runbook declares that it only reads" if only_reads else f"{machine} is out of service",
        notes=("All nodes of a lab are your own machine, so only `echo` runs there.",) if host.is_lab else (),
    )


def make_question(target: str, parameters: Mapping[str, ParameterValue]) -> CommandHostQuestion:
    return CommandHostQuestion("" if parameters.get("place") == "console" else target)


def find_refusal(host: CommandHost, user: str) -> str | None:
    """Why the console cannot run a command as this user; None if it can."""
    if user:
        return host.refusal or host.root_refusal or None
    return host.refusal or None


def describe_work(command: Command) -> str:
    """Return a text such as `as root, for at most 1 h: dnf upgrade -y`."""
    line = describe_command(command.argv)
    folder = f", in {clean(command.folder)}" if command.folder else ""
    return f"as {command.user or 'you'}{folder}, for at most {format_rounded_duration(command.timeout_s)}: {line}"


def describe_command(argv: Sequence[str]) -> str:
    """The command in one line, as the operator would type it, with a sign for each line break."""
    text = find_shell_text(argv) or shlex.join(argv)
    return clean(text.replace("\n", LINE_BREAK_SIGN), MAX_SHOWN_LENGTH)


def _name_program(argv: Sequence[str]) -> str:
    """The name of its program for a title; `a command` for a text that may have several."""
    words = _list_plain_words(argv)
    return clean(PurePosixPath(words[0]).name) if words else "a command"


def _list_plain_words(argv: Sequence[str]) -> tuple[str, ...]:
    """Return the words of a command; none for a text that only a shell can split."""
    text = find_shell_text(argv)
    if text is None:
        return tuple(argv)
    return tuple(text.split()) if PLAIN_TEXT_PATTERN.fullmatch(text) else ()


def _make_command(node: str, parameters: Mapping[str, ParameterValue], host: CommandHost) -> Command:
    """Return the command that the parameters describe.

    Raises PlanError if they are damaged, as a shared run's may be.
    """
    try:
        argv = tuple(shlex.split(str(parameters["command"])))
    except ValueError:
        argv = ()
    if not argv or not ID_PATTERN.fullmatch(str(parameters[ID_PARAMETER])):
        raise PlanError("the command or its ID is damaged")
    command = Command(
        id=str(parameters[ID_PARAMETER]),
        node=node,
        argv=argv,
        user=str(parameters["user"]),
        timeout_s=float(parameters["timeout"]),
        installs_packages=parameters["kind"] == "packages" and not host.is_lab,
        folder=str(parameters["folder"]),
    )
    if not host.is_lab:
        return command
    words = _list_plain_words(argv) or argv[1:]
    is_echo = _list_plain_words(argv)[:1] == (LAB_PROGRAM,)
    return replace(command, user="", folder="", argv=words if is_echo else (LAB_PROGRAM, "not run:", *words))


def _make_steps(command: Command, place: str, rollback: str, boot_id: str) -> tuple[Step, ...]:
    """Return the step that starts the command, and the one that waits for it. Only a reboot has a `boot_id`."""
    start = Step(
        description=f"on {place}, {describe_work(command)}",
        op=StartCommand(command),
        proof=CommandStarted(command, boot_id),
        undo_note=f"only a rollback of the runbook reverses it: {rollback}" if rollback else "nothing reverses it",
        timeout_s=command.timeout_s if boot_id else START_TIMEOUT_S,
    )
    waiting = f"wait until {place} has booted" if boot_id else "wait for its result"
    return start, make_wait_step(waiting, CommandEnded(command, boot_id), command.timeout_s + RESULT_MARGIN_S)


def _list_risks(snapshot: Snapshot, target: str) -> Iterator[Risk]:
    """The risk of a command on a machine that may have clients (rule 1)."""
    unforeseen = "the console cannot foresee what this command does"
    machine = find_machine(snapshot.nodes, target)
    if machine is None:
        yield Risk(RiskKind.CLIENT_HARM, unforeseen)
    elif names := list_nodes_in_service(snapshot, target):
        labels = [
            node.name if node.name == target else describe_node(node) for node in machine.nodes if node.name in names
        ]
        place = "" if names == [target] else " on the same machine"
        in_service = f"{join_names(labels)} {inflect(len(names), 'is', 'are')} in service{place}"
        yield Risk(RiskKind.CLIENT_HARM, f"{in_service}, and {unforeseen}", exposed_nodes=tuple(names))


def _check_readings(snapshot: Snapshot, target: str) -> Iterator[Check]:
    """A failed check for each load balancer whose reading is too old to show that a server there has no clients."""
    machine = find_machine(snapshot.nodes, target)
    if machine is None or not any(snapshot.find_app_server(node.name) for node in machine.nodes):
        return
    for balancer in snapshot.managed_balancers:
        if balancer.health is Health.UP and not is_seen_up(balancer):
            fix = "try again when it answers faster"
            yield Check(name=f"reading of {balancer.name}", ok=False, actual="too old", expected="new", fix=fix)


def _make_text_parameter(name: str, description: str, *choices: str) -> Parameter:
    default = choices[0] if choices else ""
    return Parameter(name=name, value_type=str, default=default, description=description, choices=choices)


ACTION = Action(
    name=NAME,
    description="Run a command of a runbook",
    tier="app",  # as for a change of a pool, it reads no sizes, and may run without the lease
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=None,
    summary_parameters=("kind",),
    make_question=make_question,
    parameters=(
        _make_text_parameter("command", "Its words, quoted as for a shell"),
        _make_text_parameter("kind", "What the runbook declares", "change", "read", "reboot", "packages"),
        _make_text_parameter("place", "Where it runs", "host", "console"),
        _make_text_parameter("user", "Its user; empty: the operator's login"),
        replace(_make_text_parameter("folder", "Where it starts"), omit_default_from_plan=True),
        _make_text_parameter("rollback", "What reverses it, only to be shown"),
        _make_text_parameter(ID_PARAMETER, "Its random ID; empty in a dry run"),
        Parameter(
            name="timeout",
            value_type=Duration,
            default=300.0,
            description="Its time limit",
            minimum=1,
            maximum=MAX_TIMEOUT_S,
        ),
    ),
    list_targets=lambda snapshot: (),
    check_resume=lambda snapshot, plan: (),
)
