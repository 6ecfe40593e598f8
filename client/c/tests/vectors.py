"""Writes the shared test vectors in a form that test_vectors.c can read: vectors.py FOLDER.

FOLDER/SECTION has a line for each case, with words NAME=HEX. A list of texts is joined with commas. The files that a
case needs are written into FOLDER too, and the case has their paths.
"""

import json
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
FOLDER = pathlib.Path(sys.argv[1])


def load(path):
    return json.loads((ROOT / path).read_text(encoding="utf-8"))


def encode(name, value):
    if name.endswith("hex") and isinstance(value, str):
        return value
    if isinstance(value, list):
        value = ",".join(map(str, value))
    return str(int(value) if isinstance(value, bool) else value).encode(errors="surrogateescape").hex()


def write(section, cases):
    lines = (" ".join(f"{name}={encode(name, value)}" for name, value in case.items()) + "\n" for case in cases)
    with open(FOLDER / section, "a") as file:
        file.writelines(lines)


def new_path():
    return FOLDER / f"file-{len(list(FOLDER.iterdir()))}"


def save(content):
    path = new_path()
    path.write_bytes(content)
    return path


def first_secret(case):
    return {**case, "clean": (case.get("clean") or [""])[0]}


def without_zeros_before_ports(case):
    """The C client keeps a port as a number."""
    return {**case, "addresses": [re.sub(r":0+(\d+)$", r":\1", address) for address in case.get("addresses", [])]}


def path_case(case):
    folder = new_path()
    folder.mkdir()
    for name, content in case["files"].items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content)
    for name, target in case["links"].items():
        (folder / name).symlink_to(target)
    changed = {"file": folder / case["file"]} if "file" in case else {}
    return {**case, **changed, "path": case["path"].replace("{folder}", str(folder))}


def certificate_case(case, blocks):
    parts = {**blocks, "repeated": case["repeated"] * case["times"]}
    files = {
        name: save(re.sub(r"\{(\w+)\}", lambda match: parts[match[1]], case[name]).encode(case["encoding"]))
        for name in ("ca", "client_cert", "client_key")
        if name in case
    }
    server = save("".join(blocks[name] for name in [*case["server"], "server_key"]).encode())
    refusal = case.get("refused_by", {}).get("c", "")
    return {**case, **files, "server": server, "refusal": refusal, "may_connect": "c" in case.get("accepted_by", [])}


def main():
    for path in "wire/testdata/client-v1-frames.json", "auth/testdata/client-v1-handshake.json":
        for section, cases in load(path).items():
            if isinstance(cases, list):
                write(section, cases)
    for section, cases in load("client/testdata/once.json").items():
        if isinstance(cases, list):
            write(f"once_{section}", cases)

    settings = load("auth/testdata/settings.json")
    for section in "values", "booleans", "empty_addresses", "quoted_keys", "quoted_texts", "names":
        write(section, settings[section])
    write("addresses", map(without_zeros_before_ports, settings["addresses"]))
    write("long_addresses", ({**case, "text": case["unit"] * case["times"]} for case in settings["long_addresses"]))
    write("secret_files", map(first_secret, settings["secret_files"]))
    write("secret_variables", map(first_secret, settings["secret_variables"]))
    # A string in C cannot contain a NUL.
    write("paths", [path_case(case) for case in settings["paths"] if "\0" not in case["path"]])
    write("limits", [{name: value for name, value in settings.items() if not isinstance(value, list)}])

    certificates = load("auth/testdata/certificates.json")
    blocks = certificates["blocks"]
    for name in "root", "other_root":
        (FOLDER / f"{name}.pem").write_text(blocks[name])
    for section in "host_names", "authorities", "ca_files", "client_files":
        cases = ({**certificates["defaults"], **case} for case in certificates[section])
        write("certificates", [certificate_case(case, blocks) for case in cases])


main()
