"""The certificates of nginx in a container.

nginx prints its configuration in the container. The certificates are read on the host, through the mounts: many images
have no `openssl`, and a container that mounts a single file sees its replacement only after the next start.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from msgspec.structs import replace

from console import api
from plugins._shared.containers.configuration_check import prepare_test
from plugins._shared.containers.next_boot import list_mounts
from plugins._shared.containers.service import ContainerService, inspect_container
from plugins._shared.host.certificates import CertificateReader
from plugins._shared.host.node_commands import reject_malformed
from plugins._shared.host.programs import NGINX
from plugins._shared.host.services import Service
from plugins.nginx.dump import parse_dump, run_dump

from .nginx import NginxCertificates


class WebContainerService(ContainerService):
    """A container that may run the web server of its node."""

    async def read_certificates(self, names: Sequence[str]) -> Sequence[api.OfferedCertificate]:
        container = await inspect_container(self._commands, self.engine_command, self._name)
        certificates = await self._find_certificates(container)
        offered = await certificates.read(self._make_reader(container), names) if certificates else []
        return [_use_host_paths(_use_published_ports(each, container), self._describe(container)) for each in offered]

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        """Return the rules for the container and for reading its certificates.

        There is no rule for `nginx -T`: it may print secrets, and most sites do not need it.
        """
        rules = await super().permissions(use)
        if use is not api.Use.READ_ONLY and self.uses_sudo and self._is_app_server:
            with suppress(api.Refused):
                container = await inspect_container(self._commands, self.engine_command, self._name)
                if certificates := await self._find_certificates(container):
                    further = await certificates.list_permissions(self._make_reader(container))
                    rules += tuple(rule for rule in further if rule not in rules)
        return rules

    async def _find_certificates(self, container: Mapping[str, Any]) -> NginxCertificates | None:
        """Return the certificates in nginx's configuration, or None if the container runs another program.

        Raises Refused.
        """
        with reject_malformed(f"unexpected output of {self.engine_command} inspect"):
            test = prepare_test(self.engine_command, self._name, container)
        if test is None or test.program_name != NGINX.name:
            return None
        dump = replace(test, arguments=("-T", *test.arguments[1:]))
        await self._commands.require_sudo(dump.argv)
        return NginxCertificates(parse_dump(dump.command, await run_dump(self._commands, dump.argv, privileged=True)))

    def _make_reader(self, container: Mapping[str, Any]) -> CertificateReader:
        return CertificateReader.for_service(self._commands, self._describe(container).to_host_path)

    def _describe(self, container: Mapping[str, Any]) -> Service:
        return Service(plugin=self.engine_command, name=self._name, program="", mounts=list_mounts(container))


def _use_host_paths(offered: api.OfferedCertificate, service: Service) -> api.OfferedCertificate:
    """Return the certificate with the host's paths, because the operator replaces the files there."""
    return replace(offered, path=service.to_host_path(offered.path), key_path=service.to_host_path(offered.key_path))


def _use_published_ports(offered: api.OfferedCertificate, container: Mapping[str, Any]) -> api.OfferedCertificate:
    ports = (container.get("NetworkSettings") or {}).get("Ports") or {}
    bindings = (binding for _, port in offered.listeners for binding in ports.get(f"{port}/tcp") or ())
    published = tuple(("", api.parse_digits(binding["HostPort"])) for binding in bindings)
    return replace(offered, listeners=published or offered.listeners)
