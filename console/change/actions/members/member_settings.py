"""The settings of a member as the options of `add-secondary`, so that a successor gets the same ones."""

import json
from collections.abc import Mapping
from contextlib import suppress

from msgspec.structs import replace

from console.base.values.text import clean
from console.change.values.action import ParameterValue
from console.change.values.plan import PlanError
from console.cluster.configuration import drop_member_id, to_member_config
from console.cluster.snapshot import Snapshot
from console.cluster.views import MemberConfig


def make_member_config(address: str, parameters: Mapping[str, ParameterValue]) -> MemberConfig:
    """The member that these options describe. MongoDB lets only a visible voter become Primary. Raises PlanError."""
    votes = int(parameters["votes"])
    delay_s = int(parameters["delay"])
    is_hidden = parameters["hidden"] == "yes"
    options = ["hidden=true"] if is_hidden else []
    if delay_s:
        options.append(f"secondaryDelaySecs={delay_s}")
    return MemberConfig(
        address=address,
        votes=votes,
        priority=float(parameters["priority"]) if votes and not (is_hidden or delay_s) else 0.0,
        hidden=is_hidden,
        delay_s=delay_s,
        options=(*options, *parse_tags(str(parameters["tags"]))),
    )


def choose_parameters_like(config: MemberConfig) -> dict[str, ParameterValue]:
    """The options that give a new member these settings. Those with a fixed default are left out if it fits."""
    parameters: dict[str, ParameterValue] = {"votes": config.votes}
    if config.votes and config.priority != 1:
        parameters["priority"] = config.priority
    if config.hidden:
        parameters["hidden"] = "yes"
    if config.delay_s:
        parameters["delay"] = config.delay_s
    if config.tags:
        parameters["tags"] = format_tags(config)
    return parameters


def describe_special_settings(config: MemberConfig) -> str | None:
    """What a successor cannot get, such as horizons, which name the old host; None if there is nothing."""
    if config.arbiter:
        return "an arbiter"
    options = set(drop_member_id(config.options))
    with suppress(PlanError):
        given = {"priority": 1.0, "hidden": "no", "delay": 0, "tags": "", **choose_parameters_like(config)}
        options -= set(make_member_config(config.address, given).options)
    return f"configured with {' '.join(sorted(options))}" if options else None


def find_present_settings(snapshot: Snapshot, name: str) -> MemberConfig | None:
    """Return the settings of a member, with the priority from before a hold; None if it is not configured."""
    member = snapshot.find_member(name)
    return restore_held_priority(snapshot, to_member_config(member)) if member and member.configured else None


def restore_held_priority(snapshot: Snapshot, config: MemberConfig) -> MemberConfig:
    """The settings with the priority from before a hold: one that was only lowered for maintenance does not count."""
    for hold in snapshot.priority_holds:
        if hold.address == config.address and hold.explains(config.priority):
            return replace(config, priority=hold.original_priority)
    return config


def format_tags(config: MemberConfig) -> str:
    return ",".join(f"{name}={value}" for name, value in config.tags)


def parse_tags(text: str) -> tuple[str, ...]:
    """Return tags such as `site=b,rack=2` as the options of a member. Raises PlanError."""
    tags = {}
    for tag in filter(None, text.split(",")):
        name, separator, value = map(str.strip, tag.partition("="))
        if not name or not separator or name in tags:
            raise PlanError(f"expected NAME=VALUE, with each name once, got '{tag}'", parameter="tags")
        if not tag.isprintable():
            raise PlanError(f"expected printable UTF-8 text, got '{clean(tag)}'", parameter="tags")
        tags[name] = value
    return tuple(f"tags.{name}={json.dumps(value)}" for name, value in sorted(tags.items()))
