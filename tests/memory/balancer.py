"""Simulated load balancers and health checks."""

import re
from collections.abc import Callable, Sequence

from console.api import Admin, BalancerView, Health, HealthView, LineChange, RawDocument, Refused, Unclear

from .views import DRAIN_UNSUPPORTED_REASON, make_balancer_view, make_health_view
from .world import STICKY_BY_BACKEND, Balancer, MemoryPort

NAME_PATTERN = re.compile(r"[A-Za-z0-9_.:-]+")


class MemoryHealth(MemoryPort):
    """The health check of the application servers."""

    async def look(self, server: str, address: str, port: int | None) -> HealthView:
        return make_health_view(self.world, server)

    async def raw(self, node: str) -> tuple[RawDocument, ...]:
        return self.to_raw_documents(make_health_view(self.world, node))


class MemoryBalancer(MemoryPort):
    """One simulated load balancer."""

    async def look(self) -> BalancerView:
        return make_balancer_view(self.world, self.name)

    async def raw(self, node: str) -> tuple[RawDocument, ...]:
        return self.to_raw_documents(make_balancer_view(self.world, self.name))

    async def check_configuration(self) -> None:
        if error := self._state.config_error:
            raise Refused(error)

    async def set_admin(self, backend: str, server: str, admin: Admin) -> None:
        command = self.admin_command(backend, server, admin)
        self._change(command, backend, server, lambda state: state.admin_states.update({(backend, server): admin}))

    def admin_command(self, backend: str, server: str, admin: Admin) -> str:
        if admin is Admin.DRAIN and self._state.supports_only_maint:
            raise Refused(f"{self.name}: {DRAIN_UNSUPPORTED_REASON}")
        return f"set server {backend}/{server} state {admin}"

    async def end_sessions(self, backend: str, server: str) -> None:
        command = self.end_sessions_command(backend, server)
        self._change(command, backend, server, lambda state: state.sessions.update({(backend, server): 0}))

    def end_sessions_command(self, backend: str, server: str) -> str:
        return f"shutdown sessions server {backend}/{server}"

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        refusal = self._state.refusal_reason_by_backend.get(backend, "")
        if backend not in STICKY_BY_BACKEND:
            refusal = "No such backend."
        elif not refusal and (backend, server) in self._state.admin_states:
            refusal = "Already exists a server with the same name in backend."
        command = self.add_server_command(backend, server, address=address, weight=weight, options=options)
        self._send(command, refusal, lambda state: state.add((backend, server), address, weight))

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        if not NAME_PATTERN.fullmatch(server):
            raise Refused(f"{server!r} is not a valid name")
        return f"add server {backend}/{server} {address} {options} weight {weight}"

    async def enable_check(self, backend: str, server: str) -> None:
        command = self.enable_check_command(backend, server)
        self._change(command, backend, server, lambda state: state.health_checked_servers.add((backend, server)))

    def enable_check_command(self, backend: str, server: str) -> str:
        return f"enable health {backend}/{server}"

    async def delete_server(self, backend: str, server: str) -> None:
        entry = (backend, server)
        refusal = ""
        if self._state.admin_states.get(entry, Admin.MAINT) is not Admin.MAINT:
            refusal = "Only servers in maintenance mode can be deleted."
        elif self._state.sessions.get(entry):
            refusal = "Server still has connections attached to it, cannot remove it."
        self._send(self.delete_server_command(backend, server), refusal, lambda state: state.delete(entry))

    def delete_server_command(self, backend: str, server: str) -> str:
        return f"del server {backend}/{server}"

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        if not 0 <= weight <= 256:
            raise Refused("Absolute weight can only be between 0 and 256 inclusive.")
        command = self.weight_command(backend, server, weight)
        self._change(command, backend, server, lambda state: state.weights.update({(backend, server): weight}))

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        return f"set server {backend}/{server} weight {weight}"

    async def write_lines(self, changes: Sequence[LineChange]) -> None:
        lines = self._state.config_lines
        current = [(lines.get((change.backend, change.server)), change) for change in changes]
        conflicts = [line for line, change in current if line not in (change.before, change.after)]

        def apply(balancer: Balancer) -> None:
            for change in changes:
                balancer.config_lines.pop((change.backend, change.server), None)
                if change.after is not None:
                    balancer.config_lines[change.backend, change.server] = change.after

        refusal = f"the line was changed in the meantime: it is now {conflicts[0] or 'missing'}" if conflicts else ""
        refusal = refusal or self._state.config_read_only_reason
        self._send(self.write_lines_command(changes), refusal, apply, needs_process=False)

    def write_lines_command(self, changes: Sequence[LineChange]) -> str:
        return "\n".join(f"write {change.backend}/{change.server}: {change.after or 'no line'}" for change in changes)

    @property
    def _state(self) -> Balancer:
        """The present state of this load balancer. It is not kept, because a reload replaces it."""
        return self.world.balancers[self.name]

    def _change(self, command: str, backend: str, server: str, apply: Callable[[Balancer], None]) -> None:
        known = (backend, server) in self._state.admin_states
        self._send(command, "" if known else "No such server.", apply)

    def _send(
        self, command: str, refusal: str, apply: Callable[[Balancer], None], *, needs_process: bool = True
    ) -> None:
        balancer = self._state
        self.world.command_log.append(f"{self.name}: {command}")
        balancer.before_command_hook(command)
        is_stopped = self.world.health.get(self.name) is Health.DOWN
        if not self.world.is_up(self.name) and (needs_process or not is_stopped):
            raise Refused(f"cannot send the command to {self.name}: {make_health_view(self.world, self.name).reason}")
        if message := balancer.refusal_reason or refusal:
            raise Refused(f"{self.name}: {message}")
        if balancer.applies_change_if_response_lost:
            apply(balancer)
        if balancer.drops_responses:
            raise Unclear(f"'{command}' was sent to {self.name}: the connection was lost")
