#!/usr/bin/env python3
"""Lets the last release write its state directories into testdata/state, for the tests of later versions.

It builds that release from the git history, and needs the ports 15221 to 15223 and 15321 to 15323 of 127.0.0.1.
state_test.go describes the directories.
"""

import argparse
import json
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from state_fields import read_fields

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[3]

ADDRESSES = {seat: f"127.0.0.1:{15220 + seat}" for seat in (1, 2, 3)}
# The tests start nodes from the directories with these addresses and with rig.ClusterSecret.
PEERS = {seat: f"127.0.0.1:{15320 + seat}" for seat in (1, 2, 3)}
CLUSTER = {
    "TICKETING_PEERS": ",".join(PEERS.values()),
    "TICKETING_CLUSTER_SECRET": "the cluster secret of the chaos tests",
}
# This is far above the fencing tokens that a clock gives, so a server can only know it from its state directory.
TOKEN_FLOOR = str(2**61)
EXIT_EXPIRED = 76


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    return subprocess.check_output(command, env=env, text=True).strip()


def check_ports() -> None:
    """Exits if a port is in use, because the commands would then talk to somebody else's server."""
    for address in *ADDRESSES.values(), *PEERS.values():
        host, port = address.split(":")
        try:
            socket.create_server((host, int(port))).close()
        except OSError:
            sys.exit(f"Cannot listen on {address}. Stop the program that uses this port.")


@contextmanager
def server(binary: Path, state: Path, address: str, env: dict[str, str]) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a server, and kills it at the end of the block."""
    env = env | {
        "TICKETING_STATE_DIR": str(state),
        "TICKETING_LISTEN": address,
        "TICKETING_ADMIN_LISTEN": "off",
        "TICKETING_LOG_LEVEL": "error",
    }
    with subprocess.Popen([binary, "server"], env=env) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def nodes(binary: Path, cluster: Path, *seats: int) -> Iterator[str]:
    """Runs these seats of a cluster, and yields their addresses for clients."""
    with ExitStack() as running:
        for seat in seats:
            env = CLUSTER | {
                "TICKETING_SEAT": str(seat),
                "TICKETING_PEER_LISTEN": PEERS[seat],
                "TICKETING_AFTER_LOSS": "refound-majority",
                "TICKETING_ALLOW_VOLATILE_STATE_DIR": "yes",
            }
            running.enter_context(server(binary, cluster / f"seat-{seat}", ADDRESSES[seat], env))
        yield ",".join(ADDRESSES[seat] for seat in seats)


def acquire(binary: Path, addresses: str, lease: str) -> None:
    try:
        run(binary, "acquire", "--wait", "1m", "--lease", lease, "key", env={"TICKETING_ADDRS": addresses})
    except subprocess.CalledProcessError as error:
        # On a busy machine, a short lease can end before its grant arrives. The tests check what the servers wrote.
        if error.returncode != EXIT_EXPIRED:
            raise


def write_single_servers(binary: Path, work: Path) -> None:
    address = ADDRESSES[1]
    env = {"TICKETING_TOKEN_FLOOR": TOKEN_FLOOR}
    with server(binary, work / "single-stopped", address, env) as process:
        run(binary, "lock", "--wait", "1m", "key", "--", "/bin/true", env={"TICKETING_ADDRS": address})
        process.terminate()
        process.wait()
    with server(binary, work / "single-killed", address, env):
        acquire(binary, address, "200s")


def write_clusters(binary: Path, work: Path) -> None:
    cluster = work / "cluster"
    cluster.mkdir()
    with nodes(binary, cluster, 1, 2, 3) as addresses:
        run(binary, "cluster", "bootstrap", "--max-lease", "1s", "--token-floor", TOKEN_FLOOR, env=CLUSTER)
        acquire(binary, addresses, "1s")
        acquire(binary, addresses, "1s")  # While this waits for the first lease, the followers finish their writes.
    shutil.copytree(cluster, work / "lost")
    with nodes(binary, cluster, 2, 3) as addresses:
        acquire(binary, addresses, "1s")
        acquire(binary, addresses, "1s")
    shutil.copytree(cluster / "seat-2", work / "successor")


def store(work: Path, fixtures: Path, number: str) -> None:
    """Copies the directories into the folders of their formats, and adds their fields to fields.json."""
    listing = fixtures / "fields.json"
    fields = json.loads(listing.read_text()) if listing.exists() else {}
    for name in "single-stopped", "single-killed", "lost/seat-1", "lost/seat-2", "lost/seat-3", "successor":
        state_format, found = read_fields(work / name)
        fixture = f"format-{state_format}/{number}-{name}"
        shutil.copytree(work / name, fixtures / fixture)
        fields[fixture] = found
        print("wrote", fixtures / fixture)
    listing.write_text(json.dumps(fields, indent=2) + "\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--trial", nargs=2, type=Path, metavar=("BINARY", "FOLDER"), help="try another binary, and write into FOLDER"
    )
    if trial := parser.parse_args().trial:
        number = "trial"
        binary, fixtures = (path.resolve() for path in trial)
    else:
        number = run(ROOT / "deploy/package/version", "releases").split()[-1]
        fixtures = HERE / "testdata/state"
        if any(fixtures.glob(f"format-*/{number}-*")):
            sys.exit(
                f"{number} already has its state directories. "
                "If you are making a newer release, first add it to the table in docs/operation/upgrades.md."
            )
        binary = Path(run(ROOT / ".ci/release", number), "bin/ticketing")

    check_ports()
    with tempfile.TemporaryDirectory() as work:
        write_single_servers(binary, Path(work))
        write_clusters(binary, Path(work))
        store(Path(work), fixtures, number)


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(f"Nothing was written, because this command failed: {' '.join(map(str, error.cmd))}")
