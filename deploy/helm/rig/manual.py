"""Runs every command of docs/operation/kubernetes.md."""

import re
from pathlib import Path

from .release import Release
from .support import REPOSITORY, refused, require, run, wait_for

PAGE = REPOSITORY / "docs/operation/kubernetes.md"

# The test plays cert-manager, so the API server only has to store a Certificate.
CERTIFICATE_DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: certificates.cert-manager.io}
spec:
  group: cert-manager.io
  scope: Namespaced
  names: {kind: Certificate, plural: certificates}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""


class Page:
    """The blocks of commands by their heading, except those that are marked as not run."""

    def __init__(self, release: Release) -> None:
        self._release = release
        self._blocks: dict[str, list[str]] = {}
        for section in re.split(r"^##+ ", PAGE.read_text(), flags=re.MULTILINE):
            blocks = re.findall(r"(?<!-->)\n^```sh\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)
            if blocks:
                self._blocks[section.partition("\n")[0]] = blocks
        self.left = {block for blocks in self._blocks.values() for block in blocks}
        self._clone = Path("clone")  # The commands write files, so they get a folder that only looks like a clone.
        self._clone.mkdir()
        (self._clone / "deploy").symlink_to(REPOSITORY / "deploy")

    def follow(self, heading: str, only: int | None = None) -> str:
        """Runs the blocks under a heading, or one of them. Each command must succeed."""
        blocks = self._blocks[heading] if only is None else [self._blocks[heading][only]]
        self.left -= set(blocks)
        output = run("env", "-C", self._clone, "bash", "-eo", "pipefail", "-c", "".join(blocks))
        self._release.say(f"the commands under {heading!r} succeed")
        return output


def follow_the_manual(release: Release) -> None:
    release.namespace = "locks"
    page = Page(release)
    page.follow("Install")
    page.follow("If the pods do not become ready")
    require("ticketing v" in page.follow("Connect an application"), "the example has not run its command")
    old_pods = release.servers()
    page.follow("Upgrade")
    release.await_whole(replaced=old_pods)
    old_pod = release.pod("ticketing-2")
    page.follow("A volume is lost")
    release.await_whole(replaced=[old_pod])
    lose_cluster_and_volume(release)
    page.follow("A majority of the volumes is lost")
    release.await_whole()
    page.follow("Uninstall")

    release.kubectl("apply", "--filename=-", stdin=CERTIFICATE_DEFINITION)
    release.kubectl("wait", "--for=condition=Established", "crd/certificates.cert-manager.io")
    page.follow("TLS", only=0)
    names = release.kubectl("get", "certificate/ticketing", "--output=jsonpath={.spec.dnsNames[*]}")
    release.issue_certificate(names.split())
    page.follow("TLS", only=1)
    page.follow("Uninstall")

    page.follow("Argo CD and `helm template`")
    release.ticketing("lock", "key", "--", "/ticketing", "version")
    require(not page.left, f"these commands of the page were not run: {page.left}")


def lose_cluster_and_volume(release: Release) -> None:
    """Leaves pods that neither refound by themselves nor let the command of the chart's Job start a cluster."""
    old_pods = {name: release.pod(name) for name in ("ticketing-2", "ticketing-3")}
    for name in old_pods:  # With a majority of the volumes, the pods would refound.
        release.kubectl("delete", f"pvc/state-{name}", f"pod/{name}", "--wait=false")
    release.kill_all()
    wait_for("new pods", lambda: all(release.pod(name) is not old for name, old in old_pods.items()))
    with refused("--after-loss"):
        release.ticketing("cluster", "bootstrap", "--wait=30s")
