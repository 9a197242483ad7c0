"""What a container needs at the next boot."""

import re
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any

from console import api
from plugins._shared.containers.configuration_check import prepare_test
from plugins._shared.host.boot_starters import DEPENDENCY_PROPERTIES, verify_unit_start
from plugins._shared.host.needs import Need, find_unmet_needs
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.services import Service
from plugins._shared.host.side_effects import WRITING_PROGRAMS, describe_side_effect
from plugins._shared.host.units import Properties, UnitProperties

BOOT_POLICIES = ("always", "unless-stopped")
STARTER_BY_ENGINE = {"docker": "docker.service", "podman": "podman-restart.service"}
"""The unit that applies the restart policies at boot."""
PODMAN_BOOT_FILTER = "should-start-on-boot=true"
PROJECT_FOLDER_LABEL = "com.docker.compose.project.working_dir"
FIND_STARTER_SCRIPT = 'grep -lsFw -e "$1" -e "$2" /etc/systemd/system/*.wants/*.service /etc/rc.local'
MAX_LISTED_FILES = 200
LIST_FILES_SCRIPT = (
    r"""find -L "$@" -maxdepth 2 -regex '.*[.]\(conf\|cfg\|ini\|pem\|crt\|key\)' """
    f"| head -n {MAX_LISTED_FILES}"
)


class ContainerBoot:
    """Checks whether one container would start at the next boot. Its methods raise ReadError."""

    def __init__(
        self, commands: CommandRunner, engine: str, name: str, inspect: Callable[[], Awaitable[Mapping[str, Any]]]
    ) -> None:
        self._commands = commands
        self._engine = engine
        self._name = name
        self._inspect = inspect

    async def verify_autostart(self) -> api.Verification:
        container = await self._inspect()
        policy = (container["HostConfig"].get("RestartPolicy") or {}).get("Name") or "no"
        detail = f"{self._name} has the restart policy `{policy}`"
        if policy in BOOT_POLICIES:
            result = await self._verify_engine(container, policy, detail)
        else:
            result = api.Verification(False, detail, self._policy_fix)
        if result.is_passed is False and (starter := await self._find_other_starter(container)):
            return api.Verification(None, f"{result.detail}; {starter} may start it")
        return result

    async def verify_prerequisites(self, virtual_addresses: Collection[str]) -> api.Verification:
        """Check that each path of the host that the container mounts exists.

        Volumes are left out: they are in the closed storage of the engine, which deletes none that a container uses.
        """
        container = await self._inspect()
        volumes = {mount.get("Source") for mount in container.get("Mounts") or () if mount.get("Type") == "volume"}
        sources = (source for _, source in list_mounts(container) if source not in volumes)
        needs = [Need("path", source, f"mounted by {self._name}") for source in sources]
        unmet = await find_unmet_needs(self._commands, needs, "restore it, or create the container again without it")
        return unmet or api.Verification(True, f"what {self._name} mounts exists")

    async def list_used_paths(self) -> Sequence[str]:
        """Return the container's folder in the engine's storage, its mounts, and their configuration files and keys."""
        container = await self._inspect()
        sources = [source for _, source in list_mounts(container)]
        files = await self._commands.read(["sh", "-c", LIST_FILES_SCRIPT, "sh", *sources]) if sources else ""
        storage = PurePosixPath(container.get("HostsPath") or "/").parent
        return [str(storage), *sources, *files.splitlines()]

    async def replace_writing_test(self) -> api.Verification | None:
        """Return "not checked" if the configuration test would write on the host, or None if it may run."""
        container = await self._inspect()
        test = prepare_test(self._engine, self._name, container)
        if test is None or test.program_name not in WRITING_PROGRAMS:
            return None
        mounts = list_mounts(container)
        files = [source for inside, source in mounts if _has_configuration(inside, test.arguments)]
        service = Service(plugin=self._engine, name=self._name, program=test.program_name, mounts=mounts)

        async def are_newer(paths: Sequence[str]) -> bool:
            found = await self._commands.run(
                ["find", "-L", *paths, "-prune", "-newerct", container["State"]["StartedAt"]]
            )
            return bool(found.status or found.stdout)

        effect = await describe_side_effect(self._commands, files, are_newer, service.to_host_path)
        return api.Verification(None, f"{self._name}: {effect}", "restart the node") if effect else None

    async def find_restart_reason(self) -> str | None:
        """Return no reason: a restart keeps the image of a container, so no update waits for one."""
        return None

    async def _verify_engine(self, container: Mapping[str, Any], policy: str, detail: str) -> api.Verification:
        """Check that the boot starts the engine, and that the engine applies this restart policy.

        The engine's socket is not enough: that starts it only when somebody uses it.
        """
        unit = STARTER_BY_ENGINE[self._engine]
        names = ("UnitFileState", "ExecStart", "ExecStop", *DEPENDENCY_PROPERTIES)
        properties = await self._commands.read_fact(UnitProperties(unit, names))
        is_rootless = "/.local/share/" in str(container.get("StaticDir") or container.get("HostsPath"))
        if is_rootless or not properties.get("UnitFileState"):
            return api.Verification(None, f"{detail}, but it is unknown what starts {self._engine}")
        engine = await verify_unit_start(self._commands, unit, properties)
        if engine.is_passed is False:
            return engine
        if self._engine == "podman" and not (is_applied := _applies_policy(properties, policy)):
            claim = "may not apply" if is_applied is None else "does not apply"
            return api.Verification(is_applied, f"{detail}, which {unit} {claim}", self._policy_fix)
        return api.Verification(True, detail) if engine.is_passed else engine

    @property
    def _policy_fix(self) -> str:
        return f"run `{self._engine} update --restart always {self._name}`, and set that policy in its definition"

    async def _find_other_starter(self, container: Mapping[str, Any]) -> str:
        """An enabled unit or a boot script that names the container, or the folder of its Compose project."""
        folder = ((container.get("Config") or {}).get("Labels") or {}).get(PROJECT_FOLDER_LABEL) or self._name
        found = await self._commands.run(["sh", "-c", FIND_STARTER_SCRIPT, "sh", self._name, folder])
        return PurePosixPath(found.stdout.partition("\n")[0]).name


def list_mounts(container: Mapping[str, Any]) -> tuple[tuple[str, str], ...]:
    """Each path in the container, with that on the host."""
    mounts = container.get("Mounts") or ()
    return tuple((mount["Destination"], mount["Source"]) for mount in mounts if mount.get("Source", "").startswith("/"))


def _applies_policy(podman_unit: Properties, policy: str) -> bool | None:
    """Whether the filter of Podman's unit selects this policy; None for an unknown filter.

    Before version 5.8, it selects only `always`. The later filter leaves out what a user has stopped, and in its first
    releases, the unit's own stop at shutdown counted as that.
    """
    start = podman_unit.get("ExecStart", "")
    if PODMAN_BOOT_FILTER in start:
        return policy == "always" or PODMAN_BOOT_FILTER not in podman_unit.get("ExecStop", "")
    policies = re.findall(r"restart-policy=([\w-]+)", start)
    return policy in policies if policies else None


def _has_configuration(mount_point: str, arguments: Sequence[str]) -> bool:
    return "/etc/" in mount_point or any(PurePosixPath(word).is_relative_to(mount_point) for word in arguments)
