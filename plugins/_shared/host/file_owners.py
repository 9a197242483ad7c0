"""Shell functions that find who owns a path, and who else than root can change what it leads to."""

from collections.abc import Sequence

from console.api import Completed
from plugins._shared.host.facts import Fact
from plugins._shared.host.scripts import load_script

FIND_OWNER_FUNCTION = load_script(__file__, "find_owner.sh")
LIST_CHANGEABLE_FUNCTION = load_script(__file__, "list_changeable.sh")


class PathOwner(Fact[str]):
    """The user who could replace a file, as sudo names that user."""

    path: str

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", f'{FIND_OWNER_FUNCTION}find_owner "$1"', "sh", self.path

    def parse(self, result: Completed) -> str:
        return result.stdout.strip() or "root"
