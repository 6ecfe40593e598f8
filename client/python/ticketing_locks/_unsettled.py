"""Keeps a retry of once() from skipping for a grant that an earlier call of the same client has left behind."""

from __future__ import annotations

from ._runtime import clock


class UnsettledRounds:
    """The round keys of the calls that have ended while they may still hold a key. A forked process inherits them.

    Each change is one operation on a set, so no fork or signal handler can find a mutex held.
    """

    def __init__(self) -> None:
        self._entries: set[tuple[str, float]] = set()  # Each has a round key, and the time at which it ends.

    def add(self, round_key: str, seconds: float) -> None:
        self._entries.add((round_key, clock() + seconds))

    def includes(self, round_key: str) -> bool:
        """It also drops the entries that have ended. Every call of once() asks, so they do not pile up."""
        now = clock()
        self._entries.difference_update([(key, end) for key, end in self._entries.copy() if end <= now])
        return any(key == round_key for key, _ in self._entries.copy())
