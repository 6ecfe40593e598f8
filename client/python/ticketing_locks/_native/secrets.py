"""Finds the secret in a variable or a file. Of several, a client uses the first. No error shows a secret.

Bytes that are not UTF-8 are kept as surrogates, as in os.environ.
"""

from __future__ import annotations

import re

from .._values import trim

MAX_FILE_BYTES = 64 << 10

_QUOTES = tuple("\"'\u2018\u2019\u201c\u201d")
# HMAC pads its key with NULs, so such a secret could equal a shorter one, or the empty one.
_HAS_NUL = "a secret has a NUL byte; save it as UTF-8 text, or make a new one with `ticketing gen-token`"


def advise(secret: str) -> str:
    """Says what to look at after a server has refused the secret."""
    if not secret:
        return "set TICKETING_TOKEN or TICKETING_TOKEN_FILE"
    if secret.startswith(_QUOTES) and secret.endswith(_QUOTES):
        return "this client's secret has quotes around it, which count as a part of it"
    if re.search(r"^(export )?TICKETING_|[\r\n]|^# | #", secret):
        return "this client's secret has a variable's name, a line break or a comment, which counts as a part of it"
    return (
        "ask the operator whether it was changed or revoked, or "
        "compare it with the server's, where quotes count as a part of it"
    )


def secret_of_variable(text: str) -> str:
    if not text:
        return ""
    if not trim(text):  # That is more often a template that failed than a wish to go without a secret.
        raise ValueError("it is blank; fill it in, or unset it")
    entries = text.split(",")
    if len(entries) > 1 and not trim(entries[-1]):
        entries.pop()
    if not all(map(trim, entries)):
        raise ValueError("one of its secrets is empty; remove it, or fill it in")
    if "\0" in text:
        raise ValueError(_HAS_NUL)
    return trim(entries[0])


def secret_of_file(content: bytes) -> str:
    text = content.decode("utf-8", "surrogateescape")
    if "\0" in text:
        raise ValueError(_HAS_NUL)
    text = text.replace("\r\n", "\n").removesuffix("\n")
    is_text = not re.search("[\udc80-\udcff]", text)  # Among random bytes, a CR is one like any other.
    lines = [line for line in map(trim, re.split("[\r\n]" if is_text else "\n", text)) if line]
    if not lines:
        raise ValueError("0 lines that are not blank; write one secret per line")
    # A secret may begin with "#" if it stands alone. Words above a blank line are a template whose secret is missing.
    if len(lines) == 1 and ("\n" not in text or not re.search("[ \t]", lines[0])):
        return lines[0]
    for line in lines:
        if not line.startswith("#"):
            return line
    raise ValueError("it has only comments, which begin with #; write one secret per line")
