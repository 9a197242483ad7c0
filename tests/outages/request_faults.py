"""Faults of application servers and load balancers. Probes are configured only where no counter shows the fault."""

from datetime import timedelta

from tests.outages.cluster import Cluster, Setup
from tests.outages.fault import Catalogue
from tests.outages.machine import wait_for
from tests.outages.pool import BALANCERS, PORT, SERVERS, VIRTUAL_ADDRESS, PoolSetup
from tests.outages.real_applications import Php
from tests.outages.replica_set import SetSetup

FAULTS = Catalogue()
HAPROXY = Setup(PoolSetup())
NGINX = Setup(PoolSetup(nginx=True), probes=True)
TLS = Setup(PoolSetup(tls=True), probes=True)
SMALL_FRONTENDS = Setup(PoolSetup(frontend="maxconn 40"))
SMALL_SERVERS = Setup(PoolSetup(backend="timeout queue 1s\n    default-server maxconn 1"))
RETRIES = Setup(PoolSetup(backend="retries 3\n    option redispatch 1\n    retry-on all-retryable-errors"))
FEW_VISITORS = Setup(PoolSetup(probes_health=True), probes=True, visitors_per_s=4)
RATE_LIMIT = """stick-table type ip size 1k expire 10s store http_req_rate(10s)
    http-request track-sc0 src
    http-request deny deny_status 429 if { sc_http_req_rate(0) gt 10 }"""


@FAULTS.add(HAPROXY, "server-failing", "app2", after_rest=True)
def break_one_server_after_rest(cluster: Cluster) -> None:
    cluster.pool.set_mode("500", "app2")


@FAULTS.add(HAPROXY, "server-failing", "app2", "app3")
def break_two_servers(cluster: Cluster) -> None:
    cluster.pool.set_mode("500", "app2", "app3")


@FAULTS.add(HAPROXY, "requests-failing")
def break_all_servers(cluster: Cluster) -> None:
    cluster.pool.set_mode("503", *SERVERS)


@FAULTS.add(HAPROXY, "server-failing", "app3")
def fail_half_of_requests(cluster: Cluster) -> None:
    cluster.pool.set_mode("intermittent", "app3")


@FAULTS.add(HAPROXY, "server-failing", "app1")
def reset_connections(cluster: Cluster) -> None:
    cluster.pool.set_mode("reset", "app1")


@FAULTS.add(HAPROXY, "server-failing", "app2")
def send_invalid_responses(cluster: Cluster) -> None:
    cluster.pool.set_mode("invalid", "app2")


@FAULTS.add(HAPROXY, "server-failing", "app3")
def truncate_responses(cluster: Cluster) -> None:
    cluster.pool.set_mode("truncate", "app3")


@FAULTS.add(Setup(PoolSetup(backend="timeout server 2s")), "server-failing", "app2")
def exceed_server_timeout(cluster: Cluster) -> None:
    cluster.pool.set_mode("hang", "app2")


@FAULTS.add(HAPROXY, "server-failing", "app2")
def slow_down_one_server(cluster: Cluster) -> None:
    """It answers, but only after the clients have given up."""
    cluster.pool.set_mode("delay 8", "app2")


@FAULTS.add(HAPROXY, "server-failing", "app2")
def lose_document_root(cluster: Cluster) -> None:
    cluster.pool.set_mode("404", "app2")


@FAULTS.add(FEW_VISITORS, "server-failing", "app2", unattended_s=90)
def refuse_few_visitors(cluster: Cluster) -> None:
    """As after the deployment of a wrong key. Among its few answers, app2 now and then serves a probe."""
    cluster.pool.set_mode("403", "app2")


@FAULTS.add(Setup(PoolSetup(), probes=True), "requests-failing or address-failing")
def limit_rate_of_shared_address(cluster: Cluster) -> None:
    """All clients have one address, as behind a proxy."""
    cluster.pool.edit_and_reload("default_backend", f"{RATE_LIMIT}\n    default_backend")


@FAULTS.add(Setup(PoolSetup(), probes=True), "requests-failing or address-failing")
def redirect_in_a_loop(cluster: Cluster) -> None:
    cluster.pool.set_mode("302", *SERVERS)


@FAULTS.add(Setup(PoolSetup(application=Php(is_pinned=True)), SetSetup()), "servers-failing-since-election")
def move_primary_of_pinned_application(cluster: Cluster) -> None:
    assert wait_for(lambda: cluster.members.elect("db2")), "db2 did not become Primary"


@FAULTS.add(Setup(PoolSetup(dns=True)), "server-not-resolved")
def kill_name_server(cluster: Cluster) -> None:
    cluster.machine.kill("dns")


@FAULTS.add(Setup(PoolSetup(), probes=True), "requests-failing")
def hang_all_requests(cluster: Cluster) -> None:
    """Clients give up long before `timeout server`, so HAProxy counts no error."""
    cluster.pool.set_mode("hang", *SERVERS)


@FAULTS.add(HAPROXY, "server-down", "app1")
def kill_server(cluster: Cluster) -> None:
    cluster.machine.kill("app1")


@FAULTS.add(HAPROXY, "server-down", "app3")
def suspend_server(cluster: Cluster) -> None:
    cluster.machine.suspend("app3")


