"""Whether clients will use a new member as they use the others: write concerns and read preferences select by tags."""

from collections.abc import Iterator

from console.base.values.text import inflect, join_names
from console.change.values.plan import Check
from console.cluster.snapshot import Member, ReplicaSet
from console.cluster.views import MemberConfig


def check_tags(replica_set: ReplicaSet, name: str, wanted: MemberConfig) -> Iterator[Check]:
    """Warn of a missing tag that a write concern uses, or that all visible members have. Other tags mark exceptions."""
    visible = [member for member in _list_data_members(replica_set) if not member.hidden]
    shared = set.intersection(*(set(dict(member.tags)) for member in visible)) if visible else set()
    used = {tag for _, tag in _list_concern_tags(replica_set)}
    missing = sorted((shared | used) - set(dict(wanted.tags)))
    if not missing:
        return
    effects = ["read preferences with such a tag will not use it"]
    if concerns := sorted({concern for concern, tag in _list_concern_tags(replica_set) if tag in missing}):
        effects.insert(0, f"it will not count for the write {_describe_concerns(concerns)}")
    example = ",".join(f"{tag}=VALUE" for tag in missing)
    values = sorted({f"{tag}={value}" for member in visible for tag, value in member.tags if tag in missing})
    yield Check(
        name=f"tags of {name}",
        ok=False,
        actual=f"no {join_names(missing, 'or')}: {', and '.join(effects)}",
        expected=f"like those of the members ({', '.join(values)})" if values else "those of the write concerns",
        fix=f"add {example} to --tags",
        is_warning_only=True,
        is_harm=True,
    )


def list_client_notes(replica_set: ReplicaSet, wanted: MemberConfig) -> Iterator[str]:
    """Yield a note for each new value of a tag that a write concern counts, which an operator may not expect."""
    members = _list_data_members(replica_set)
    known = {tag for member in members for tag in member.tags}
    for tag, value in wanted.tags:
        concerns = sorted({concern for concern, used in _list_concern_tags(replica_set) if used == tag})
        if concerns and (tag, value) not in known:
            effect = f"it counts as a further {tag} for the write {_describe_concerns(concerns)}"
            yield f"No member has {tag}={value} yet: {effect}."


def _list_data_members(replica_set: ReplicaSet) -> list[Member]:
    return [member for member in replica_set.members if member.configured and member.data_bearing]


def _list_concern_tags(replica_set: ReplicaSet) -> list[tuple[str, str]]:
    """Return (write concern, tag) for the default write concern, and for those that clients can name."""
    default = replica_set.write_concern
    of_default = [(str(default.w), tag) for tag, _ in default.mode] if default else []
    return [*of_default, *(replica_set.facts.write_concern_tags or ())]


def _describe_concerns(names: list[str]) -> str:
    return f"{inflect(len(names), 'concern', 'concerns')} {join_names(names)}"
