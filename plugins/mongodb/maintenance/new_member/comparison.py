"""Reads how the next start of a new mongod would differ from what its replica set needs."""

import posixpath
import secrets
import shlex
from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from console import api
from plugins._shared.host.facts import TotalMemory
from plugins._shared.host.managing_tools import find_managing_tool
from plugins._shared.host.own_rights import make_root_runner
from plugins._shared.host.textfile import TextFile
from plugins.mongodb.maintenance.configuration_check import read_loaded_keys
from plugins.mongodb.maintenance.host import MemberHost
from plugins.mongodb.maintenance.next_start.addresses import choose_bind_ip, find_address_defects
from plugins.mongodb.maintenance.next_start.file_rules import get_key_digests, list_file_defects, list_trust_defects
from plugins.mongodb.maintenance.next_start.files import FileKind, FileReader, NamedFile, list_named_files
from plugins.mongodb.maintenance.next_start.membership import Membership, list_rejoin_defects
from plugins.mongodb.maintenance.next_start.output import describe_error, is_rejected, read_version, run_output_config
from plugins.mongodb.maintenance.next_start.settings import (
    BIND_IP,
    DATA_PATH,
    SET_NAME,
    Settings,
    parse_printed_settings,
)
from plugins.mongodb.maintenance.next_start.unit import MongodUnit
from plugins.mongodb.maintenance.stored_databases import list_databases_in

from .instructions import InstructionWriter, try_edits
from .peer_settings import describe_deviations, select_shared_settings
from .settings import adopt_settings
from .sizes import Sizes, describe_missing_sizes, select_missing_sizes

FIRST_DATA_FILE = "WiredTiger.wt"


async def compare_with_members(
    host: MemberHost, unit: MongodUnit, membership: Membership, sizes: Sizes
) -> api.Preparation:
    """Return how the host of a new member differs from the members, and what corrects that. Raises Refused.

    The files are tested for the corrected settings, so that one message has all differences.
    """
    if not membership.peers:
        raise api.Refused("no member reports its settings")
    reader = FileReader(host, unit, salt=secrets.token_hex())
    result, version, memory_bytes, peer_keys = await api.run_together(
        run_output_config(reader, unit.argv),
        read_version(reader, unit.argv[0]),
        host.read_fact(TotalMemory()),
        api.run_together(*(read_loaded_keys(peer, reader.salt) for peer in membership.peers)),
    )
    if is_rejected(result):
        return api.Preparation(differences=(f"mongod rejects its settings: {describe_error(result)}",))
    written = parse_printed_settings(result.stdout)
    differences = list(list_rejoin_defects(written, None, membership))
    wanted = adopt_settings(written, membership, host.node) if differences else dict(written)
    missing_sizes = select_missing_sizes(written, sizes, memory_bytes)
    differences += describe_missing_sizes(missing_sizes)
    wanted |= missing_sizes
    address_defects, files = await api.run_together(
        find_address_defects(host, written, None, membership),
        reader.read([] if unit.may_change_any_file else list_named_files(wanted, unit)),
    )
    if address_defects:
        differences += address_defects
        wanted[BIND_IP] = await choose_bind_ip(host, membership.address)
    writer = InstructionWriter(host.node, unit, membership)
    for setting in dict.fromkeys(file.setting for file in files):
        own = [file for file in files if file.setting == setting]
        defects = list_file_defects(own, wanted) or _list_rejections(own[0], files, wanted, membership, peer_keys)
        if defects:
            differences += defects
            writer.repair_file(own[0], wanted)
    for file in list_named_files(wanted, unit) if unit.may_change_any_file else ():
        if file.kind is FileKind.KEY and written.get(file.setting) != wanted[file.setting]:
            writer.repair_file(replace(file, is_missing=True), wanted)  # no script of the unit knows this new setting
    text = await _read_config(host, unit, written.get("config", ""))
    shared = _select_writable(select_shared_settings(wanted, membership.peers), text, written)
    adopted = {**wanted, **shared}
    kept = tuple(describe_deviations(adopted, membership.peers))
    writer.write_settings(written, adopted, text)
    return api.Preparation(
        differences=tuple(differences),
        copies=tuple(writer.copies),
        instructions=tuple(writer.instructions),
        restart_line=shlex.join(["systemctl", "restart", unit.name]),
        installed_version=version,
        deviations=tuple(each for each in describe_deviations(wanted, membership.peers) if each not in kept),
        kept_deviations=kept,
        corrections=api.Corrections(
            files=tuple(writer.files), obstacle=await find_other_use(host, unit, written, files, membership.set_name)
        ),
    )


async def _read_config(host: MemberHost, unit: MongodUnit, path: str) -> str | None:
    """Return the text of the configuration file; None if it is unreadable, or the unit has other options.

    Raises Refused if the host does not answer in time.
    """
    if not path.startswith("/") or unit.has_other_options:
        return None
    file = TextFile(host.node, host.shell, path, has_secrets=True)
    try:
        return await file.read()
    except api.Refused as problem:
        if problem.reason.code is api.ReasonCode.NO_ANSWER:
            raise
    with suppress(api.Refused):
        return await replace(file, sudo=(await make_root_runner(host)).uses_sudo).read()
    return None


def _select_writable(settings: Settings, text: str | None, written: Settings) -> dict[str, str]:
    """Return those of these settings that the console can write into the file itself.

    No person should have to edit the file for a setting without which the member can join.
    """
    if text is None or find_managing_tool(text):
        return {}
    return {name: value for name, value in settings.items() if try_edits(text, written, {**written, name: value})}


def _list_rejections(
    file: NamedFile,
    files: Sequence[NamedFile],
    settings: Settings,
    membership: Membership,
    peer_keys: Sequence[set[str]],
) -> list[str]:
    """Why the members would reject a file with which mongod starts."""
    if (keys := get_key_digests(file)) and any(peer_keys) and all(map(keys.isdisjoint, peer_keys)):
        return [f"{file.label} does not have the key of the members"]
    authorities = [other for other in files if other.kind is FileKind.AUTHORITY]
    return list(list_trust_defects([file, *authorities], settings, membership.address))


async def find_other_use(
    host: MemberHost, unit: MongodUnit, written: Settings, files: Sequence[NamedFile], set_name: str
) -> str:
    """Return a sign that the mongod has another use, or an empty text. `files` are those that its settings name.

    Only a person should restart such a mongod. It may listen only on its own host, or be stopped. So its files decide,
    and what cannot be read counts as a use.
    """
    if written.get(SET_NAME, set_name) != set_name:
        return f"it is configured for the replica set {written[SET_NAME]}"
    if unit.may_change_any_file:
        return f"{unit.name} runs a script first, or gives mongod other files than those of the host"
    path = posixpath.join(unit.directory, written[DATA_PATH])
    if any(file.is_missing and file.path == posixpath.join(path, FIRST_DATA_FILE) for file in files):
        return ""
    try:
        databases = await list_databases_in(host, path, must_be_in_use=False)
    except (api.Refused, *api.MALFORMED) as problem:
        return f"its databases cannot be listed: {problem}"
    return f"it has data: {api.join_names(name for name, _ in databases)}" if databases else ""
