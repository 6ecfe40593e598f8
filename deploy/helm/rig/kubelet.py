"""The stand-in for the kubelets of all machines: the life of a pod, with its probes, back-off and grace period."""

import http.client
import signal
import ssl
import threading
import time
from pathlib import Path

from .api import Api, Refused
from .container import MISSING_TAG, Container
from .network import HOST, PodNetwork
from .support import Json, in_background

MACHINES = 6
PORT = 10250
TICK_SECONDS = 0.2

# A container that exits is restarted at once. The next restarts wait, each twice as long as the one before.
FIRST_BACK_OFF_SECONDS = 10
LONGEST_BACK_OFF_SECONDS = 300
BACK_OFF_RESET_SECONDS = 600
SHORTEST_GRACE_SECONDS = 2


class Kubelet:
    def __init__(self, api: Api) -> None:
        self._api = api
        self.pods: dict[tuple[str, str], Pod] = {}  # the latest pod of each namespace and name
        for number in range(1, MACHINES + 1):
            self.add_machine(f"machine-{number}", {"topology.kubernetes.io/zone": f"zone-{number % 3}"})

    def update(self) -> None:
        """Starts the pods that the scheduler has placed since the last call."""
        for description in self._api.every("pods"):
            metadata = description["metadata"]
            key = metadata["namespace"], metadata["name"]
            is_new = key not in self.pods or self.pods[key].uid != metadata["uid"]
            if is_new and description["spec"].get("nodeName"):
                self.pods[key] = Pod(self._api, description)
                in_background(self.pods[key].run)

    def add_machine(self, name: str, labels: dict[str, str], taints: list[Json] | None = None) -> None:
        resources = {"cpu": "16", "memory": "64Gi", "pods": "110"}
        metadata = {"name": name, "labels": labels | {"kubernetes.io/hostname": name}}
        status = {
            "capacity": resources,
            "allocatable": resources,
            "addresses": [{"type": "InternalIP", "address": HOST}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": PORT}},
            "conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": _timestamp(time.time())}],
        }
        self._api.call("POST", "/api/v1/nodes", {"metadata": metadata, "spec": {"taints": taints}, "status": status})

    def switch_off(self, machine: str) -> None:
        """The pods of the machine fall silent. The rig has no heartbeats, so it marks the machine as not ready."""
        for pod in list(self.pods.values()):
            if pod.machine == machine and not pod.has_ended:
                pod.lose_power()
        condition = {"type": "Ready", "status": "Unknown", "lastHeartbeatTime": _timestamp(time.time())}
        self._api.call("PATCH", f"/api/v1/nodes/{machine}/status", {"status": {"conditions": [condition]}})


class Probe:
    """Asks one process over HTTP. `passes` changes with one success, or with failureThreshold failures in a row."""

    def __init__(self, container: Json, kind: str, address: str, ended: threading.Event) -> None:
        self.spec: Json = container.get(kind, {})
        self.passes = kind == "livenessProbe" or not self.spec
        if self.spec:
            ports = {port["name"]: port["containerPort"] for port in container["ports"]}
            in_background(self._repeat, address, ports[self.spec["httpGet"]["port"]], ended)

    def _repeat(self, address: str, port: int, ended: threading.Event) -> None:
        failures = 0
        while not ended.wait(self.spec["periodSeconds"]):
            failures = 0 if self._ask(address, port) else failures + 1
            if failures == 0 or failures >= self.spec["failureThreshold"]:
                self.passes = failures == 0

    def _ask(self, address: str, port: int) -> bool:
        timeout = self.spec["timeoutSeconds"]
        connection = http.client.HTTPConnection(address, port, timeout)
        if self.spec["httpGet"]["scheme"] == "HTTPS":
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # The kubelet does not check the certificate either.
            tls.check_hostname = False
            tls.verify_mode = ssl.CERT_NONE
            connection = http.client.HTTPSConnection(address, port, timeout=timeout, context=tls)
        try:
            connection.request("GET", self.spec["httpGet"]["path"])
            return 200 <= connection.getresponse().status < 400
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()


