"""Processes, machines and zones that fail."""

import signal
import time

from .release import LONGEST_LEASE_SECONDS, Release
from .support import require
from .witness import Witness, await_successor, hold_lease, install, require_undisturbed, start_witnesses

STALL_SECONDS = 130
ZONE = "topology.kubernetes.io/zone"


def kill_three_times(release: Release) -> None:
    """The kubelet's back-off grows with each round. The nodes must refound without adding to it."""
    release.prepare()
    witnesses = install(release)
    for round_number in (1, 2, 3):
        domain = release.status()["domain"]
        token, lease_end = hold_lease(release)
        release.kill_all()
        grants = await_successor(witnesses, domain, token, lease_end)
        restarts = [pod.restarts for pod in release.servers()]
        require(restarts == [round_number] * 3, f"the kubelet has restarted the servers {restarts} times")
        seconds = max(grant["at"] for grant in grants) - max(pod.container.started_at for pod in release.servers())
        require(seconds <= LONGEST_LEASE_SECONDS + 30, f"locks were granted only {seconds:.0f} s after the last start")
        release.say(f"all killed, round {round_number}: locks are granted {seconds:.0f} s after the last start")
        release.await_whole()


def lose_machine(release: Release) -> None:
    """The machine of the cluster leader loses power, and is then declared out of service, as the manual says."""
    release.prepare()
    release.reserve_machines(4)
    notes = release.helm("install", "--wait")
    advised = next(line for line in notes.splitlines() if "TICKETING_ADDRS" in line).split()[-1]
    witnesses = [Witness(release, "advised", advised), *start_witnesses(release)]
    time.sleep(3)  # A client with one address learns the other nodes after 2 s.
    release.kubectl("delete", "jobs", "--all", "--cascade=foreground")
    old_pod = release.pod(f"ticketing-{release.status()['leader']['seat']}")
    release.kubelet.switch_off(old_pod.machine)
    time.sleep(20)  # longer than a lease of the witnesses
    require_undisturbed(witnesses)
    release.kubectl("taint", "node", old_pod.machine, "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
    release.await_whole(replaced=[old_pod])
    require_undisturbed(witnesses)


def lose_zone(release: Release) -> None:
    """All pods are killed, and the zone of the cluster leader stays off."""
    release.prepare()
    release.reserve_machines(6)
    strict = {"topologyKey": ZONE, "maxSkew": "1", "whenUnsatisfiable": "DoNotSchedule"}
    for field, value in strict.items():
        release.set(f"topologySpreadConstraints[0].{field}", value)
    witnesses = install(release)
    release.kubectl("delete", "jobs", "--all", "--cascade=foreground")
    status = release.status()
    machine = release.pod(f"ticketing-{status['leader']['seat']}").machine
    zone = release.api.call("GET", f"/api/v1/nodes/{machine}")["metadata"]["labels"][ZONE]
    selector = f"--selector=pool={release.namespace},{ZONE}={zone}"
    machines = release.kubectl("get", "nodes", selector, "--output=jsonpath={.items[*].metadata.name}").split()
    token, lease_end = hold_lease(release)
    for machine in machines:
        release.kubelet.switch_off(machine)
    release.kill_all()
    killed_at = time.time()
    grants = await_successor(witnesses, status["domain"], token, lease_end)
    restarts = sorted(pod.restarts for pod in release.servers())
    require(restarts == [0, 1, 1], f"the kubelet has restarted the servers {restarts} times")
    release.say(f"locks are granted {max(grant['at'] for grant in grants) - killed_at:.0f} s after the kill")


def stall(release: Release) -> None:
    """Two of three nodes stand still for more than two minutes. No probe may end them, so the cluster goes on."""
    release.prepare()
    witnesses = install(release)
    domain = release.status()["domain"]
    stalled = release.servers()[1:]
    for pod in stalled:
        pod.container.send(signal.SIGSTOP)
    time.sleep(STALL_SECONDS)
    grants = witnesses[0].events("granted")
    require(time.time() - grants[-1]["at"] > STALL_SECONDS - 5, "the nodes have not stood still")
    for pod in stalled:
        pod.container.send(signal.SIGCONT)
    for witness in witnesses:
        witness.await_grant()
    release.await_whole()
    require(all(pod.restarts == 0 for pod in release.servers()), "a stalled node was restarted")
    require(release.status()["domain"] == domain, "the cluster was lost")
