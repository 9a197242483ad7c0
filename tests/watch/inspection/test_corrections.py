"""Which keys a new server gets from the others."""

from msgspec.structs import replace

from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.installation import ComparedItem, ComparedItemKind, Installation
from console.cluster.snapshot.preparation import Corrections, NeededFile
from console.watch.inspection.corrections import compare_keys
from tests.cluster.pictures import calm

KEY_PATH = "/var/www/init/encryption_key"


def with_keys(**key_by_node: str) -> Snapshot:
    installations = tuple(
        Installation(node=node, items=(ComparedItem(kind=ComparedItemKind.KEY_FILE, path=KEY_PATH, value=key),))
        for node, key in key_by_node.items()
    )
    return replace(calm(), installations=installations)


def test_the_key_that_all_other_servers_have_is_copied() -> None:
    corrections = compare_keys(with_keys(app1="A", app2="A", app4="C"), "app4").corrections
    assert corrections == Corrections(files=(NeededFile(path=KEY_PATH, source="app1", source_path=KEY_PATH),))


def test_no_key_is_copied_if_the_other_servers_disagree() -> None:
    assert compare_keys(with_keys(app1="A", app2="B", app4="C"), "app4").corrections is None