@FAULTS.add(HAPROXY, "no-serving-server")
def fail_all_health_checks(cluster: Cluster) -> None:
    cluster.pool.set_mode("unhealthy", *SERVERS)


@FAULTS.add(HAPROXY, "no-serving-server")
def set_all_weights_to_zero(cluster: Cluster) -> None:
    for name in SERVERS:
        cluster.pool.send_command(f"set weight app/{name} 0", *BALANCERS)


@FAULTS.add(SMALL_SERVERS, "pool-saturated")
def fill_queue(cluster: Cluster) -> None:
    cluster.pool.set_mode("delay 1", *SERVERS)


@FAULTS.add(HAPROXY, "requests-failing")
def deny_requests_by_rule(cluster: Cluster) -> None:
    cluster.pool.edit_and_reload("default_backend", "http-request deny deny_status 503\n    default_backend")


@FAULTS.add(HAPROXY, "requests-failing")
def remove_default_backend(cluster: Cluster) -> None:
    cluster.pool.edit_and_reload("default_backend app", "use_backend app if { path_beg /api }")


@FAULTS.add(HAPROXY, "frontend-closed", "lb2")
def disable_one_frontend(cluster: Cluster) -> None:
    cluster.pool.send_command("disable frontend web", "lb2")


@FAULTS.add(HAPROXY, "frontend-closed", *BALANCERS)
def disable_all_frontends(cluster: Cluster) -> None:
    cluster.pool.send_command("disable frontend web", *BALANCERS)


@FAULTS.add(SMALL_FRONTENDS, "frontend-full", *BALANCERS)
def reach_frontend_maxconn(cluster: Cluster) -> None:
    cluster.pool.hold_connections(40)


@FAULTS.add(Setup(PoolSetup(global_maxconn=40, frontend="maxconn 200")), "frontend-full", *BALANCERS)
def reach_global_maxconn(cluster: Cluster) -> None:
    cluster.pool.hold_connections(40)


@FAULTS.add(HAPROXY, "balancer-down", "lb1")
def kill_one_balancer(cluster: Cluster) -> None:
    cluster.machine.kill("lb1")


@FAULTS.add(HAPROXY, "balancer-down", *BALANCERS)
def kill_all_balancers(cluster: Cluster) -> None:
    cluster.machine.kill(*BALANCERS)


@FAULTS.add(Setup(PoolSetup(ssh=True)), "balancer-down", *BALANCERS)
def stop_all_balancers_behind_ssh(cluster: Cluster) -> None:
    for name in BALANCERS:
        cluster.machine.services[name]("stop")


@FAULTS.add(Setup(PoolSetup(), probes=True), "address-failing", "lb2")
def suspend_balancer(cluster: Cluster) -> None:
    cluster.machine.suspend("lb2")


@FAULTS.add(Setup(PoolSetup(virtual_address=True), probes=True, isolated=True), "address-failing", "public")
def remove_virtual_address(cluster: Cluster) -> None:
    """keepalived does this when it stops."""
    cluster.machine.change_network("ip", f"address delete {VIRTUAL_ADDRESS}/24 dev lan")


@FAULTS.add(Setup(PoolSetup(), probes=True, isolated=True), "address-failing", "lb1")
def drop_packets_to_frontend(cluster: Cluster) -> None:
    cluster.machine.add_firewall_rule(f"ip daddr {cluster.pool.addresses['lb1']} tcp dport {PORT} drop", "input")


@FAULTS.add(TLS, "frontend-certificate-expired", *BALANCERS)
def expire_frontend_certificate(cluster: Cluster) -> None:
    cluster.pool.issue_certificate(timedelta(seconds=3))
    cluster.pool.reload()


@FAULTS.add(NGINX, "address-failing", *BALANCERS)
def break_two_servers_behind_nginx(cluster: Cluster) -> None:
    """nginx has no counters that could name the servers."""
    cluster.pool.set_mode("500", "app2", "app3")


@FAULTS.add(NGINX, "address-failing", *BALANCERS)
def break_one_server_behind_nginx(cluster: Cluster) -> None:
    cluster.pool.set_mode("500", "app1")


@FAULTS.add(Setup(PoolSetup(nginx=True)), "no-serving-server")
def kill_all_servers_behind_nginx(cluster: Cluster) -> None:
    cluster.machine.kill(*SERVERS)


@FAULTS.add(Setup(PoolSetup(nginx=True)), "balancer-down", *BALANCERS)
def kill_nginx(cluster: Cluster) -> None:
    cluster.machine.kill(*BALANCERS)


@FAULTS.add(RETRIES, "server-failing", "app2", "app3", harmful=False)
def hide_two_servers_by_retries(cluster: Cluster) -> None:
    cluster.pool.set_mode("503", "app2", "app3")


@FAULTS.add(SMALL_FRONTENDS, "frontend-nearly-full", *BALANCERS, harmful=False)
def approach_frontend_maxconn(cluster: Cluster) -> None:
    cluster.pool.hold_connections(37)


@FAULTS.add(TLS, "frontend-certificate-expiring", *BALANCERS, harmful=False)
def shorten_frontend_certificate(cluster: Cluster) -> None:
    cluster.pool.issue_certificate(timedelta(days=1))
    cluster.pool.reload()