class Pod:
    container: Container  # set before the pod is reported as running

    def __init__(self, api: Api, description: Json) -> None:
        self._api, self._description = api, description
        self.uid = description["metadata"]["uid"]
        self._namespace, self.name = description["metadata"]["namespace"], description["metadata"]["name"]
        self._path = f"/api/v1/namespaces/{self._namespace}/pods/{self.name}"
        self.log = Path(f"logs/{self._namespace}.{self.name}.{time.strftime('%H%M%S')}")
        self.machine = description["spec"]["nodeName"]
        self.restarts = 0
        self.has_ended = False
        self._has_power = True
        self._reported: tuple[Json, bool, str] | None = None
        self._created_at = time.time()

    def run(self) -> None:
        self._network = PodNetwork()
        if self._description["spec"]["containers"][0]["image"].endswith(f":{MISSING_TAG}"):
            self._report({"waiting": {"reason": "ImagePullBackOff"}}, phase="Pending")
            self._await_deletion()
            code = 128 + signal.SIGKILL
        else:
            self.container = Container(self._api, self._description, self._network, self.log)
            code = self._run_with_restarts()
        self.has_ended = True
        if not self._has_power:
            return
        self._network.remove()
        self._report({"terminated": {"exitCode": code}}, phase="Failed" if code else "Succeeded")
        self._await_deletion()
        self._tell("DELETE", self._path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})

    def lose_power(self) -> None:
        """Ends the process so that neither its peers nor the API server hear of it."""
        self._has_power = False
        self._network.remove()
        self.container.send(signal.SIGKILL)

    def _run_with_restarts(self) -> int:
        policy = self._description["spec"]["restartPolicy"]
        back_off = 0
        while True:
            code = self._run_once()
            is_finished = policy == "Never" or (policy == "OnFailure" and code == 0)
            if is_finished or not self._has_power or self._deletion_grace() is not None:
                return code
            if time.time() - self.container.started_at > BACK_OFF_RESET_SECONDS:
                back_off = 0
            restart_at = time.monotonic() + max(back_off, 1)  # The kubelet looks for exits once a second.
            self._report({"waiting": {"reason": "CrashLoopBackOff"}})
            while time.monotonic() < restart_at:
                if self._deletion_grace() is not None:
                    return code
                time.sleep(TICK_SECONDS)
            back_off = min(max(2 * back_off, FIRST_BACK_OFF_SECONDS), LONGEST_BACK_OFF_SECONDS)
            self.restarts += 1

    def _run_once(self) -> int:
        self._note("start")
        self.container.start()
        ended = threading.Event()
        liveness = Probe(self.container.spec, "livenessProbe", self._network.address, ended)
        readiness = Probe(self.container.spec, "readinessProbe", self._network.address, ended)
        told_to_stop_at = None
        while (code := self.container.exit_code()) is None:
            grace = self._deletion_grace()
            if grace is None and not liveness.passes:
                grace = liveness.spec["terminationGracePeriodSeconds"]
            if grace is not None and told_to_stop_at is None:
                told_to_stop_at = time.monotonic()
                self._note("SIGTERM")
                self.container.send(signal.SIGTERM)
            if grace is not None and told_to_stop_at and time.monotonic() > told_to_stop_at + grace:
                self._note("SIGKILL")
                self.container.send(signal.SIGKILL)
            self.container.refresh_files()
            self._report({"running": {"startedAt": _timestamp(self.container.started_at)}}, readiness.passes)
            time.sleep(TICK_SECONDS)
        ended.set()
        self._note(f"exit {code}")
        return code

    def _await_deletion(self) -> None:
        while self._deletion_grace() is None:
            time.sleep(TICK_SECONDS)

    def _deletion_grace(self) -> int | None:
        """Returns the seconds that a deleted pod has to stop, or None if the pod is not deleted."""
        current = self._api.find("pods", self._namespace, self.name)
        if not current or current["metadata"]["uid"] != self.uid:
            return SHORTEST_GRACE_SECONDS
        seconds = current["metadata"].get("deletionGracePeriodSeconds")
        return None if seconds is None else max(int(seconds), SHORTEST_GRACE_SECONDS)

    def _report(self, state: Json, ready: bool = False, phase: str = "Running") -> None:
        if self._reported == (state, ready, phase) or not self._has_power:
            return
        self._reported = state, ready, phase
        conditions = {"Initialized": True, "ContainersReady": ready, "Ready": ready}
        container = {key: self._description["spec"]["containers"][0][key] for key in ("name", "image")}
        status = {
            "phase": phase,
            "podIP": self._network.address,
            "podIPs": [{"ip": self._network.address}],
            "startTime": _timestamp(self._created_at),
            "conditions": [
                {"type": name, "status": str(holds), "lastTransitionTime": _timestamp(time.time())}
                for name, holds in conditions.items()
            ],
            "containerStatuses": [container | {"state": state, "ready": ready, "restartCount": self.restarts}],
        }
        self._tell("PATCH", f"{self._path}/status", {"metadata": {"uid": self.uid}, "status": status})

    def _tell(self, method: str, path: str, body: Json) -> None:
        """Calls the API about this pod, which may be gone or have a successor of the same name."""
        try:
            self._api.call(method, path, body)
        except Refused as refusal:
            if refusal.status not in (404, 409) and "metadata.uid" not in str(refusal):
                raise

    def _note(self, event: str) -> None:
        with open("logs/kubelet", "a") as log:
            print(time.strftime("%T"), f"{self._namespace}/{self.name}", event, file=log)


def _timestamp(seconds: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))
