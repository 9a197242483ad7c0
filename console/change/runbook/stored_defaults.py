"""The defaults that a run of a runbook stores, so that a later version continues it with the same options.

Example: a run is confirmed while `drain` waits 60 s by default. After an upgrade, the default is 30 s. The run is
resumed, and its remaining drains still wait 60 s.
"""

from collections.abc import Iterator, Mapping

from console.change.journal import events
from console.change.operations.members.keep_away import KEEP_AWAY_PARAMETER
from console.change.planning.registry import find_action
from console.change.runbook.format import Runbook
from console.change.runbook.stage_keys import list_stage_positions
from console.change.runbook.tables import StageTable, fill_placeholders
from console.change.values.action import ParameterValue
from console.change.values.former_defaults import FORMER_DEFAULTS, FORMER_DOWNTIME_DEFAULTS, Options


def collect_defaults(runbook: Runbook) -> dict[str, Options]:
    """Return this version's defaults of each action in the runbook.

    An option whose value is proposed from the state of the cluster has no fixed default, and is left out.
    """
    defaults: dict[str, Options] = {}
    for stage in _list_action_stages(runbook):
        options = find_action(stage.action).parameters
        defaults[stage.action] = {option.name: option.default for option in options if option.propose_value is None}
    return defaults


def find_changed_defaults(runbook: Runbook, start: events.RunbookBegan) -> dict[str, Options]:
    """Return the stored defaults of a run that differ from this version's, by action."""
    stored_by_action = start.defaults or {}
    changed_by_action: dict[str, Options] = {}
    for action, current in collect_defaults(runbook).items():
        stored = stored_by_action.get(action, {})
        changed = {name: value for name, value in stored.items() if name in current and value != current[name]}
        if changed:
            changed_by_action[action] = changed
    return changed_by_action


def restore_defaults(runbook: Runbook, start: events.RunbookBegan) -> None:
    """Write the defaults with which a run was started into the stages of its runbook."""
    changed_by_action = find_changed_defaults(runbook, start)
    for stage in _list_action_stages(runbook):
        if start.defaults_version is None:
            defaults = FORMER_DOWNTIME_DEFAULTS if stage.downtime else FORMER_DEFAULTS
        else:
            defaults = dict(changed_by_action.get(stage.action, {}))
            if stage.is_step_down_drill:  # its default is that of a drill, and not that of the action
                defaults.pop(KEEP_AWAY_PARAMETER.name, None)
        stage.parameters |= find_action(stage.action).complete_options(_select_given(stage, start.values), defaults)


def _list_action_stages(runbook: Runbook) -> Iterator[StageTable]:
    return (stage for _, _, stage in list_stage_positions(runbook) if stage.action)


def _select_given(stage: StageTable, values: Mapping[str, ParameterValue]) -> Options:
    """Return the options that a stage sets. An empty parameter of the runbook leaves an option to its default."""
    return {name: text for name, text in stage.parameters.items() if fill_placeholders(str(text), values)}
