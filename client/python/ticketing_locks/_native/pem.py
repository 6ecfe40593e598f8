"""Finds the blocks of a PEM file, by the rules of the Go client. OpenSSL has others, so it gets only clean blocks."""

from __future__ import annotations

import base64
import contextlib
import re
from collections.abc import Iterator
from typing import NamedTuple

from .._values import trim

_BEGIN, _END, _DASHES = "-----BEGIN ", "-----END ", "-----"
_BASE64 = re.compile("[A-Za-z0-9+/]*={0,2}")


class Block(NamedTuple):
    label: str
    der: bytes
    headers: str = ""

    def text(self) -> str:
        """Returns the block as PEM, without its headers."""
        return f"{_BEGIN}{self.label}{_DASHES}\n{base64.encodebytes(self.der).decode()}{_END}{self.label}{_DASHES}\n"


def read_blocks(content: bytes) -> Iterator[Block]:
    """Yields the blocks that are whole. Damaged ones and other text are passed over. It looks at each line once."""
    text = content.decode(errors="replace")
    # A file that ends without a line break runs into the next one under cat(1).
    text = text.replace("\ufeff", "").replace(_DASHES + _BEGIN, f"{_DASHES}\n{_BEGIN}")
    label: str | None = None  # of the block that has begun
    lines: list[str] = []
    for line in map(trim, re.findall("[^\r\n]+", text)):
        if line.startswith(_BEGIN) and line.endswith(_DASHES):
            label, lines = line.removeprefix(_BEGIN).removesuffix(_DASHES), []
        elif line.startswith(_END):
            if label is not None and line == _END + label + _DASHES:
                with contextlib.suppress(ValueError):
                    yield _decode(label, lines)
            label = None
        elif label is not None:
            lines.append(line)


def _decode(label: str, lines: list[str]) -> Block:
    """Decodes the lines between BEGIN and END. Those with a colon at the start of the block are headers."""
    start = next((index for index, line in enumerate(lines) if ":" not in line), len(lines))
    body = "".join(lines[start:]).replace(" ", "").replace("\t", "")
    if len(body) % 4 != 0 or not _BASE64.fullmatch(body):
        raise ValueError("the block is not base64")
    return Block(label, base64.b64decode(body), "\n".join(lines[:start]))


def is_one_value(der: bytes) -> bool:
    """Reports whether der has the length that it states. OpenSSL ignores what follows a certificate."""
    if len(der) < 2:
        return False
    if der[1] < 0x80:
        return len(der) == 2 + der[1]
    start = 2 + (der[1] & 0x7F)
    return len(der) == start + int.from_bytes(der[2:start], "big")
