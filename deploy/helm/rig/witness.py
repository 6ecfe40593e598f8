"""Runs deploy/helm/witness in a pod, and judges what it saw."""

import itertools
import json
import time

from .container import WITNESS_IMAGE
from .network import HOST
from .release import LONGEST_LEASE_SECONDS, Release
from .support import Json, require, wait_for


class Witness:
    def __init__(self, release: Release, name: str, addresses: str, copy: str = "", **settings: object) -> None:
        """Mounts the clients' secret, or reads a copy of that Secret into a variable. Settings go into the pod."""
        self._name = name
        variables: list[Json] = [{"name": "TICKETING_ADDRS", "value": addresses}]
        if copy:
            variables.append({"name": "TICKETING_TOKEN", "valueFrom": {"secretKeyRef": {"name": copy, "key": "token"}}})
        else:
            variables.append({"name": "TICKETING_TOKEN_FILE", "value": "/secret/token"})
        container: Json = {"name": "witness", "image": WITNESS_IMAGE, "args": [name], "env": variables}
        container["securityContext"] = {
            "runAsNonRoot": True,
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        }
        volumes: list[Json] = [{"name": "secret", "secret": {"secretName": "ticketing"}}]
        if release.tls:
            variables.append({"name": "TICKETING_TLS_CA", "value": "/trusted/bundle.pem"})
            volumes.append({"name": "trusted", "configMap": {"name": "trusted"}})
        container["volumeMounts"] = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes]
        spec = {"containers": [container], "volumes": volumes, "restartPolicy": "Never"} | settings
        release.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
        release.kubectl("wait", "--for=condition=Ready", f"pod/{name}", "--timeout=2m")
        self._log = release.pod(name).log
        wait_for(f"{name} to lead", lambda: self.events("leads"))

    def events(self, *kinds: str) -> list[Json]:
        whole_lines = self._log.read_text().split("\n")[:-1]
        events = [json.loads(line) for line in whole_lines if line.startswith("{")]
        return [event | {"at": event["unix_ms"] / 1000} for event in events if event["msg"] in kinds]

    def await_grant(self) -> None:
        """Waits for one more grant, and checks all fencing tokens so far."""
        now = time.time()
        wait_for(f"a grant to {self._name}", lambda: [e for e in self.events("granted") if e["at"] > now])
        for kind in ("granted", "leads"):
            for earlier, later in itertools.pairwise(self.events(kind)):
                require(earlier["token"] < later["token"], f"a fencing token did not grow: {earlier}, then {later}")

    def await_new_domain(self, old: str) -> Json:
        """Returns the first grant of the domain that follows the old one. Checks the tokens, and a new lead."""

        def later_grants() -> list[Json]:
            newest_first = reversed(self.events("granted"))
            return list(itertools.takewhile(lambda grant: grant["domain"] != old, newest_first))

        first = wait_for(f"a grant to {self._name} in a new domain", later_grants)[-1]
        wait_for(f"{self._name} to lead again", lambda: self.events("leads", "lead ended")[-1]["msg"] == "leads")
        self.await_grant()
        return first

    def require_undisturbed(self) -> None:
        """Checks that no acquire or release has ever failed, and that the first lead is still held."""
        self.await_grant()
        failures = self.events("acquire failed", "release failed", "lead ended")
        require(not failures, f"{self._name} had {len(failures)} failures, beginning with {failures[:3]}")


def start_witnesses(release: Release) -> list[Witness]:
    """Starts one client that knows only the clients' Service, and one that knows the Service of each pod."""
    domain = f".{release.namespace}.svc"
    witnesses = [
        Witness(release, "one-address", "ticketing" + domain),
        Witness(release, "all-addresses", ",".join(name + domain for name in release.server_names())),
    ]
    require_undisturbed(witnesses)
    release.say("installed, and locks are granted")
    return witnesses


def start_witness_without_search(release: Release) -> Witness:
    """Starts a client that knows only a follower, and has no DNS search list. musl ignores that list from ndots on."""
    follower = next(seat for seat in (1, 2) if seat != release.status()["leader"]["seat"])
    address = f"ticketing-{follower}.{release.namespace}.svc.cluster.local"
    witness = Witness(release, "no-search", address, dnsPolicy="None", dnsConfig={"nameservers": [HOST]})
    witness.require_undisturbed()
    release.say("a client without a search list reaches the cluster leader")
    return witness


def install(release: Release) -> list[Witness]:
    release.helm("install", "--wait")
    return start_witnesses(release)


def require_undisturbed(witnesses: list[Witness]) -> None:
    for witness in witnesses:
        witness.require_undisturbed()


def hold_lease(release: Release, seconds: int = LONGEST_LEASE_SECONDS) -> tuple[int, float]:
    """Takes a lock and never releases it. Returns its fencing token, and the latest time at which its lease ends."""
    grant = json.loads(release.ticketing("acquire", "--json", f"--lease={seconds}s", "held"))
    return int(grant["token"]), time.time() + seconds


def await_successor(witnesses: list[Witness], domain: str, token: int, lease_end: float) -> list[Json]:
    """Returns each witness's first grant in a new domain, which must come after the old lease and its token."""
    grants = [witness.await_new_domain(domain) for witness in witnesses]
    for grant in grants:
        require(grant["token"] > token, f"{grant} has no larger fencing token than {token}")
        require(grant["at"] >= lease_end, f"{grant} came {lease_end - grant['at']:.1f} s before an old lease ended")
    return grants
