"""The true state of a site, and what its clients get. It has no randomness, so a copy shows what would have been."""

import pickle
from collections.abc import Set

from tests.simulation.world.balancers import Balancer, Counters, Line, VirtualAddress, choose_entry
from tests.simulation.world.clients import Tally, asks_for_missing_page
from tests.simulation.world.external_balancer import EXTERNAL_NAME, ExternalBalancer
from tests.simulation.world.machines import OLD_VERSION, TICK_S, Machine, Node, Process
from tests.simulation.world.replica_set import ELECTION_TIMEOUT_S, ReplicaSet
from tests.simulation.world.site import SPARE_BY_ROLE, Role, Site

UNIT_BY_ROLE = {"app": "php-fpm", "member": "mongod", "balancer": "haproxy"}
DRIVER_WAIT_S = 2.0
"""For this long, requests wait for a Primary instead of failing."""
FAILURE_BY_ANSWER = {"refusal": 502, "silence": 504}
WORKING_STATUSES = (200, 404)
NEW_PROCESS_S = 2.0
Service = dict[str, float]
"""The share of successes, for each backend and for `writes`."""


class World:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.backends = tuple(site.servers_by_backend)
        self.now_s = 0.0
        self.machines: dict[str, Machine] = {}
        self.processes: dict[tuple[str, str], Process] = {}
        self.nodes: dict[str, Node] = {}
        self.tally = Tally()
        self.is_cache_down = False
        """All servers then fail their requests, but pass their health checks."""
        self.held_servers: set[str] = set()
        """An operator has taken them out of service, and the replica set has stored that."""
        self.withdrawn_servers: set[str] = set()
        """An operator has taken them out of service, perhaps not on every load balancer."""
        self.unlisted_nodes: set[str] = set()
        """An operator has removed them from the cluster file."""
        self.database_version = OLD_VERSION
        self.has_planned_downtime = False
        """From the operator's consent until the end of the runbook."""
        self.must_keep_clients_out = False
        """From the moment at which all servers are out, until the migration, their planned return, or a client."""
        self._has_let_clients_in = False
        """The downtime then ends one tick later, so that the judge sees these clients."""
        for name, role in (site.role_by_node | {SPARE_BY_ROLE[role]: role for role in site.roles}).items():
            self._add_node(name, role)
        self.replica_set = ReplicaSet.build(site, self.list_nodes("member"))
        self.balancers = {node.name: self._build_balancer(node) for node in self.list_nodes("balancer")}
        if not site.is_managed:
            self.balancers[EXTERNAL_NAME] = ExternalBalancer.build(site)
        balancers = list(self.balancers.values())
        self.address = VirtualAddress(balancers, site.preempts, balancers[0])
        self.tick()

    def copy(self) -> World:
        return pickle.loads(pickle.dumps(self))

    def list_nodes(self, role: Role) -> list[Node]:
        return [node for node in self.nodes.values() if node.role == role]

    def find_machine(self, name: str) -> Machine | None:
        """By its name, its address, or one of its nodes."""
        nodes = self.nodes.values()
        return next((n.machine for n in nodes if name in (n.name, n.address, n.machine.name, n.machine.ip)), None)

    def list_nodes_of_service(self, name: str) -> list[Node]:
        """The node, and those that share its process; none for a name that is no node."""
        own = self.nodes.get(name)
        return [node for node in self.nodes.values() if own and node.process is own.process]

    def tick(self) -> None:
        self.now_s += TICK_S
        self.must_keep_clients_out = self.must_keep_clients_out and not self._has_let_clients_in
        for process in self.processes.values():
            process.tick()
        for node in self.nodes.values():
            node.failing_s = node.failing_s + TICK_S if node.fails_requests and self.has_clients(node) else 0.0
            node.absence_count += node.role == "app" and not self.has_clients(node)
        self.replica_set.tick()
        for balancer in self.balancers.values():
            balancer.follow_process(self.nodes)
            balancer.tick(self.is_healthy)
        self.address.tick()
        self._has_let_clients_in = self.must_keep_clients_out and bool(self.list_used_servers())

    def advance(self, duration_s: float) -> None:
        for _ in range(round(duration_s / TICK_S)):
            self.tick()

    @property
    def settling_s(self) -> float:
        """After this time, nothing happens by itself any more: all starts and freezes, and two elections."""
        starts_s = (process.start_left_s for process in self.processes.values())
        freezes_s = (member.freeze_left_s for member in self.replica_set.members.values())
        return max(*starts_s, *freezes_s) + 2.5 * ELECTION_TIMEOUT_S

    def stop(self, process: Process) -> None:
        """In order: a Primary hands over first."""
        if (primary := self.replica_set.primary) and primary.node.process is process:
            self.replica_set.step_down()
        process.stop()

    def switch_off(self, machine: Machine) -> None:
        machine.is_on = False
        for process in self._list_processes(machine):
            process.stop()

    def switch_on(self, machine: Machine) -> None:
        if not machine.is_on:
            machine.is_on = True
            machine.boot_count += 1
            for process in self._list_processes(machine):
                process.start()

    @property
    def external(self) -> ExternalBalancer:
        """Only a site that is not managed has it."""
        return self.balancers[EXTERNAL_NAME]

    @property
    def front(self) -> Balancer | None:
        """The load balancer that clients reach. Without a virtual address, DNS names each configured one."""
        if not self.site.is_managed:
            return self.external
        if self.site.balancer_count > 1:
            return self.address.holder
        return next((each for each in self.balancers.values() if each.lines and each.node.is_up), self.balancers["lb1"])

    @property
    def has_database(self) -> bool:
        return self.replica_set.time_without_primary_s <= DRIVER_WAIT_S

    @property
    def can_share_state(self) -> bool:
        """Whether a console can store and read the lease and the holds."""
        return self.replica_set.takes_writes and self.replica_set.primary.node.machine.answers_console

    def is_healthy(self, server: Node) -> bool:
        return server.is_up and (self.has_database or not self.site.checks_database)

    def can_serve(self, server: Node) -> bool:
        return server.is_up and self.has_database and not (server.fails_requests or self.is_cache_down)

    def accepts_clients(self, balancer: Balancer | None) -> bool:
        return bool(balancer) and balancer.node.is_up and not balancer.node.process.has_loaded_harmful_file

    def measure_service(self, overlooked: Set[str] = frozenset()) -> Service:
        """What new connections would get now, also on a site without traffic.

        The `overlooked` nodes count as if they had neither failing requests nor a harmful file.
        """
        service = dict.fromkeys(self.backends, 0.0) | {"writes": float(self.replica_set.takes_writes)}
        front = self.front
        is_open = self.accepts_clients(front) or (front and front.node.is_up and front.node.name in overlooked)
        for backend in self.backends if is_open and self.has_database and not self.is_cache_down else ():
            if entries := [entry for entry in front.list_usable(backend) if self._keeps_request(entry.node)]:
                answering = (entry for entry in entries if entry.node.is_up)
                serving = (each for each in answering if not each.node.fails_requests or each.node.name in overlooked)
                service[backend] = sum(entry.weight for entry in serving) / sum(entry.weight for entry in entries)
        return service

    def list_used_servers(self) -> list[Node]:
        return [server for server in self.list_nodes("app") if self.has_clients(server)]

    def list_exposed_servers(self) -> list[str]:
        """Those that have clients, but must have none: in a downtime, or with a version that the database has not."""
        unfit = (s for s in self.list_nodes("app") if self.must_keep_clients_out or s.version != self.database_version)
        return [server.name for server in unfit if self.has_clients(server)]

    def has_clients(self, node: Node) -> bool:
        """Whether new clients reach it."""
        if node.role == "member":
            return self.replica_set.primary is self.replica_set.members[node.name]
        if not (self.accepts_clients(self.front) and node.is_up):
            return False
        entries = (entry for backend in self.backends for entry in self.front.list_usable(backend))
        return self.front.node is node or any(entry.node is node for entry in entries)

    def send_traffic(self) -> None:
        """The requests of one tick. They change nothing but counters."""
        rate = self.site.requests_per_s
        self.tally.uncounted_tick_count += not self._are_counters_complete()
        for backend in self.backends if self.accepts_clients(self.front) else ():
            for _ in range(int(self.now_s * rate) - int((self.now_s - TICK_S) * rate)):
                is_missing = self.site.has_ordinary_refusals and asks_for_missing_page(self.now_s, self.tally.answered)
                self.send_request(self.front, backend, usual_status=404 if is_missing else 200)

    def send_request(
        self,
        balancer: Balancer,
        backend: str,
        *,
        usual_status: int = 200,
        is_test: bool = False,
        is_logged: bool = True,
    ) -> int:
        """Return the HTTP status. A server that works answers with `usual_status`."""
        total = balancer.counters_by_backend.setdefault(backend, Counters())
        entries = balancer.list_usable(backend)
        status = 503
        counted = [total]
        while entries:
            entry = choose_entry(entries)
            if self._keeps_request(entry.node):
                entry.idle_s = 0.0
                counted.append(entry.counters)
                entry.node.log.request_count += is_logged and entry.node.is_up
                status = usual_status if self.can_serve(entry.node) else self._get_failure_status(entry.node)
                entry.node.failure_count = 0 if status in WORKING_STATUSES else entry.node.failure_count + 1
                break
            entry.counters.retries += 1
            total.retries += 1
            entries.remove(entry)
        for counters in counted:
            counters.add_answer(status)
        self.tally.add_answer(has_failed=status not in WORKING_STATUSES, is_test=is_test)
        return status

    def _get_failure_status(self, server: Node) -> int:
        if not server.is_up:
            return FAILURE_BY_ANSWER[server.process.answer]
        return server.failure_status if server.fails_requests else 500

    def _are_counters_complete(self) -> bool:
        """Whether the console can read the load balancer that has the clients, and that has kept its counters."""
        if not self.site.is_managed or self.front is None:
            return False
        return self.front.node.answer_to_console == "answer" and self.front.node.process.uptime_s > NEW_PROCESS_S

    def _keeps_request(self, server: Node) -> bool:
        """Whether a request for this server is tried on no other one.

        Only a managed load balancer repeats a failed connection. The kernel accepts one for a process that hangs.
        """
        return server.is_up or server.process.is_hanging or not self.site.is_managed

    def _list_processes(self, machine: Machine) -> list[Process]:
        return [process for process in self.processes.values() if process.machine is machine]

    def _add_node(self, name: str, role: Role) -> None:
        site = self.site
        host = site.get_machine_name(name)
        machine = self.machines.setdefault(host, Machine(host, f"192.0.2.{len(self.machines) + 1}"))
        is_spare = name not in site.role_by_node
        unit = "nginx" if site.shares_service and role != "member" and not is_spare else UNIT_BY_ROLE[role]
        process = self.processes.setdefault((host, unit), Process(unit, machine))
        address = f"{host}.test" if site.names_members and role == "member" else machine.ip
        self.nodes[name] = Node(name, role, address, process)

    def _build_balancer(self, node: Node) -> Balancer:
        is_used = node.name in self.site.role_by_node
        pools = self.site.servers_by_backend if is_used else {}
        lines = {(backend, server): Line() for backend, servers in pools.items() for server in servers}
        priority = 160 - 10 * int(node.name[-1])
        return Balancer(node, lines, priority, runs_failover=is_used, backup_servers=self.site.backup_servers)
