"""Runs every command of docs/operation/kubernetes.md."""

import re
import time
from pathlib import Path
from string import Template
from urllib.request import urlopen

from .release import Release
from .support import REPOSITORY, refused, require, run, wait_for

PAGE = REPOSITORY / "docs/operation/kubernetes.md"

# No operator runs in the test, so the API server only has to store their objects.
DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: $plural.$group}
spec:
  group: $group
  scope: Namespaced
  names: {kind: $kind, plural: $plural}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""


# Each of these headings is followed by one of the scenarios below.
HEADINGS = {
    "Install",
    "Connect an application",
    "Monitoring",
    "Upgrade",
    "A volume is lost",
    "A majority of the volumes is lost",
    "Change an immutable value",
    "Uninstall",
    "TLS",
    "Argo CD and `helm template`",
}


class Page:
    """The blocks of commands by their heading, except those that are marked as not run."""

    def __init__(self, release: Release) -> None:
        self._release = release
        self._blocks: dict[str, list[str]] = {}
        text = re.sub(r"\blocks\b", release.namespace, PAGE.read_text())  # so that scenarios can run side by side
        for section in re.split(r"^##+ ", text, flags=re.MULTILINE):
            blocks = re.findall(r"(?<!-->)\n^```sh\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)
            if blocks:
                self._blocks[section.partition("\n")[0]] = blocks
        require(set(self._blocks) == HEADINGS, f"no scenario runs, or the page lacks: {HEADINGS ^ set(self._blocks)}")
        self._clone = Path(f"clone-{release.namespace}")  # The commands write files, so this only looks like a clone.
        self._clone.mkdir()
        (self._clone / "deploy").symlink_to(REPOSITORY / "deploy")

    def follow(self, heading: str, part: slice = slice(None)) -> str:
        """Runs the blocks under a heading, or a part of them. Each command must succeed."""
        output = run("env", "-C", self._clone, "bash", "-eo", "pipefail", "-c", "".join(self._blocks[heading][part]))
        self._release.say(f"the commands under {heading!r} succeed")
        return output


def define(release: Release, group: str, kind: str) -> None:
    plural = kind.lower() + "s"
    definition = Template(DEFINITION).substitute(group=group, kind=kind, plural=plural)
    release.kubectl("apply", "--filename=-", stdin=definition)
    release.kubectl("wait", "--for=condition=Established", f"crd/{plural}.{group}")


def monitor(release: Release, page: Page) -> None:
    define(release, "monitoring.coreos.com", "PodMonitor")
    define(release, "monitoring.coreos.com", "PrometheusRule")
    old_pods = release.servers()
    page.follow("Monitoring")
    release.await_whole(replaced=old_pods)
    require("admin-token" not in release.kubectl("get", "podmonitor/ticketing", "--output=yaml"), "it sends a secret")
    address = release.kubectl("get", "pod/ticketing-1", "--output=jsonpath={.status.podIP}")
    with urlopen(f"http://{address}:5425/metrics", timeout=30) as answer:
        require(b"ticketing_ready" in answer.read(), "a scrape without a secret gets no metrics")


def operate(release: Release) -> None:
    page = Page(release)
    page.follow("Install")
    require("ticketing v" in page.follow("Connect an application"), "the example has not run its command")
    monitor(release, page)
    old_pods = release.servers()
    page.follow("Upgrade")
    release.await_whole(replaced=old_pods)
    old_pod = release.pod("ticketing-2")
    page.follow("A volume is lost")
    release.await_whole(replaced=[old_pod])
    lose_cluster_and_volume(release)
    page.follow("A majority of the volumes is lost")
    release.await_whole()
    page.follow("Change an immutable value")
    release.await_whole()
    release.ticketing("lock", "--lease=120s", "key", "--", "/ticketing", "version")
    page.follow("Uninstall")


def install_otherwise(release: Release) -> None:
    page = Page(release)
    release.kubectl("create", "namespace", release.namespace)
    define(release, "cert-manager.io", "Certificate")
    page.follow("TLS", slice(1))
    names = release.kubectl("get", "certificate/ticketing", "--output=jsonpath={.spec.dnsNames[*]}")
    release.issue_certificate(names.split())
    page.follow("TLS", slice(1, None))
    page.follow("Uninstall", slice(1))  # The next install finds these volumes, and turns TLS off.
    release.kubectl("delete", "secret/ticketing")

    page.follow("Argo CD and `helm template`")
    release.ticketing("lock", "key", "--", "/ticketing", "version")


def lose_cluster_and_volume(release: Release) -> None:
    """Leaves pods that neither refound by themselves nor let the command of the chart's Job start a cluster."""
    old_pods = {name: release.pod(name) for name in ("ticketing-2", "ticketing-3")}
    for name in old_pods:  # With a majority of the volumes, the pods would refound.
        release.kubectl("delete", f"pvc/state-{name}", f"pod/{name}", "--wait=false")
    release.kill_all()
    killed_at = time.time()
    wait_for("the first node to run again", lambda: release.pod("ticketing-1").container.started_at > killed_at)
    wait_for("new pods", lambda: all(release.pod(name) is not old for name, old in old_pods.items()))
    with refused("--after-loss"):
        release.ticketing("cluster", "bootstrap", "--wait=30s")
