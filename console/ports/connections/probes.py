"""The addresses that clients use, in the connection test."""

from functools import partial

from console.cluster.base.times import format_date
from console.cluster.snapshot import ProbeFailure
from console.ports.connections.row import Failed, Trial, Tries
from console.ports.instances import PluginInstances
from console.ports.prober import Prober

FIXES = {
    ProbeFailure.ERROR: "The address answers with an error: run `watchkeeper check` for the cause",
    ProbeFailure.EXPIRED: "Renew the certificate of this address",
}
UNREACHED_FIX = (
    "Check `url` of the probe, and for https `host` and `ca_file`. Remove the probe if this machine may not connect"
)


def try_probes(trial: Trial, reach: PluginInstances) -> list[Tries]:
    """One test for each probe."""
    return [trial.one_by_one(prober.unmeasured.name, {"probe": partial(_request, prober)}) for prober in reach.probers]


async def _request(prober: Prober) -> str:
    reply = await prober.port.look()
    if reply.failure:
        raise Failed(reply.reason, FIXES.get(reply.failure, UNREACHED_FIX))
    latency = "" if reply.latency_ms is None else f" in {reply.latency_ms:.0f} ms"
    expiry = reply.certificate_expires_at
    return f"answered{latency}" + (f"; certificate valid until {format_date(expiry)}" if expiry else "")
