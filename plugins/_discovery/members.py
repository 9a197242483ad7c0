"""How a member uses TLS, and the authorities of a host. No private key leaves the host."""

from collections.abc import Sequence
from itertools import pairwise

from console import api
from plugins._shared import mongod_config
from plugins._shared.mongod_options import (
    DEFAULT_CONFIG_PATH,
    ENABLING_VALUES,
    add_defaults,
    parse_arguments,
    parse_config,
)
from plugins._shared.mongod_service import PROGRAM_NAME_PATTERN

from .instances import Instance, list_instances

CERTIFICATES_FILTER = "/-BEGIN CERTIFICATE-/,/-END CERTIFICATE-/p"
LOCAL_AUTHORITIES_SCRIPT = """find -L /usr/local/share/ca-certificates /etc/pki/ca-trust/source/anchors \
  /etc/pki/trust/anchors -type f -exec sed -n "$1" {} +"""
"""Where Debian, Red Hat and SUSE have the authorities that an administrator has added."""
TLS_PREFIXES = ("net.tls.", "net.ssl.", "tls", "ssl")


async def read_local_authorities(shell: api.Shell) -> str:
    return (await shell.run(["sh", "-c", LOCAL_AUTHORITIES_SCRIPT, "sh", CERTIFICATES_FILTER])).stdout


async def read_member_tls(shell: api.Shell, port: int) -> api.WrittenTls | None:
    for instance in await list_instances(shell, "mongod", PROGRAM_NAME_PATTERN):
        try:
            path, text = await _read_config(shell, instance)
            own_port = add_defaults(parse_config(text) | parse_arguments(instance.arguments))["--port"]
            settings = _parse_tls_settings(text, instance.arguments)
        except api.Refused:  # the inventory of this host reports why
            continue
        if own_port != str(port) and not (instance.container and port in dict(instance.container.ports)):
            continue
        mode = settings.get("mode", "")
        if ca_file := settings.get("cafile", ""):
            authorities = (
                await shell.run(["sed", "-n", CERTIFICATES_FILTER, "--", instance.to_host_path(ca_file)])
            ).stdout
        else:
            authorities = await read_local_authorities(shell)
        is_optional = settings.get("allowconnectionswithoutcertificates", "no").lower() in ENABLING_VALUES
        return api.WrittenTls(
            source=path or "the command line of mongod",
            is_offered=mode.startswith(("require", "prefer")),
            is_required=mode.startswith("require"),
            needs_client_certificate=bool(ca_file) and not is_optional,
            ca_file=ca_file,
            authorities=authorities,
        )
    return None


async def _read_config(shell: api.Shell, instance: Instance) -> tuple[str, str]:
    """Return the path and the text of mongod's configuration file, or two empty texts if it has none.

    Raises Refused.
    """
    path = parse_arguments(instance.arguments).get("--config") or ("" if instance.pid else DEFAULT_CONFIG_PATH)
    if not path:
        return "", ""
    result = await shell.run(["cat", "--", instance.to_host_path(await instance.make_absolute(shell, path))])
    if result.status:
        raise api.Refused(f"this user cannot read {path}")
    return path, result.stdout


def _parse_tls_settings(text: str, arguments: Sequence[str]) -> dict[str, str]:
    """Return the TLS settings of mongod from its file and its arguments.

    Their names are in lower case and without a prefix, as `cafile` for `net.tls.CAFile` and `--sslCAFile`.
    """
    if mongod_config.find_ini_line(text):
        settings = {name: value for _, name, value in mongod_config.parse_ini(text)}
    else:
        settings = {name: str(node.value) for name, node in mongod_config.parse_nodes(text).items()}
    for argument, following in pairwise([*arguments, ""]):
        if argument.startswith("--"):
            name, _, value = argument.removeprefix("--").partition("=")
            settings[name] = value or ("" if following.startswith("-") else following)
    return {
        name.removeprefix(prefix).lower(): value
        for name, value in settings.items()
        for prefix in TLS_PREFIXES
        if name.startswith(prefix)
    }
