"""The command `config roles`: the minimal permissions for each use, as text to enter or as scripts."""

import re
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import click
from msgspec.structs import replace

from console.base.values.text import format_name_suggestion
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.password_prompt import confirm_new_host, prepare_passwords
from console.cli.common.settings import JSON_OPTION, UsageError, get_settings, with_common_options
from console.cli.role_scripts.folder import ScriptFolder
from console.cli.role_scripts.host_script import OPT_IN_PREFIX
from console.cluster.identity.shell_names import strip_jump_hosts
from console.config.clusterfile import ClusterFile
from console.config.editing import append_node
from console.config.node_names import complete_node_name
from console.ports.protocols import Permission, Use
from console.watch.inspection.new_node import draft_node_table, guess_role, resolve_host
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.sudo_password import admit_new_host

UNIX_GROUP_PATTERN = re.compile(r"\w[\w.-]*", re.ASCII)
OPT_IN_NOTE = f"Off until you delete `{OPT_IN_PREFIX}` before them:"
NEW_HOST_ROLES = ("member", "app")
ACCESS_LEVEL_DESCRIPTIONS = {
    Use.READ_ONLY: "all views, no changes",
    Use.OPERATOR: "also drain, ready, maint, step-down, stop, start and restart",
    Use.ADMINISTRATOR: "all actions",
}


@click.command()
@click.option(
    "--use",
    type=click.Choice([use.value for use in Use]),
    help="Only the permissions for this use (default: each use).",
)
@click.option(
    "--group", "unix_group", default="", metavar="NAME", help="Print the rules for all users of this Unix group."
)
@click.option("--host", default="", metavar="NODE", help="Only what is entered on this node or host, which may be new.")
@click.option(
    "--role",
    type=click.Choice(NEW_HOST_ROLES),
    help="The role of a --host that is not in the cluster file (default: that of the nodes with similar names).",
)
@click.option(
    "--scripts",
    type=click.Path(file_okay=False, path_type=Path),
    metavar="FOLDER",
    help="Write one script for each host and one for mongosh into this folder. Needs --use.",
)
@JSON_OPTION
@with_common_options
def roles(use: str | None, unix_group: str, host: str, role: str | None, scripts: Path | None, as_json: bool) -> None:
    """Print the minimal permissions for read-only, operator and administrator use.

    They are text for mongosh, haproxy.cfg, sudoers and others, sorted by host. With --scripts, they are scripts that
    you read and then run. Nothing is changed on the hosts. Exit code 3 if a part is missing, for example because a
    host cannot be reached.
    """
    if unix_group and not UNIX_GROUP_PATTERN.fullmatch(unix_group):
        raise UsageError("--group: expected the name of a Unix group, such as operators")
    if scripts and not use:
        raise UsageError("--scripts: a script grants one use; add --use read-only, operator or administrator")
    uses = [Use(use)] if use else [*Use]
    file = get_settings().read_cluster_file()
    prepare_passwords(file)
    by_use = run_blocking(_list_permissions(file, uses, unix_group, host, role or ""))
    if scripts:
        permissions = by_use[uses[0]]
        lines = ScriptFolder(scripts, file, uses[0], unix_group).write(permissions, with_team_file=not host)
        echo("\n".join([*lines, *_describe_rules(permissions), *_describe_remainder(permissions)]), err=as_json)
    merged = {name: _merge(group) for name, group in by_use.items()}
    if as_json:
        echo_json([{"use": name, "permissions": [_make_document(p) for p in group]} for name, group in merged.items()])
    elif not scripts:
        echo("\n\n".join(_format_use(name, group, names_hosts=sys.stdout.isatty()) for name, group in merged.items()))
    if any(permission.problem for group in by_use.values() for permission in group):
        raise click.exceptions.Exit(3)


async def _list_permissions(
    file: ClusterFile, uses: Sequence[Use], unix_group: str, only: str, role: str
) -> dict[Use, list[Permission]]:
    """The permissions of all plugins of a cluster for each use; with `only`, those on that node or host."""
    if only:
        file, only = await _include_new_host(file, only, role)
    async with PluginInstances.from_file(file) as plugins:
        by_use = {use: _apply_group(await plugins.list_permissions(use), unix_group) for use in uses}
        host_by_name = _map_hosts(file, plugins, [item for group in by_use.values() for item in group])
    wanted = only and _find_host(file, host_by_name, only)
    return {
        use: [replace(item, host=host_by_name[item.host]) for item in group if wanted in ("", host_by_name[item.host])]
        for use, group in by_use.items()
    }


