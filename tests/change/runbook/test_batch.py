"""One action for several targets has the same parameters as for one."""

from console.change.planning.registry import find_action
from console.change.runbook.batch import make_batch_runbook
from console.change.runbook.operator import StageTask
from console.change.values.action import ParameterValue
from tests.cluster.pictures import calm


def parameters_of(action: str, targets: tuple[str, ...], given: dict[str, ParameterValue]) -> dict[str, ParameterValue]:
    """The parameters of the first target's plan."""
    runbook = make_batch_runbook(calm(), action, targets)
    return StageTask(key="1", stage=runbook.table.stages[0], values=runbook.resolve_values(given)).parameters


def test_the_fields_have_the_names_notes_and_defaults_of_the_form_for_one_target() -> None:
    fields = {
        parameter.name: parameter
        for parameter in make_batch_runbook(calm(), "drain", ("app1", "app2")).table.parameters
    }
    known = {parameter.name: parameter for parameter in find_action("drain").parameters}
    assert fields.keys() == known.keys()
    assert fields["at-deadline"].says == known["at-deadline"].hint
    assert fields["deadline"].default == "60s"
    assert parameters_of("drain", ("app1", "app2"), {"at-deadline": "wait"})["at-deadline"] == "wait"


def test_the_earlier_names_of_parameters_remain_valid() -> None:
    assert parameters_of("drain", ("app1", "app2"), {"at_deadline": "wait"})["at-deadline"] == "wait"


def test_a_value_that_stays_unchanged_is_an_empty_field() -> None:
    fields = {
        parameter.name: parameter for parameter in make_batch_runbook(calm(), "resize", ("db2", "db3")).table.parameters
    }
    assert (fields["memory"].default, fields["cpus"].default) == ("", "")
    assert fields["cpus"].says == "Number of CPUs; empty: unchanged"
    given = parameters_of("resize", ("db2", "db3"), {"memory": "8GiB"})
    assert given["memory"] == str(8 * 1024**3)
    assert "cpus" not in given
