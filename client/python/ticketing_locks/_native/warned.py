"""Remembers the warnings that a client gives only once."""


class Warned:
    """All engines of a client share it, because each has its own connections, and meets the same trouble."""

    of_refusal = False  # A refused secret or certificate was logged since a node last accepted the client.
    of_single = False  # A single server among several addresses was logged.
    of_outage = False  # An outage was logged since a node last began to serve.
