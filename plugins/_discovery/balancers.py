"""The load balancers that run on a host, and the signs of others."""

from posixpath import join

from msgspec.structs import replace

from console import api
from plugins._discovery.inventory.addresses import make_address_reader
from plugins._shared.host.processes import find_option_values
from plugins._shared.host.services import list_units
from plugins.haproxy.checker import DEFAULT_CHECKER
from plugins.haproxy.discovery import NO_CONFIG_EFFECT
from plugins.haproxy.discovery import ConfigReader as HAProxyReader
from plugins.haproxy.loaded_files import list_file_arguments
from plugins.nginx.discovery import ConfigReader as NginxReader

from .instances import Instance, InstanceFiles, list_instances

HAPROXY_CONFIG = "/etc/haproxy/haproxy.cfg"
NGINX_CONFIG = "/etc/nginx/nginx.conf"
NGINX_PROGRAM = "/usr/sbin/nginx"
FAILOVER_UNITS = ("*keepalived*", "pacemaker", "ucarp*")


async def read_balancers(shell: api.Shell, files: api.Files) -> tuple[list[tuple[str, api.WrittenBalancer]], list[str]]:
    """Return the load balancers on a host, each with its plugin's name, and why others could not be read."""
    found = []
    problems = []
    for plugin, read in (("haproxy", _read_haproxy), ("nginx", _read_nginx)):
        for instance in await list_instances(shell, plugin, plugin):
            try:
                balancer = await read(shell, InstanceFiles(files, instance), instance)
            except (api.Unread, ValueError) as problem:
                problems.append(f"{plugin}: {problem}")
                continue
            if not instance.pid:
                note = f"no process of {plugin} was seen, so {api.join_names(balancer.paths)} is assumed"
                balancer = replace(balancer, notes=(note, *balancer.notes))
            if (plugin, balancer) not in found:  # after a reload, the old process may still run
                found.append((plugin, balancer))
    return found, problems


async def _read_haproxy(shell: api.Shell, files: api.Files, instance: Instance) -> api.WrittenBalancer:
    named = list_file_arguments(instance.arguments)
    paths = []
    for name in [name for name in named if "$" not in name] or [HAPROXY_CONFIG]:
        path = await instance.make_absolute(shell, name)
        is_folder = not (await shell.run(["test", "-d", instance.to_host_path(path)])).status
        if not is_folder or await files.matching(f"{path}/*.cfg"):  # Red Hat's unit names an empty conf.d
            paths.append(path)
    balancer = replace(await HAProxyReader.read_all(paths, files), paths=tuple(paths))
    return _adapt_to_container(balancer, files.host, instance) if instance.in_container else balancer


def _adapt_to_container(balancer: api.WrittenBalancer, host: str, instance: Instance) -> api.WrittenBalancer:
    """Return the load balancer with the host's paths in place of those in its container.

    Only the paths that the container has from the host can be used later. Each other path gets a note.
    """
    settings = dict(balancer.settings)
    notes = [f"HAProxy runs in a container: set `checker`, unless the host has {DEFAULT_CHECKER[0]} too"]
    container = instance.container
    config = settings.pop("config", ())
    paths = [config] if isinstance(config, str) else config
    on_host_by_path = {path: container.to_host_path(path) if container else "" for path in paths}
    if unmounted := [path for path, on_host in on_host_by_path.items() if not on_host]:
        notes.append(f"{NO_CONFIG_EFFECT}: mount {api.join_names(unmounted)} from the host, and set `config`")
    elif mounted := tuple(filter(None, on_host_by_path.values())):
        settings["config"] = mounted[0] if len(mounted) == 1 else mounted
    socket = str(settings["socket"]).removeprefix(f"ssh://{host}")
    if container and (on_host := container.to_host_path(socket)):
        settings["socket"] = f"ssh://{host}{on_host}"
    elif socket.startswith("/"):
        notes.append(f"{socket} exists only in the container: mount its directory from the host, and set `socket`")
    return replace(balancer, settings=settings, notes=(*balancer.notes, *notes))


async def _read_nginx(shell: api.Shell, files: api.Files, instance: Instance) -> api.WrittenBalancer:
    """Read the configuration of one nginx, at the path that its process title names.

    The setting `program` is run as root, so it gets only the paths of root's process: any user can choose a title.
    """
    program, *arguments = " ".join(instance.arguments).removeprefix("nginx: master process ").split() or ["nginx"]
    options = {option: value for option in ("-p", "-c") for value in find_option_values(arguments, option)}
    is_own_build = program.endswith("/nginx/sbin/nginx")
    prefix = options.get("-p") or (program.rpartition("/sbin/")[0] if is_own_build else "")
    default = "conf/nginx.conf" if is_own_build else NGINX_CONFIG
    path = await instance.make_absolute(shell, join(prefix, options.get("-c", default)))
    balancer = replace(await NginxReader.read(path, files), paths=(path,))
    if instance.in_container or (options and not instance.is_started_by_root) or is_own_build:
        note = "nginx runs in a container, or is not that of the package: set `program` and `pid_file`"
        return replace(balancer, notes=(*balancer.notes, note))
    if not prefix and path == NGINX_CONFIG:
        return balancer
    command = (NGINX_PROGRAM, *(("-p", prefix) if prefix else ()), "-c", path)
    return replace(balancer, settings={**balancer.settings, "program": command})


async def read_peers(shell: api.Shell) -> tuple[dict[str, str], str]:
    """Return keepalived's peers, each with its source, and a text about any sign of a second load balancer."""
    peers: dict[str, str] = {}
    sign = ""
    for unit in await list_units(shell, FAILOVER_UNITS):
        if "keepalived" not in unit.name:
            sign = f"it runs {unit.name}"
        elif unit.matches_program("keepalived"):
            reader, path = await make_address_reader(shell, unit)
            try:
                await reader.read(path)
            except api.Refused as problem:
                sign = f"it runs keepalived, and {problem}"
            else:
                sign = f"keepalived shares {api.join_names(reader.addresses) or 'an address'} with another host"
            peers |= dict.fromkeys(reader.peers, f"unicast_peer in {path}")
    return peers, sign
