"""A new cluster of real processes for each case, with its cluster file and its clients."""

import getpass
import itertools
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial

from tests.live.sites.site import SHELL, Node
from tests.outages import clients, pool, replica_set
from tests.outages.clients import Attempt
from tests.outages.machine import Machine, find_program
from tests.outages.pool import BALANCERS, SERVERS, Pool, PoolSetup
from tests.outages.replica_set import MEMBERS, ReplicaSet, SetSetup
from tests.plugins.support.ssh_daemon import sshd
from tests.plugins.support.ssh_server import Network

REQUESTS_PER_S = 20.0
APPLICATION_REQUESTS_PER_S = 10.0
WRITES_PER_S = 2.0


@dataclass(frozen=True)
class Setup:
    """What a case needs; a tier that is None is not started."""

    pool: PoolSetup | None = None
    members: SetSetup | None = None
    probes: bool = False
    services: bool = False
    """The console can start and stop the nodes."""
    isolated: bool = False
    """The cluster has its own network namespace, so that a fault can change the network; needs root."""
    new_connections: bool = False
    """Each write uses a new connection."""
    write_size: int = 0
    """The bytes in each written document."""
    visitors_per_s: float = 0.0
    """Requests come at random times, at this mean rate, and only to the first address; 0: at the usual fixed rate."""


class Cluster:
    def __init__(self, machine: Machine, setup: Setup) -> None:
        self.machine, self.setup = machine, setup
        self.pool = Pool(machine, setup.pool or PoolSetup())
        self.members = ReplicaSet(machine, setup.members or SetSetup())
        self.file = machine.folder / "cluster.toml"
        self.leak = ExitStack()
        """Closing it ends the client that a fault has started to use up connections."""

    def start(self) -> None:
        if self.setup.isolated:
            self.machine.isolate()
        tables = ['name = "shop"\nenvironment = "test"', self._start_shell()]
        if self.setup.members:
            self.members.start()
            probe = "\nwrite_probe = true" if self.setup.probes else ""
            tables.append(
                f'[replica_set]\nplugin = "mongodb"\nuri = "{self.members.uri}"{probe}{self.members.login_lines}'
            )
            tables += self._describe_nodes(MEMBERS, "member", replica_set.PORT)
        if self.setup.pool:
            self.pool.start(self.members.client_uri)
            tables += self.pool.tables + (self.pool.probe_tables if self.setup.probes else [])
            tables += self._describe_nodes(SERVERS, "app", pool.PORT)
            tables += self._describe_nodes(BALANCERS, "balancer", None)
        self.file.write_text("\n\n".join(tables))

    def start_clients(self) -> list[Attempt]:
        """Use the first tier that the setup has, until the cluster ends."""
        if self.pool.setup.application:
            return self.use_application()
        if self.setup.visitors_per_s:
            send = partial(clients.request, self.pool.urls[0])
            return self.repeat(send, self.setup.visitors_per_s, at_random_times=True)
        return self.send_requests() if self.setup.pool else self.send_writes()

    def repeat(self, send: Callable[[], str], per_second: float, *, at_random_times: bool = False) -> list[Attempt]:
        """Make attempts until the cluster ends."""
        return self.machine.cleanup.enter_context(clients.repeat(send, per_second, at_random_times=at_random_times))

    def send_requests(self, paths: Sequence[str] = ("",), timeout_s: float = clients.TIMEOUT_S) -> list[Attempt]:
        """Request these paths in turn at each address of the clients, until the cluster ends."""
        urls = itertools.cycle([url + path for path in paths for url in self.pool.urls])
        send = partial(clients.request, ca_file=self.machine.authority.ca_file, timeout_s=timeout_s)
        return self.repeat(lambda: send(next(urls)), REQUESTS_PER_S)

    def use_application(self, *, at_random_times: bool = False) -> list[Attempt]:
        """Write and read in turn through the real application, until the cluster ends."""
        application = self.pool.setup.application
        assert application, "the setup has no real application"
        requests = itertools.cycle(itertools.product(self.pool.urls, ("POST", "GET")))
        return self.repeat(
            lambda: application.request(*next(requests)), APPLICATION_REQUESTS_PER_S, at_random_times=at_random_times
        )

    def send_writes(self, per_second: float = WRITES_PER_S) -> list[Attempt]:
        """Write until the cluster ends."""
        if self.setup.new_connections:
            send = partial(clients.connect_and_write, self.members.client_uri)
        else:
            client = self.machine.cleanup.enter_context(clients.connect(self.members.client_uri))
            send = partial(clients.write, client, self.setup.write_size)
        return self.repeat(send, per_second)

    def _describe_nodes(self, names: Sequence[str], role: str, port: int | None) -> Iterator[str]:
        addresses = self.pool.addresses | self.members.addresses
        for rack, name in enumerate(names, 1):
            service = self.machine.services[name].table if self.setup.services else ""
            if service and role == "balancer":
                command = f"kill -{'HUP' if self.pool.setup.nginx else 'USR2'} $(cat {self.machine.folder}/{name}.pid)"
                service = f'{service.removesuffix(" }")}, reload = ["sh", "-c", "{command}"] }}'
            more = f'domain = "rack{rack}"\n{service}'
            yield Node(name=name, address=addresses[name], role=role, port=port, more=more).text

    def _start_shell(self) -> str:
        """Return the table `[shell]`, if the setup needs one."""
        folder = self.machine.folder
        if self.pool.setup.ssh:
            find_program("sshd")
            port = self.machine.cleanup.enter_context(sshd(network := Network(folder)))
            network.alias("*", port)
            return (
                f'[shell]\nplugin = "ssh"\nconfig = "{folder}/config"\nusername = "{getpass.getuser()}"\nagent = false'
            )
        if self.setup.services:
            plugins = folder / "watchkeeper" / "plugins"
            plugins.mkdir(parents=True)
            (plugins / "here.py").write_text(SHELL)
            return '[shell]\nplugin = "here"'
        return ""


@contextmanager
def start_cluster(setup: Setup) -> Iterator[Cluster]:
    """Raises UnavailableError."""
    with ExitStack() as cleanup:
        cluster = Cluster(Machine(cleanup), setup)
        cluster.start()
        yield cluster
