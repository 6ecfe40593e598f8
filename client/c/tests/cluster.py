"""Runs a command beside three nodes that demand TLS and client certificates: cluster.py FOLDER COMMAND...

The command gets the client's variables.
"""

import contextlib
import os
import pathlib
import random
import re
import socket
import subprocess
import sys

BINARY = os.environ["TEST_BINARY"]
SEATS = (1, 2, 3)
CLEAN = {name: value for name, value in os.environ.items() if not name.startswith("TICKETING_")}


def free_peer_port(first):
    """Returns a port that is free, as are those 100 below and above it. No outgoing connection gets such a port."""
    while True:
        port = first + random.randrange(2000)
        with contextlib.suppress(OSError):
            for offset in -100, 0, 100:
                socket.create_server(("127.0.0.1", port + offset)).close()
            return port


def read_variables(path):
    text = path.read_text().replace("/etc/ticketing", str(path.parent))
    return {**CLEAN, **dict(re.findall(r"^(TICKETING_\w+)=(.*)$", text, re.MULTILINE))}


def main():
    folder = pathlib.Path(sys.argv[1])
    nodes = ",".join(f"127.0.0.1:{free_peer_port(10000 + 2500 * seat)}" for seat in SEATS)
    command = [BINARY, "cluster", "init", folder, "--nodes", nodes, "--client-certificates"]
    subprocess.run(command, env=CLEAN, check=True, stdout=subprocess.DEVNULL)
    with contextlib.ExitStack() as stack:
        for seat in SEATS:
            state = folder / f"state-{seat}"
            state.mkdir()
            variables = read_variables(folder / "node/ticketing.env")
            variables.update(TICKETING_SEAT=str(seat), TICKETING_STATE_DIR=str(state))
            variables.update(TICKETING_ALLOW_VOLATILE_STATE_DIR="yes")
            node = stack.enter_context(subprocess.Popen([BINARY, "server"], env=variables, stderr=subprocess.DEVNULL))
            stack.callback(node.kill)
        command = [BINARY, "cluster", "bootstrap", "--no-pause", "--max-lease", "40s"]
        operator = read_variables(folder / "operator/operator.env")
        subprocess.run(command, env=operator, check=True, stdout=subprocess.DEVNULL)
        return subprocess.run(sys.argv[2:], env=read_variables(folder / "client/client.env")).returncode


sys.exit(main())
