"""Asks the cluster leader to release grants when this process has ended. protocol.md calls that a release at close."""

from __future__ import annotations

from collections.abc import Iterable

from . import wire
from .connection import Connection
from .requests import Acquire
from .router import Router


class Notes:
    def __init__(self, router: Router) -> None:
        self.unanswered: dict[int, Acquire] = {}  # by owner
        self._sent_on: dict[int, Connection] = {}  # by owner
        self._router = router

    def start(self, grants: Iterable[Acquire]) -> None:
        self.unanswered.update((grant.owner, grant) for grant in grants)

    def advance(self) -> None:
        """Sends each note to the cluster leader, and again if another node takes its place."""
        routes = self._router.routes
        if not routes:
            return
        route = routes[0]
        for owner, grant in self.unanswered.items():
            if self._sent_on.get(owner) not in routes:
                self._sent_on[owner] = route
                route.has_notes = True
                route.output += wire.encode_release_at_close(grant.key_bytes, owner, grant.token)

    def answered(self, connection: Connection, op: int, code: int, owner: int) -> None:
        """Takes a C, B or E. If the node has lost the lead, the note waits for the next cluster leader."""
        is_for_next_leader = op == wire.BUSY and code in wire.LEADERSHIP_CODES
        if self._sent_on.get(owner) is connection and not is_for_next_leader:
            self.unanswered.pop(owner, None)
