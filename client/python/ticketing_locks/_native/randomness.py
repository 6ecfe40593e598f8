"""The source of owners, which must not be predictable."""

from __future__ import annotations

import os
import random
import struct

_BATCH = struct.Struct("256Q")


class Randomness(random.SystemRandom):
    """Draws many owners at once. It belongs to one engine, so a forked process never uses what its parent has drawn.

    Each os.urandom() gives up the GIL. Within a step, that makes all other callers queue for the engine's mutex.
    """

    def __init__(self) -> None:
        super().__init__()
        self._drawn: list[int] = []

    def getrandbits(self, bits: int, /) -> int:
        if bits != 64:
            return super().getrandbits(bits)
        if not self._drawn:
            self._drawn += _BATCH.unpack(os.urandom(_BATCH.size))
        return self._drawn.pop()