async def _include_new_host(file: ClusterFile, host: str, role: str) -> tuple[ClusterFile, str]:
    """The file as a plan that adds this host would use it, and the name of its node. Nothing is written."""
    name = host.partition("=")[0]
    role = role or guess_role(file, name)
    is_listed = complete_node_name(file.layout, name, new_role=role) in file.layout.names
    hosts = [strip_jump_hosts(shell) for shell in file.shell_hosts_by_node.values()]
    if is_listed or name in hosts or role not in NEW_HOST_ROLES:
        return file, name
    async with PluginInstances.from_file(file) as plugins:
        resolved = await resolve_host(file, plugins.shells, role, host)
    if not resolved:
        return file, name
    node = draft_node_table(file, role, resolved, "")
    await admit_new_host(file, node, confirm_new_host)
    return ClusterFile.decode(append_node(file.text, node.toml_text_as_spare), file.path, file.plugins), node.name


def _map_hosts(file: ClusterFile, plugins: PluginInstances, permissions: Sequence[Permission]) -> dict[str, str]:
    """The host for each name of a node or a host; several nodes may be on one."""
    names = [*file.layout.names, *(item.host for item in permissions)]
    shells = {node: strip_jump_hosts(shell) for node, shell in plugins.shell_name_by_node.items()}
    return {name: name for name in names} | shells | {host: host for host in shells.values()}


def _find_host(file: ClusterFile, host_by_name: Mapping[str, str], typed: str) -> str:
    """Return the host for the typed name of a node or a host. Raises UsageError or AmbiguousNameError."""
    name = typed if typed in host_by_name else complete_node_name(file.layout, typed)
    if name not in host_by_name:
        names = [known for known in host_by_name if known]
        choices = f"{format_name_suggestion(name, names)}there are: {', '.join(names)}"
        raise UsageError(f"--host: no node or host '{name}'; {choices}. For a new host, give NAME=ADDRESS and --role")
    return host_by_name[name]


def _apply_group(permissions: Sequence[Permission], unix_group: str) -> list[Permission]:
    if not unix_group:
        return list(permissions)
    return [
        replace(item, text=item.unix_group_template.replace("{group}", unix_group) or item.text) for item in permissions
    ]


def _describe_rules(permissions: Sequence[Permission]) -> list[str]:
    """Return the notes of the rules in the scripts, to be printed too: some rules allow more than a reader expects."""
    hosts_by_note: dict[str, set[str]] = {}
    for item in permissions:
        if item.text and item.note and item.step and item.step.reads_text:
            note = f"{OPT_IN_NOTE} {item.note}" if item.is_opt_in else item.note
            hosts_by_note.setdefault(note, set()).add(item.host)
    lines = [f"  {', '.join(sorted(hosts))}: {note}" for note, hosts in hosts_by_note.items()]
    return ["", "Notes on rules, which you can edit in the scripts:", *lines] if lines else []


def _describe_remainder(permissions: Sequence[Permission]) -> list[str]:
    """What the scripts do not install, with all problems and warnings."""
    remainder = []
    for item in permissions:
        is_scripted = item.script or (item.step and item.text)
        rest = replace(item, text="", note=item.note if item.script else "") if is_scripted else item
        if rest.text or rest.note or rest.problem or rest.warning:
            remainder.append(rest)
    return ["", "Not in the scripts:", *map(_format_permission, _merge(remainder))] if remainder else []


def _merge(permissions: Sequence[Permission]) -> list[Permission]:
    """One permission for each place, with every line once."""
    by_location: dict[str, list[Permission]] = {}
    for permission in permissions:
        by_location.setdefault(permission.where, []).append(permission)
    return [
        Permission(
            where=where,
            text="\n".join(dict.fromkeys(item.text for item in group if item.text)),
            note=" ".join(dict.fromkeys(item.note for item in group if item.note)),
            problem="; ".join(dict.fromkeys(item.problem for item in group if item.problem)),
            warning="; ".join(dict.fromkeys(item.warning for item in group if item.warning)),
            comment=group[0].comment,
            host=next((item.host for item in group if item.host), ""),
        )
        for where, group in by_location.items()
    ]


def _make_document(permission: Permission) -> dict[str, Any]:
    return {key: getattr(permission, key) for key in ("where", "text", "note", "problem", "warning")}


def _format_use(use: Use, permissions: Sequence[Permission], *, names_hosts: bool) -> str:
    blocks: dict[str, list[Permission]] = {"": []}
    for permission in permissions:
        blocks.setdefault(permission.host, []).append(permission)
    first = next((item for block in blocks.values() for item in block), None)
    parts = [f"{first.comment if first else '#'} {use}: {ACCESS_LEVEL_DESCRIPTIONS[use]}"]
    for host, block in blocks.items():
        if host and names_hosts:
            parts.append(f"# ======== host {host} ========")
        parts += map(_format_permission, block)
    return "\n\n".join(parts if permissions else [*parts, "# no permissions needed"])


def _format_permission(item: Permission) -> str:
    note = item.note and f"{item.comment} {item.note}"
    missing = item.problem and f"{item.comment} MISSING: {item.problem}"
    warning = item.warning and f"{item.comment} REMOVE: {item.warning}"
    return "\n".join(filter(None, (f"{item.comment} {item.where}", item.text, note, missing, warning)))
