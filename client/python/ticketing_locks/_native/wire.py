"""The frames of the client protocol, version 1."""

from __future__ import annotations

import struct

ACQUIRE, RELEASE, PING = b"ARP"
GRANTED, TIMEOUT, RELEASED, NOT_HELD, BUSY, ERROR, MOVED, PONG = b"ATRNBEMP"

WITHDRAWAL_TOKEN = 0
RECALL_TOKEN = 2**64 - 1
FEATURES_OWNER = 2**64 - 1
FEATURE_AGE = 1

MAX_AGE_MILLIS = 3_600_000
MAX_LEASE_MILLIS = 250_000

AUTH_FAILED = 6
UNSUPPORTED_VERSION = 7
INVALID_CODES = range(2, 6)  # of E: the key, the wait, the lease, the owner

BUSY_REASONS = {
    1: "no_leader: the node knows no leader",
    2: "not_leader: the node does not lead",
    3: "shutting_down: the server is stopping",
    4: "too_many_keys: the server holds as many keys as it may",
    5: "too_many_waiters: the queue is full",
    6: "too_many_in_flight: this connection has as many acquires as it may",
    7: "recovering: earlier leases may still run, or the server cannot write its state file",
    8: "overloaded: too many requests wait to be recorded",
}

HEADER_BYTES = 24

# The operation, the code, the ms, the owner, the token and the text.
Reply = tuple[int, int, int, int, int, str]

_ACQUIRE = struct.Struct(">BBxxIQII")
_RELEASE = struct.Struct(">BB6xQQ")
_REPLY = struct.Struct(">BBHIQQ")


class Malformed(Exception):
    """The stream cannot be trusted any more."""


def encode_acquire(key: bytes, owner: int, wait_millis: int, lease_millis: int, age_millis: int) -> bytes:
    return _ACQUIRE.pack(ACQUIRE, len(key), wait_millis, owner, lease_millis, age_millis) + key


def encode_release(key: bytes, owner: int, token: int) -> bytes:
    return _RELEASE.pack(RELEASE, len(key), owner, token) + key


def encode_ping(owner: int) -> bytes:
    return _RELEASE.pack(PING, 0, owner, 0)


def decode_replies(data: bytes) -> tuple[list[Reply], bytes]:
    """Returns the whole replies at the start of data, and the bytes behind them."""
    replies = []
    at, size = 0, len(data)
    while size - at >= HEADER_BYTES:
        op, length, code, millis, owner, token = _REPLY.unpack_from(data, at)
        if op not in (b"ME" if length else b"ARTNBEMP"):
            raise Malformed(f"the server sends a malformed reply: {data[at : at + HEADER_BYTES].hex()}")
        end = at + HEADER_BYTES + length
        if end > size:
            break
        text = data[end - length : end].decode(errors="replace") if length else ""
        replies.append((op, code, millis, owner, token, text))
        at = end
    return replies, data[at:]


def longest_lease_millis(features: int) -> int:
    return features >> 32 or MAX_LEASE_MILLIS
