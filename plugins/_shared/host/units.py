"""The properties of systemd's units."""

from collections.abc import Sequence

from console.api import Completed, NodeLine
from plugins._shared.host.facts import Fact

JOURNAL_GROUP = "systemd-journal"

Properties = dict[str, str]


class UnitProperties(Fact[Properties]):
    """Some properties of one unit. systemctl leaves out those that it does not know, and some empty ones."""

    unit: str
    names: Sequence[str]

    def make_argv(self) -> Sequence[str]:
        return "systemctl", "show", self.unit, f"--property={','.join(self.names)}"

    def parse(self, result: Completed) -> Properties:
        return parse_properties(result.stdout)


class MatchingUnits(Fact[list[Properties]]):
    """Some properties of each loaded unit that matches a pattern. A host without systemd has none."""

    patterns: Sequence[str]
    names: Sequence[str]

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "systemctl", "show", "--all", f"--property={','.join(self.names)}", "--", *self.patterns

    def parse(self, result: Completed) -> list[Properties]:
        return list(filter(None, map(parse_properties, result.stdout.split("\n\n"))))


def parse_properties(output: str) -> Properties:
    """What `systemctl show` prints for one unit. A property that is repeated has one line for each value."""
    properties: Properties = {}
    for name, value in (line.split("=", 1) for line in output.splitlines() if "=" in line):
        properties[name] = f"{properties[name]}\n{value}" if name in properties else value
    return properties


def list_named_units(node: NodeLine) -> list[str]:
    suffixes = (".service", ".target", ".socket")
    return [unit if unit.endswith(suffixes) else f"{unit}.service" for unit in node.service_units]
