"""Keeps a session on the current version of its cluster file, and on hosts that are about to be added to it."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Protocol

from console.base.secrets import Secret, describe_error, hide_secrets
from console.base.system.error import OperatorError
from console.base.system.tasks import TaskOwner, run_together
from console.cluster.findings.console_state import report_cluster_file_changed, report_cluster_file_invalid
from console.cluster.identity.typed_names import can_take_role
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Finding, Snapshot
from console.config.addresses import find_address_errors
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.sudo_password import HostQuestion, admit_listed_hosts, admit_new_host, offer_sudo_password
from console.watch.instances.typed_secrets import find_refused_questions
from console.watch.polling.polling import Poller
lazy from console.config.editing import NewNode, append_node
lazy from console.watch.inspection.new_node import (
    choose_node_name,
    draft_node_table,
    find_configured_node,
    require_address,
    resolve_host,
)

CHECK_INTERVAL_S = 5.0
OLD_PLUGIN_CLOSE_DELAY_S = 10.0
"""How long the former plugins stay open, so that the reads which began with them can end."""
BUSY_MESSAGE = "A change or runbook is running in this console: add the host after it has ended"


class ReloadableSession(Protocol):
    """The part of a session that depends on the cluster file."""

    file: ClusterFile
    plugins: PluginInstances
    poller: Poller

    @property
    def is_busy(self) -> bool: ...
    async def use_cluster_file(self, file: ClusterFile, plugins: PluginInstances) -> None: ...


class FileReloader:
    """Replaces the file and the plugins of a session; never while a change or a runbook is running."""

    def __init__(self, session: ReloadableSession) -> None:
        self.findings: tuple[Finding, ...] = ()
        self.new_nodes: dict[str, NewNode] = {}
        """The nodes that the session should use although they are not in the file, by name."""
        self.adapt_file: Callable[[ClusterFile], None] = lambda file: None
        """A function that is called with each new version before it is used."""
        self._session = session
        self._stored = session.file
        """The version in use, without the new nodes."""
        self.applied_nodes: dict[str, NewNode] = {}
        """The new nodes in use; a withdrawn one stays until the next check."""
        self._recording_settings = session.file.table.recording
        self._lock = asyncio.Lock()
        self._former_plugins: list[tuple[float, PluginInstances]] = []

    @asynccontextmanager
    async def watch_file(self) -> AsyncIterator[None]:
        try:
            async with TaskOwner() as tasks:
                tasks.repeat("checking the cluster file", self._check, CHECK_INTERVAL_S)
                yield
        finally:
            await run_together(*(plugins.close() for _, plugins in self._former_plugins))

    async def reload(self) -> None:
        """Use the file as it is now; if that is not possible, `findings` has the reason."""
        async with self._lock:
            stored = self._stored
            cluster = self._stored.table.name
            try:
                if await asyncio.to_thread(stored.has_changed):
                    stored = await asyncio.to_thread(ClusterFile.read, stored.path, stored.plugins)
                    self.adapt_file(stored)
                until = ""
                if stored.table.name != cluster:  # journal, locks and recording belong to the name
                    until = "it is restarted, because the name of the cluster has changed"
                elif not await self._apply(stored) and stored is not self._stored:
                    until = "its running change or runbook has ended"
                elif stored.table.recording != self._recording_settings:
                    until = "it is restarted, but only for [recording]"
                self.findings = tuple(report_cluster_file_changed(cluster, stored.path, until)) if until else ()
            except Exception as error:  # noqa: BLE001 - a plugin may raise anything; the former version still works
                problem = hide_secrets(str(error)) if isinstance(error, ClusterFileError) else describe_error(error)
                self.findings = tuple(report_cluster_file_invalid(cluster, problem))

    async def propose_node(self, role: str, host: str, domain: str = "", ask: HostQuestion | None = None) -> str:
        """Watch an unlisted host as a spare node, and return its name; an unknown name is returned as it is.

        The file is only changed by a confirmed plan. Without `ask`, the host gets no sudo password.
        Raises ClusterFileError.
        """
        await self.reload()
        async with self._lock:
            file = self._session.file
            machine = host if can_take_role(file.layout, host, role) else ""
            if machine:
                address = await require_address(file, self._session.plugins.shells, role, machine)
                host = f"{choose_node_name(machine, role, file.layout.names)}={address}"
            is_name = any(node.name == host for node in file.table.nodes)
            if name := host if is_name else find_configured_node(file, role, host):
                if domain and not any((node.name, node.domain) == (name, domain) for node in file.table.nodes):
                    raise ClusterFileError(f"{name} is already in the cluster file: set its `domain` there")
                return name
            if not (resolved := await resolve_host(file, self._session.plugins.shells, role, host)):
                return host
            is_outdated = await asyncio.to_thread(self._stored.has_changed)
            if is_outdated and self.findings:
                raise ClusterFileError(self.findings[0].message)
            node = draft_node_table(file, role, resolved, domain, machine=machine)
            await admit_new_host(self._stored, node, ask)
            self.new_nodes[node.name] = node
            try:
                if not await self._apply(self._stored):
                    raise ClusterFileError(BUSY_MESSAGE)
            except BaseException:
                self.discard_proposed_node(node.name)
                raise
            return node.name

    async def use_sudo_password(self, password: Secret) -> str:
        """Give the sudo password to the hosts, and return where it works. Raises OperatorError.

        New plugins are made, because the old ones remember refusals.
        """
        session = self._session
        async with self._lock:
            result = await offer_sudo_password(session.file, session.plugins.shells, password)
            if not session.is_busy:
                await self._switch(session.file)
        return result

    def find_refused_questions(self, snapshot: Snapshot) -> dict[str, str]:
        """Return the reason for each `{ ask = … }` whose answer the cluster refuses."""
        file = self._session.file
        return find_refused_questions(file, snapshot) if file.questions_by_key else {}

    async def use_typed_secret(self, question: str, secret: Secret) -> str:
        """Use a new answer to `{ ask = … }`, and reconnect. Raises OperatorError, also if the answer is refused."""
        typed = self._session.file.typed_secrets
        former = typed.copy()
        typed[question] = secret
        try:
            result = await self.reconnect()
        except OperatorError:
            typed.update(former)
            raise
        if refusal := self.find_refused_questions(self._session.poller.snapshot()).get(question):
            raise OperatorError(refusal)
        return result

    async def reconnect(self) -> str:
        """Read the stored secrets again, and return the result. Raises OperatorError."""
        async with self._lock:
            if self._session.is_busy or not await self._switch(self._session.file):
                raise OperatorError("A change or runbook is running in this console: stop it, or wait for its end")
        await self._session.poller.refresh()  # the refusals that the former plugins have read are still stored
        return "This console now uses the current passwords."

    def get_saved_file(self) -> ClusterFile:
        """The version in use, without proposed hosts until a run has written them to the file."""
        is_unsaved = self.applied_nodes and not self._stored.has_changed()
        return self._stored if is_unsaved else self._session.file

    def discard_proposed_node(self, name: str) -> None:
        """Stop watching a proposed host, from the next check of the file on."""
        self.new_nodes.pop(name, None)

    async def _check(self) -> None:
        await self.reload()
        while self._former_plugins and self._former_plugins[0][0] <= asyncio.get_running_loop().time():
            await self._former_plugins[0][1].close()
            del self._former_plugins[0]

    async def _apply(self, stored: ClusterFile) -> bool:
        """Use this version with the new nodes; False if that has to wait. Raises ClusterFileError."""
        if stored is self._stored and self.new_nodes == self.applied_nodes:
            return True
        if errors := sorted({*find_address_errors(stored.table)} - {*find_address_errors(self._stored.table)}):
            raise ClusterFileError(f"{stored.path}: {errors[0]}")
        admit_listed_hosts(stored)
        listed = {node.name for node in stored.table.nodes}
        nodes = {name: node for name, node in self.new_nodes.items() if name not in listed}
        file = stored
        for node in nodes.values():
            file = ClusterFile.decode(append_node(file.text, node.toml_text_as_spare), file.path, file.plugins)
        if file.table != self._session.file.table and (self._session.is_busy or not await self._switch(file)):
            return False
        for name in listed & self.new_nodes.keys():
            self.discard_proposed_node(name)
        self._stored = stored
        self.applied_nodes = nodes
        return True

    async def _switch(self, file: ClusterFile) -> bool:
        """Replace the plugins of the session with those of this file; False if the session has become busy.

        The new plugins connect and read first, so that no part of the cluster is unknown in between.
        """
        session = self._session
        store = ObservationStore(file.layout)
        unused = await asyncio.to_thread(PluginInstances.from_file, file)
        plugins = unused
        try:
            if session.poller.has_been_refreshed:  # otherwise the first read of the session is still to come
                async with Poller(plugins, store, file.table.watch) as first_read:
                    await first_read.refresh()
            async with session.poller.pause():
                if session.is_busy:
                    return False
                unused = session.plugins
                session.poller.switch_plugins(plugins, store, file.table.watch)
            await session.use_cluster_file(file, plugins)
            return True
        finally:
            self._former_plugins.append((asyncio.get_running_loop().time() + OLD_PLUGIN_CLOSE_DELAY_S, unused))
