#!/usr/bin/env python3
"""Writes the test vectors of the client protocol into wire/testdata and auth/testdata.

It follows docs/internals/protocol.md and shares no code with any implementation. It needs only the standard
library, and writes the same bytes on every run. README.md beside it describes the files.
"""

import argparse
import base64
import hashlib
import hmac
import json
import struct
import sys
from pathlib import Path

Vector = dict[str, object]

ROOT = Path(__file__).resolve().parents[2]
U64 = 2**64 - 1
MALFORMED, INVALID_KEY, INVALID_WAIT, INVALID_LEASE, INVALID_OWNER = 1, 2, 3, 4, 5

B_CODES = {
    1: "no_leader",
    2: "not_leader",
    3: "shutting_down",
    4: "too_many_keys",
    5: "too_many_waiters",
    6: "too_many_in_flight",
    7: "recovering",
    8: "overloaded",
}
E_CODES = {
    1: "malformed",
    2: "invalid_key",
    3: "invalid_wait",
    4: "invalid_lease",
    5: "invalid_owner",
    6: "auth_failed",
    7: "unsupported_version",
    8: "indeterminate",
    9: "too_many_connections",
}


# ---------------------------------------------------------------- v1 frames


def acquire(key: bytes, wait: int, lease: int, owner: int, age: int = 0) -> bytes:
    return struct.pack(">BBHIQII", 0x41, len(key), 0, wait, owner, lease, age) + key


def lead(key: bytes, wait: int, lease: int, owner: int, age: int = 0) -> bytes:
    return struct.pack(">BBHIQII", 0x44, len(key), 0, wait, owner, lease, age) + key


def extend(key: bytes, lease: int, owner: int, lead_owner: int) -> bytes:
    return struct.pack(">BBHIQQ", 0x58, len(key), 0, lease, owner, lead_owner) + key


def release(key: bytes, owner: int, token: int) -> bytes:
    return struct.pack(">BBHIQQ", 0x52, len(key), 0, 0, owner, token) + key


def ping(owner: int) -> bytes:
    return struct.pack(">BBHIQQ", 0x50, 0, 0, 0, owner, 0)


def nodes(owner: int) -> bytes:
    return struct.pack(">BBHIQQ", 0x4C, 0, 0, 0, owner, 0)


def who(key: bytes, owner: int) -> bytes:
    return struct.pack(">BBHIQQ", 0x57, len(key), 0, 0, owner, 0) + key


def reply(op: str, code: int = 0, ms: int = 0, owner: int = 0, token: int = 0, text: bytes = b"") -> bytes:
    return struct.pack(">cBHIQQ", op.encode(), len(text), code, ms, owner, token) + text


def keyfields(key: bytes) -> Vector:
    """Returns the key as hex, and as text if it is valid UTF-8."""
    try:
        text = key.decode("utf-8")
    except UnicodeDecodeError:
        text = None
    return {"key": text, "key_hex": key.hex()}


def req_acquire(name: str, key: bytes, wait: int, lease: int, owner: int, age: int = 0) -> Vector:
    d = {"name": name, "op": "acquire", **keyfields(key), "wait_ms": wait, "lease_ms": lease, "owner": str(owner)}
    d["age_ms"] = age
    d["hex"] = acquire(key, wait, lease, owner, age).hex()
    return d


def req_release(name: str, key: bytes, owner: int, token: int) -> Vector:
    d = {"name": name, "op": "release", **keyfields(key), "owner": str(owner), "token": str(token)}
    d["hex"] = release(key, owner, token).hex()
    return d


def req_ping(name: str, owner: int) -> Vector:
    return {"name": name, "op": "ping", "owner": str(owner), "hex": ping(owner).hex()}


def rep(name: str, op: str, code: int = 0, ms: int = 0, owner: int = 0, token: int = 0, text: bytes = b"") -> Vector:
    d: Vector = {
        "name": name,
        "op": op,
        "code": code,
        "code_name": None,
        "ms": ms,
        "owner": str(owner),
        "token": str(token),
        "text": text.decode(),
        "hex": reply(op, code, ms, owner, token, text).hex(),
    }
    if op == "B":
        d["code_name"] = B_CODES[code]
    if op == "E":
        d["code_name"] = E_CODES[code]
    return d


KEYS = [
    ("1-byte", b"k"),
    ("lowest-allowed-byte", b"\x21"),
    ("128-bytes", (b"0123456789abcdef" * 8)),
    ("2-byte-utf8", "schlüssel-ß".encode()),
    ("3-byte-utf8", "鍵/주문-1234".encode()),
    ("4-byte-utf8", "🔒🔑".encode()),
    ("128-bytes-of-4-byte-utf8", "🔒".encode() * 32),
    ("126-bytes-and-a-2-byte-character", b"a" * 126 + "é".encode()),
    ("nfc", "caf\u00e9".encode()),
    ("nfd", "cafe\u0301".encode()),
    ("nbsp-and-c1-control-are-allowed", "a\u00a0b\u0085c".encode()),
    ("highest-code-point", "\U0010ffff".encode()),
    ("byte-order-mark", "\ufeffk".encode()),
    ("punctuation", b"!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"),
]


def nodes_frames() -> Vector:
    """Returns the frames of L. They have lists of their own, because a client need not know them."""
    return {
        "nodes_requests": [
            {"name": f"nodes-owner-{owner}", "op": "nodes", "owner": str(owner), "hex": nodes(owner).hex()}
            for owner in (0, U64)
        ],
        "nodes_replies": [
            rep("node-ipv4", "L", code=1, token=5, text=b"10.0.0.1:5225"),
            rep("node-ipv6", "L", code=2, owner=7, token=0x0102030405060708, text=b"[2001:db8::2]:5225"),
            rep("node-longest", "L", code=5, owner=U64, token=U64, text=b"h" * 249 + b":65535"),
        ],
    }


def who_frames() -> Vector:
    """Returns the frames of W and H. They have lists of their own, because a client need not know them."""
    requests = [("who", b"scheduler", 7), ("who-everything-max", KEYS[2][1], U64)]
    return {
        "who_requests": [
            {"name": name, "op": "who", **keyfields(key), "owner": str(owner), "hex": who(key, owner).hex()}
            for name, key, owner in requests
        ],
        "who_replies": [
            rep("holder-free", "H", owner=7),
            rep("holder-without-a-name", "H", code=1, owner=7),
            rep("holder-address", "H", code=1, owner=0x0102030405060708, text=b"10.0.0.7:8080"),
            rep("holder-longest-name", "H", code=1, owner=U64, text="é".encode() * 32),
            rep("pong-feature-who", "P", owner=U64, token=16),
        ],
    }


def req_lead(name: str, key: bytes, wait: int, lease: int, owner: int, age: int = 0) -> Vector:
    frame = lead(key, wait, lease, owner, age)
    return {**req_acquire(name, key, wait, lease, owner, age), "op": "lead", "hex": frame.hex()}


def req_extend(name: str, key: bytes, lease: int, owner: int, lead_owner: int) -> Vector:
    d = {"name": name, "op": "extend", **keyfields(key), "lease_ms": lease, "owner": str(owner)}
    d["lead_owner"] = str(lead_owner)
    d["hex"] = extend(key, lease, owner, lead_owner).hex()
    return d


def lead_frames() -> Vector:
    """Returns the frames of leads. They have lists of their own, because a client need not offer leads."""
    return {
        "lead_requests": [
            req_lead("lead", b"scheduler", 600000, 15000, 7),
            req_lead("lead-wait-0", b"k", 0, 3000, 1),
            req_lead("lead-everything-max", KEYS[2][1], 3600000, 250000, U64, 0xFFFFFFFF),
            req_lead("lead-bytes-distinct", b"k", 0x00010203, 0x0003A0B1, 0x0102030405060708, 0x21222324),
            req_extend("extend", b"scheduler", 15000, 8, 7),
            req_extend("extend-lease-min", b"k", 1000, 1, 2),
            req_extend("extend-everything-max", KEYS[2][1], 250000, U64, U64),
            req_extend("extend-bytes-distinct", b"k", 0x0003A0B1, 0x0102030405060708, 0x1112131415161718),
        ],
        "lead_replies": [
            rep("pong-feature-lead", "P", owner=U64, token=8),
        ],
    }


def v1_frames() -> Vector:
    requests = [
        req_acquire("spec-example", b"order-1234", 5000, 30000, 7),
        req_acquire("wait-0", b"k", 0, 1000, 1),
        req_acquire("lease-min", b"k", 1, 1000, 1),
        req_acquire("lease-max", b"k", 1, 250000, 1),
        req_acquire("wait-max", b"k", 3600000, 30000, 1),
        req_acquire("everything-max", KEYS[2][1], 3600000, 250000, U64),
        req_acquire("owner-high-bit", b"k", 0, 1000, 1 << 63),
        req_acquire("owner-bytes-distinct", b"k", 0x00010203, 0x0003A0B1, 0x0102030405060708),
        req_acquire("fields-contain-0x0a", b"k", 0x0A0A, 0x00020A0A, 0x0A0A0A0A0A0A0A0A),
    ]
    requests += [
        req_acquire(f"acquire-age-byte-{off}", b"k", 5000, 30000, 7, 1 << 8 * (23 - off)) for off in range(20, 24)
    ]
    requests += [
        req_acquire("age-max", b"k", 5000, 30000, 7, 3600000),
        req_acquire("age-above-max", b"k", 5000, 30000, 7, 0xFFFFFFFF),
        req_acquire("age-bytes-distinct", b"k", 0x00010203, 0x0003A0B1, 7, 0x00212223),
    ]
    requests += [req_acquire("acquire-key-" + n, k, 5000, 30000, 9) for n, k in KEYS]
    requests += [
        req_release("release", b"order-1234", 7, 0x000100000000002A),
        req_release("release-token-max", b"k", 1, U64),
        req_release("withdrawal", b"order-1234", 7, 0),
        req_release("withdrawal-owner-max", b"k", U64, 0),
        req_release("release-owner-max", b"k", U64, 1),
        req_release("release-token-bytes-distinct", b"k", 0x1112131415161718, 0x0102030405060708),
        req_release("release-token-2-pow-53", b"k", 1, 2**53),
    ]
    requests += [req_release("release-key-" + n, k, 9, 0x0001F40000000001) for n, k in KEYS]
    requests += [req_ping("ping-owner-0", 0), req_ping("ping-owner-1", 1), req_ping("ping-owner-max", U64)]

    replies = [
        rep("spec-example", "A", ms=3, owner=7, token=0x000100000000002A),
        rep("granted-at-once", "A", ms=0, owner=1, token=1),
        rep("granted-after-the-longest-wait", "A", ms=3600000, owner=U64, token=U64),
        rep("granted-bytes-distinct", "A", ms=0x00010203, owner=0x0102030405060708, token=0x1112131415161718),
        rep("timed-out", "T", owner=7),
        rep("timed-out-owner-max", "T", owner=U64),
        rep("timed-out-holder-has-48-s", "T", ms=48000, owner=7),
        rep("released", "R", owner=7, token=0x000100000000002A),
        rep("withdrawn", "R", owner=7, token=0),
        rep("released-token-max", "R", owner=U64, token=U64),
        rep("not-held", "N", owner=7, token=0x000100000000002A),
        rep("not-held-token-0", "N", owner=7, token=0),
        rep("pong-owner-0", "P", owner=0),
        rep("pong-owner-max", "P", owner=U64),
        rep("pong-feature-age", "P", owner=U64, token=1),
        rep("pong-longest-lease-30-s", "P", owner=U64, token=30000 << 32 | 1),
        rep("pong-unknown-features", "P", owner=U64, token=0xFFFFFFFF),
        rep("moved-ipv4", "M", token=5, text=b"10.0.0.2:5225"),
        rep("moved-ipv6", "M", token=U64, text=b"[2001:db8::2]:5225"),
        rep("moved-ipv6-loopback", "M", token=1, text=b"[::1]:5225"),
        rep("moved-name", "M", token=0x0102030405060708, text=b"node-2.example.internal:5225"),
        rep("moved-unknown", "M", token=6),
        rep("moved-longest", "M", token=7, text=b"h" * 249 + b":65535"),
    ]
    replies += [rep("busy-" + n, "B", code=c, owner=7) for c, n in B_CODES.items()]
    replies += [
        rep("busy-with-hint", "B", code=7, ms=12345, owner=U64),
        rep("busy-hint-max", "B", code=8, ms=0xFFFFFFFF, owner=1),
    ]
    connection_errors = {1, 6, 7, 9}  # these answer no request
    for c, n in E_CODES.items():
        owner = 0 if c in connection_errors else 7
        if c != 9:  # sent as the v0 line instead: see client-v0.json
            replies.append(rep("error-" + n, "E", code=c, owner=owner, text=n.encode()))
    replies += [
        rep("error-without-reason", "E", code=4, owner=7),
        rep("error-owner-0", "E", code=5, owner=0, text=b"owner must not be 0"),
        rep("error-owner-in-flight", "E", code=5, owner=U64, text=b"owner already in flight"),
        rep("error-longest-reason", "E", code=2, owner=7, text=b"r" * 255),
    ]

    a, r, p = acquire(b"k", 5000, 30000, 7), release(b"k", 7, 42), ping(7)

    def patch(frame: bytes, offset: int, value: int) -> bytes:
        out = bytearray(frame)
        out[offset] = value
        return bytes(out)

    malformed: list[Vector] = []

    def bad(name: str, frame: bytes) -> None:
        malformed.append(
            {"name": name, "hex": frame.hex(), "error": "malformed", "code": MALFORMED, "connection": "closes"}
        )

    for op in (0x00, 0x01, 0x0A, 0x42, 0x45, 0x4D, 0x4E, 0x54, 0x61, 0x72, 0x70, 0x7F, 0x80, 0xFF):
        bad(f"unknown-op-{op:02x}", patch(a, 0, op))
    bad("acquire-key-length-0", acquire(b"", 5000, 30000, 7))
    bad("release-key-length-0", release(b"", 7, 42))
    bad("acquire-key-length-129", acquire(b"k" * 129, 5000, 30000, 7))
    bad("release-key-length-129", release(b"k" * 129, 7, 42))
    bad("acquire-key-length-255", acquire(b"k" * 255, 5000, 30000, 7))
    bad("acquire-key-length-129-header-only", acquire(b"k" * 129, 5000, 30000, 7)[:24])
    bad("ping-key-length-1", patch(p, 1, 1) + b"k")
    for off in (2, 3):
        bad(f"acquire-reserved-byte-{off}", patch(a, off, 1))
        bad(f"release-reserved-byte-{off}", patch(r, off, 0x80))
        bad(f"ping-reserved-byte-{off}", patch(p, off, 1))
    for off in (4, 5, 6, 7):
        bad(f"release-reserved-byte-{off}", patch(r, off, 1))
        bad(f"ping-reserved-byte-{off}", patch(p, off, 1))
    for off in range(16, 24):
        bad(f"ping-reserved-byte-{off}", patch(p, off, 1))
    for length in (0, 129):
        bad(f"lead-key-length-{length}", lead(b"k" * length, 5000, 30000, 7))
        bad(f"extend-key-length-{length}", extend(b"k" * length, 30000, 8, 7))
    for off in (2, 3):
        bad(f"lead-reserved-byte-{off}", patch(lead(b"k", 5000, 30000, 7), off, 1))
        bad(f"extend-reserved-byte-{off}", patch(extend(b"k", 30000, 8, 7), off, 1))
    for length in (0, 129):
        bad(f"who-key-length-{length}", who(b"k" * length, 7))
    for off in (*range(2, 8), *range(16, 24)):
        bad(f"who-reserved-byte-{off}", patch(who(b"k", 7), off, 1))
    bad("nodes-key-length-1", patch(nodes(7), 1, 1) + b"k")
    for off in (*range(2, 8), *range(16, 24)):
        bad(f"nodes-reserved-byte-{off}", patch(nodes(7), off, 1))

    rejected: list[Vector] = []

    def over(name: str, frame: bytes, code: int, owner: int) -> None:
        rejected.append(
            {
                "name": name,
                "hex": frame.hex(),
                "error": E_CODES[code],
                "code": code,
                "owner": str(owner),
                "connection": "lives",
            }
        )

    for wait in (3600001, 3600002, 0x7FFFFFFF, 0x80000000, 0xFFFFFFFF):
        over(f"wait-{wait}", acquire(b"k", wait, 30000, 7), INVALID_WAIT, 7)
    for lease in (0, 1, 999, 250001, 0x7FFFFFFF, 0x80000000, 0xFFFFFFFF):
        over(f"lease-{lease}", acquire(b"k", 5000, lease, 7), INVALID_LEASE, 7)
    over("acquire-owner-0", acquire(b"k", 5000, 30000, 0), INVALID_OWNER, 0)
    over("release-owner-0", release(b"k", 0, 42), INVALID_OWNER, 0)
    over("lead-wait-3600001", lead(b"k", 3600001, 30000, 7), INVALID_WAIT, 7)
    for lease in (999, 250001):
        over(f"lead-lease-{lease}", lead(b"k", 5000, lease, 7), INVALID_LEASE, 7)
    for lease in (999, 2073600001):  # An extension above 250 s, and of at most 24 days, asks for a mark.
        over(f"extend-lease-{lease}", extend(b"k", lease, 8, 7), INVALID_LEASE, 8)
    over("lead-owner-0", lead(b"k", 5000, 30000, 0), INVALID_OWNER, 0)
    over("extend-owner-0", extend(b"k", 30000, 0, 7), INVALID_OWNER, 0)
    over("lead-key-space", lead(b"a b", 5000, 30000, 7), INVALID_KEY, 7)
    over("extend-key-space", extend(b"a b", 30000, 8, 7), INVALID_KEY, 8)
    over("who-owner-0", who(b"k", 0), INVALID_OWNER, 0)
    over("who-key-space", who(b"a b", 7), INVALID_KEY, 7)
    bad_keys = [
        ("space", b"a b"),
        ("only-space", b" "),
        ("nul", b"a\x00b"),
        ("tab", b"a\tb"),
        ("newline", b"a\nb"),
        ("carriage-return", b"a\r"),
        ("0x1f", b"\x1fa"),
        ("delete", b"a\x7f"),
        ("lone-continuation", b"a\x80"),
        ("0xff", b"\xff"),
        ("0xc1", b"\xc1\x81"),
        ("overlong-2", b"\xc0\xaf"),
        ("overlong-3", b"\xe0\x80\xaf"),
        ("overlong-4", b"\xf0\x80\x80\xaf"),
        ("surrogate", b"\xed\xa0\x80"),
        ("above-10ffff", b"\xf4\x90\x80\x80"),
        ("truncated-2", b"a\xc3"),
        ("truncated-3", b"a\xe2\x82"),
        ("truncated-4", b"a\xf0\x9f\x94"),
        ("truncated-at-128", b"a" * 127 + b"\xc3"),
        ("space-at-128", b"a" * 127 + b" "),
    ]
    for n, k in bad_keys:
        over("acquire-key-" + n, acquire(k, 5000, 30000, 7), INVALID_KEY, 7)
        over("release-key-" + n, release(k, 7, 42), INVALID_KEY, 7)

    # several frames in one buffer; "consumed" is the end of the last whole frame: the rest needs more bytes
    parts = [("acquire", acquire("鍵".encode(), 0, 1000, 1)), ("ping", ping(2)), ("release", release(KEYS[2][1], 3, 4))]
    whole = b"".join(f for _, f in parts)
    streams = [
        {"name": "three-frames", "hex": whole.hex(), "lengths": [len(f) for _, f in parts], "consumed": len(whole)},
        {
            "name": "three-frames-and-a-header-less-one-byte",
            "hex": (whole + ping(5)[:23]).hex(),
            "lengths": [len(f) for _, f in parts],
            "consumed": len(whole),
        },
        {"name": "header-without-its-key", "hex": acquire(b"key", 0, 1000, 1)[:24].hex(), "lengths": [], "consumed": 0},
        {"name": "key-less-one-byte", "hex": acquire(b"key", 0, 1000, 1)[:26].hex(), "lengths": [], "consumed": 0},
        {"name": "one-byte", "hex": "41", "lengths": [], "consumed": 0},
        {"name": "empty", "hex": "", "lengths": [], "consumed": 0},
    ]
    reply_parts = [
        reply("R", owner=1, token=9),
        reply("M", token=3, text=b"[::1]:5225"),
        reply("E", code=2, owner=4, text=b"bad key"),
        reply("A", ms=1, owner=5, token=10),
    ]
    whole = b"".join(reply_parts)
    reply_streams = [
        {"name": "four-replies", "hex": whole.hex(), "lengths": [len(f) for f in reply_parts], "consumed": len(whole)},
        {
            "name": "moved-without-its-address",
            "hex": reply("M", token=3, text=b"[::1]:5225")[:24].hex(),
            "lengths": [],
            "consumed": 0,
        },
    ]
    return {
        "protocol": "client v1 frames",
        "requests": requests,
        "replies": replies,
        **nodes_frames(),
        **lead_frames(),
        **who_frames(),
        "malformed": malformed,
        "rejected": rejected,
        "request_streams": streams,
        "reply_streams": reply_streams,
    }


# ------------------------------------------------------------- v1 handshake


def seed(label: str, n: int = 32) -> bytes:
    return hashlib.sha256(b"ticketing vectors: " + label.encode()).digest()[:n]


def nonce_of(label: str) -> bytes:
    return base64.urlsafe_b64encode(seed(label)).rstrip(b"=")


def mac(token: bytes, *parts: bytes) -> bytes:
    return hmac.new(token, b"".join(parts), hashlib.sha256).digest()


def client_proof(token: bytes, nonce: bytes, cnonce: bytes, binding: bytes, name: bytes = b"") -> bytes:
    return mac(token, b"ticketing v1 client\0", nonce, cnonce, binding, name)


def server_proof(token: bytes, nonce: bytes, cnonce: bytes, binding: bytes) -> bytes:
    return mac(token, b"ticketing v1 server\0", cnonce, nonce, binding)


def client_hello(proof: bytes, cnonce: bytes, name: bytes = b"", reserved: int = 0) -> bytes:
    return struct.pack(">BBH", 1, len(name), reserved) + cnonce + proof + name


def welcome(role: int, inflight: int, domain: bytes, proof: bytes, leader: bytes) -> bytes:
    return struct.pack(">BBHI", 1, role, len(leader), inflight) + domain + proof + leader


def v1_handshake() -> Vector:
    tokens = [
        ("empty-token", b""),
        ("ascii-token", b"correct horse battery staple"),
        ("one-byte-token", b"x"),
        ("utf8-token", "비밀-ключ".encode()),
        ("binary-token", bytes(range(256))),
        ("token-with-nul", b"a\0b"),
        ("64-byte-token", b"T" * 64),
        ("65-byte-token", b"T" * 65),
    ]
    cases: list[Vector] = []

    def case(
        name: str, token: bytes, binding: bytes, role: int, inflight: int, leader: bytes, client: bytes = b""
    ) -> None:
        nonce, cnonce, domain = nonce_of(name), seed(name + " client nonce"), seed(name + " domain", 16)
        cases.append(
            {
                "name": name,
                "token_hex": token.hex(),
                "greeting_hex": (b"SHA256 " + nonce + b"\n").hex(),
                "nonce": nonce.decode(),
                "client_nonce_hex": cnonce.hex(),
                "binding_hex": binding.hex(),
                "client_name": client.decode(),
                "client_name_hex": client.hex(),
                "domain_hex": domain.hex(),
                "role": role,
                "max_in_flight": inflight,
                "leader": leader.decode(),
                "client_proof_hex": client_proof(token, nonce, cnonce, binding, client).hex(),
                "server_proof_hex": server_proof(token, nonce, cnonce, binding).hex(),
                "client_hello_hex": client_hello(
                    client_proof(token, nonce, cnonce, binding, client), cnonce, client
                ).hex(),
                "welcome_hex": welcome(
                    role, inflight, domain, server_proof(token, nonce, cnonce, binding), leader
                ).hex(),
            }
        )

    for name, token in tokens:
        case(name, token, b"", 1, 65536, b"")
        case(name + "-tls", token, seed(name + " exporter"), 1, 65536, b"")
    for name, client in (
        ("client-name", b"billing@host1[4211]"),
        ("client-name-1-byte", b"x"),
        ("client-name-64-bytes", b"n" * 64),
        ("client-name-utf8", "계산-ß 🔒".encode()),
        ("client-name-64-bytes-utf8", "🔒".encode() * 16),
    ):
        case(name, b"secret", b"", 1, 65536, b"", client)
        case(name + "-tls", b"secret", seed(name + " exporter"), 1, 65536, b"", client)
    case("follower-knows-leader", b"secret", b"", 2, 65536, b"10.0.0.2:5225")
    case("follower-leader-ipv6", b"secret", b"", 2, 1024, b"[2001:db8::2]:5225")
    case("follower-leader-name", b"secret", seed("binding"), 2, 1, b"node-2.example.internal:5225")
    case("follower-knows-no-leader", b"secret", b"", 2, 65536, b"")
    case("leader-serving", b"secret", b"", 1, 0xFFFFFFFF, b"")
    for name, cert in (("certificate", b"a certificate"), ("certificate-and-name", b"another certificate")):
        bound = b"\0" + hashlib.sha256(cert).digest()  # for languages without a TLS exporter
        case(name + "-binding", b"secret", bound, 1, 65536, b"", b"billing" if "name" in name else b"")
    case("longest-leader", b"secret", b"", 2, 65536, b"h" * 249 + b":65535")

    token, nonce, cnonce, binding = b"secret", nonce_of("wrong"), seed("wrong client nonce"), seed("wrong exporter")
    right = client_proof(token, nonce, cnonce, b"")
    wrong_client: list[Vector] = []

    def wc(name: str, proof: bytes, note: str, server_binding: bytes = b"", client: bytes = b"") -> None:
        wrong_client.append(
            {
                "name": name,
                "note": note,
                "token_hex": token.hex(),
                "nonce": nonce.decode(),
                "binding_hex": server_binding.hex(),
                "client_hello_hex": client_hello(proof, cnonce, client).hex(),
                "accepted": False,
                "error": "auth_failed",
                "code": 6,
            }
        )

    wc("zeros", bytes(32), "all zero")
    wc("first-bit", bytes([right[0] ^ 0x80]) + right[1:], "one bit of the right proof changed")
    wc("last-bit", right[:-1] + bytes([right[-1] ^ 1]), "one bit of the right proof changed")
    wc("other-token", client_proof(b"Secret", nonce, cnonce, b""), "made with another token")
    wc("empty-token", client_proof(b"", nonce, cnonce, b""), "made with the empty token")
    wc("token-and-newline", client_proof(b"secret\n", nonce, cnonce, b""), "made with the token and a newline")
    wc("other-nonce", client_proof(token, nonce_of("another"), cnonce, b""), "a proof recorded on another connection")
    wc(
        "other-client-nonce",
        client_proof(token, nonce, seed("another client nonce"), b""),
        "made for another client nonce",
    )
    wc("server-label", mac(token, b"ticketing v1 server\0", nonce, cnonce, b""), "the server's label")
    wc("server-proof", server_proof(token, nonce, cnonce, b""), "the server's own proof reflected")
    wc("no-terminating-nul", mac(token, b"ticketing v1 client", nonce, cnonce, b""), "label without its 0 byte")
    wc("nonces-swapped", mac(token, b"ticketing v1 client\0", cnonce, nonce, b""), "nonces in the server's order")
    wc(
        "decoded-nonce",
        client_proof(token, base64.urlsafe_b64decode(nonce + b"="), cnonce, b""),
        "32 raw bytes in place of the 43 characters",
    )
    wc("sha256-not-hmac", hashlib.sha256(token + b"ticketing v1 client\0" + nonce + cnonce).digest(), "plain hash")
    wc("v0-digest", hashlib.sha256(token + nonce).digest(), "the v0 digest")
    wc("binding-missing", right, "the server is on TLS, the proof has no binding", server_binding=binding)
    wc(
        "binding-on-plaintext",
        client_proof(token, nonce, cnonce, binding),
        "the proof has a binding, the server is on plaintext",
    )
    wc(
        "other-binding",
        client_proof(token, nonce, cnonce, seed("another exporter")),
        "relayed: another TLS session's binding",
        server_binding=binding,
    )

    wc("name-not-in-the-proof", right, "a name put behind a proof without one", client=b"billing")
    wc(
        "name-changed",
        client_proof(token, nonce, cnonce, b"", b"billing"),
        "another name than the one proved",
        client=b"Billing",
    )
    wc("name-cut", client_proof(token, nonce, cnonce, b"", b"billing"), "the name cut by one byte", client=b"billin")
    wc(
        "name-in-front-of-the-binding",
        mac(token, b"ticketing v1 client\0", nonce, cnonce, b"billing", binding),
        "name and binding swapped",
        server_binding=binding,
        client=b"billing",
    )

    sright = server_proof(token, nonce, cnonce, b"")
    domain = seed("wrong domain", 16)
    wrong_server: list[Vector] = []

    def ws(name: str, proof: bytes, note: str, client_binding: bytes = b"") -> None:
        wrong_server.append(
            {
                "name": name,
                "note": note,
                "token_hex": token.hex(),
                "nonce": nonce.decode(),
                "client_nonce_hex": cnonce.hex(),
                "binding_hex": client_binding.hex(),
                "welcome_hex": welcome(1, 65536, domain, proof, b"").hex(),
                "accepted": False,
            }
        )

    ws("zeros", bytes(32), "all zero")
    ws("first-bit", bytes([sright[0] ^ 0x80]) + sright[1:], "one bit of the right proof changed")
    ws("last-bit", sright[:-1] + bytes([sright[-1] ^ 1]), "one bit of the right proof changed")
    ws("other-token", server_proof(b"Secret", nonce, cnonce, b""), "a server with another token")
    ws("empty-token", server_proof(b"", nonce, cnonce, b""), "a server with no token")
    ws("client-label", mac(token, b"ticketing v1 client\0", cnonce, nonce, b""), "the client's label")
    ws("client-proof", right, "the client's proof reflected")
    ws("nonces-swapped", mac(token, b"ticketing v1 server\0", nonce, cnonce, b""), "nonces in the client's order")
    ws(
        "other-client-nonce",
        server_proof(token, nonce, seed("another client nonce"), b""),
        "a welcome recorded on another connection",
    )
    ws("binding-missing", sright, "relayed: the client is on TLS, the proof has no binding", client_binding=binding)
    ws("other-binding", server_proof(token, nonce, cnonce, seed("another exporter")), "relayed", client_binding=binding)

    accepted_tokens = [b"old secret", b"new secret", b"third"]
    rotation: list[Vector] = []
    for i, t in enumerate(accepted_tokens):
        n, c = nonce_of(f"rotation {i}"), seed(f"rotation {i} client nonce")
        rotation.append(
            {
                "name": f"token-{i}",
                "server_tokens_hex": [t.hex() for t in accepted_tokens],
                "client_token_hex": t.hex(),
                "nonce": n.decode(),
                "client_nonce_hex": c.hex(),
                "binding_hex": "",
                "matches": i,
                "client_hello_hex": client_hello(client_proof(t, n, c, b""), c).hex(),
                "server_proof_hex": server_proof(t, n, c, b"").hex(),
            }
        )
    n, c = nonce_of("rotation none"), seed("rotation none client nonce")
    rotation.append(
        {
            "name": "none",
            "server_tokens_hex": [t.hex() for t in accepted_tokens],
            "client_token_hex": b"old secret,new secret".hex(),
            "nonce": n.decode(),
            "client_nonce_hex": c.hex(),
            "binding_hex": "",
            "matches": -1,
            "client_hello_hex": client_hello(client_proof(b"old secret,new secret", n, c, b""), c).hex(),
            "server_proof_hex": None,
        }
    )

    malformed_hellos: list[Vector] = []
    for name, hello in (
        ("name-length-65", client_hello(client_proof(token, nonce, cnonce, b"", b"n" * 65), cnonce, b"n" * 65)),
        ("name-length-255", client_hello(client_proof(token, nonce, cnonce, b"", b"n" * 255), cnonce, b"n" * 255)),
        ("reserved-byte-2", client_hello(right, cnonce, reserved=0x0100)),
        ("reserved-byte-3", client_hello(right, cnonce, reserved=1)),
    ):
        malformed_hellos.append(
            {
                "name": name,
                "token_hex": token.hex(),
                "nonce": nonce.decode(),
                "client_hello_hex": hello.hex(),
                "error": "malformed",
                "code": MALFORMED,
                "connection": "closes",
            }
        )

    # the client's first byte: v1, v0 or neither
    b64 = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    first = [{"byte_hex": f"{b:02x}", "version": "v1" if b == 1 else "v0" if b in b64 else None} for b in range(256)]
    return {
        "protocol": "client v1 handshake",
        "cases": cases,
        "rotation": rotation,
        "wrong_client_proofs": wrong_client,
        "wrong_server_proofs": wrong_server,
        "malformed_hellos": malformed_hellos,
        "first_byte": first,
        "errors": [
            {"name": "auth_failed", "code": 6, "reply_hex_prefix": "45"},
            {"name": "unsupported_version", "code": 7, "reply_hex_prefix": "45"},
        ],
    }


# ---------------------------------------------------------------- v0 lines


def v0_acquire(key: bytes, wait: int, lease: int) -> bytes:
    return b"A" + struct.pack(">HH", wait, lease) + key + b"\n"


def v0() -> Vector:
    digests: list[Vector] = []
    for name, token in [
        ("empty-token", b""),
        ("ascii-token", b"correct horse battery staple"),
        ("utf8-token", "비밀-ключ".encode()),
        ("binary-token", bytes(range(256))),
        ("token-with-newline", b"a\nb"),
    ]:
        nonce = nonce_of("v0 " + name)
        digest = base64.urlsafe_b64encode(hashlib.sha256(token + nonce).digest()).rstrip(b"=")
        digests.append(
            {
                "name": name,
                "token_hex": token.hex(),
                "greeting_hex": (b"SHA256 " + nonce + b"\n").hex(),
                "nonce": nonce.decode(),
                "digest_line_hex": (digest + b"\n").hex(),
            }
        )
    nonce = nonce_of("v0 wrong")
    right = base64.urlsafe_b64encode(hashlib.sha256(b"secret" + nonce).digest()).rstrip(b"=")
    wrong: list[Vector] = []
    for name, line in [
        ("other-token", base64.urlsafe_b64encode(hashlib.sha256(b"Secret" + nonce).digest()).rstrip(b"=")),
        ("padded", right + b"="),
        ("one-character-short", right[:-1]),
        ("one-character-long", right + b"A"),
        (
            "decoded-nonce",
            base64.urlsafe_b64encode(
                hashlib.sha256(b"secret" + base64.urlsafe_b64decode(nonce + b"=")).digest()
            ).rstrip(b"="),
        ),
        ("first-character", (b"A" if right[:1] != b"A" else b"B") + right[1:]),
        ("hex", hashlib.sha256(b"secret" + nonce).hexdigest().encode()),
    ]:
        wrong.append(
            {
                "name": name,
                "token_hex": b"secret".hex(),
                "nonce": nonce.decode(),
                "digest_line_hex": (line + b"\n").hex(),
                "accepted": False,
                "reply_hex": b"Eauth_failed\n".hex(),
            }
        )

    requests: list[Vector] = []

    def ra(name: str, key: bytes, wait: int, lease: int) -> None:
        requests.append(
            {
                "name": name,
                "op": "acquire",
                **keyfields(key),
                "wait_s": wait,
                "lease_s": lease,
                "hex": v0_acquire(key, wait, lease).hex(),
            }
        )

    ra("acquire", b"order-1234", 5, 30)
    ra("wait-0-means-as-long-as-it-takes", b"k", 0, 30)
    ra("lease-min", b"k", 1, 1)
    ra("lease-max", b"k", 1, 250)
    ra("wait-3600", b"k", 3600, 30)
    ra("wait-and-lease-contain-0x0a", b"k", 0x0A0A, 0x000A)
    ra("wait-low-byte-0x0a", b"k", 10, 10)
    ra("wait-high-byte-0x0a", b"k", 0x0A00, 1)
    for n, k in KEYS:
        ra("acquire-key-" + n, k, 5, 30)
        requests.append({"name": "release-key-" + n, "op": "release", **keyfields(k), "hex": (b"R" + k + b"\n").hex()})
    requests.append({"name": "keep-alive", "op": "keepalive", "hex": "0a"})

    replies: list[Vector] = []

    def rp(
        name: str, op: str, raw: bytes, key: bytes | None = None, token: int | None = None, text: str | None = None
    ) -> None:
        replies.append(
            {
                "name": name,
                "op": op,
                **(keyfields(key) if key is not None else {"key": None, "key_hex": None}),
                "token": None if token is None else str(token),
                "text": text,
                "hex": raw.hex(),
            }
        )

    for name, number in [
        ("granted", 0x000100000000002A),
        ("granted-token-low-byte-0x0a", 0x000100000000000A),
        ("granted-token-all-0x0a", 0x0A0A0A0A0A0A0A0A),
        ("granted-token-max", U64),
        ("granted-token-first-byte-0x0a", 0x0A00000000000001),
    ]:
        rp(name, "A", b"A" + struct.pack(">Q", number) + b"order-1234\n", b"order-1234", number)
    rp("granted-128-byte-key", "A", b"A" + struct.pack(">Q", 7) + KEYS[2][1] + b"\n", KEYS[2][1], 7)
    for name, op, k in [
        ("timed-out", "T", b"k"),
        ("released", "R", "鍵/주문-1234".encode()),
        ("not-held", "N", KEYS[2][1]),
    ]:
        rp(name, op, op.encode() + k + b"\n", k)
    rp("timed-out-192-byte-key-part", "T", b"T" + b"k" * 192 + b"\n", b"k" * 192)
    for name, addr in [
        ("moved-ipv4", "10.0.0.2:5225"),
        ("moved-ipv6", "[2001:db8::2]:5225"),
        ("moved-name", "node-2.example.internal:5225"),
    ]:
        rp(name, "M", b"M" + addr.encode() + b"\n", text=addr)
    for reason in (
        "not_active",
        "no_leader",
        "auth_failed",
        "malformed",
        "invalid_lease",
        "invalid_key",
        "too_many_connections",
    ):
        rp("error-" + reason, "E", b"E" + reason.encode() + b"\n", text=reason)
    rp("keep-alive", "keepalive", b"\n")

    malformed = [
        {"name": "release-key-part-193", "hex": (b"R" + b"k" * 193 + b"\n").hex()},
        {"name": "acquire-key-part-193", "hex": v0_acquire(b"k" * 193, 5, 30).hex()},
        {"name": "release-key-part-193-no-newline-yet", "hex": (b"R" + b"k" * 193).hex()},
        {"name": "acquire-key-part-193-no-newline-yet", "hex": v0_acquire(b"k" * 193, 5, 30)[:-1].hex()},
        {"name": "release-key-part-4096-no-newline", "hex": (b"R" + b"k" * 4096).hex()},
    ]
    for m in malformed:
        m.update(error="malformed", reply_hex=b"Emalformed\n".hex(), connection="closes")

    rejected: list[Vector] = []

    def rj(name: str, frame: bytes, key: bytes, reason: str, then: bytes) -> None:
        rejected.append(
            {
                "name": name,
                "hex": frame.hex(),
                **keyfields(key),
                "error": reason,
                "reply_hex": (b"E" + reason.encode() + b"\n" + then).hex(),
                "connection": "lives",
            }
        )

    for lease in (0, 251, 252, 0x0A0A, 0xFFFF):
        rj(f"lease-{lease}", v0_acquire(b"k", 5, lease), b"k", "invalid_lease", b"Tk\n")

    streams: list[Vector] = []

    def st(name: str, raw: bytes, lengths: list[int]) -> None:
        streams.append({"name": name, "hex": raw.hex(), "lengths": lengths, "consumed": sum(lengths)})

    a = v0_acquire(b"k", 0x0A0A, 0x0A0A)
    st("newlines-inside-the-fixed-part", a + b"\n" + b"Rk\n" + v0_acquire(b"x", 10, 10), [len(a), 1, 3, 7])
    st("acquire-without-its-newline", b"A\x00\x0a\x00\x0ak", [])
    st("acquire-cut-in-the-fixed-part", b"A\x00\x0a\x00", [])
    st("release-cut", b"Rke", [])
    rstreams: list[Vector] = []
    g = b"A" + b"\n" * 8 + b"k\n"
    raw = g + b"\n" + b"Tx\n" + b"M[::1]:5225\n" + b"Rk\n"
    rstreams.append(
        {
            "name": "replies-with-newlines-in-the-token",
            "hex": raw.hex(),
            "lengths": [len(g), 1, 3, 12, 3],
            "consumed": len(raw),
        }
    )
    rstreams.append({"name": "granted-cut-in-the-token", "hex": (b"A" + b"\n" * 7).hex(), "lengths": [], "consumed": 0})
    return {
        "protocol": "client v0 lines",
        "digests": digests,
        "wrong_digests": wrong,
        "requests": requests,
        "replies": replies,
        "malformed": malformed,
        "rejected": rejected,
        "request_streams": streams,
        "reply_streams": rstreams,
    }


def view_passwords() -> Vector:
    """Follows the section "Admin endpoint" of docs/reference/reference.md."""

    def case(name: str, secret: str, key: str | None) -> Vector:
        password = ""
        if key is not None:
            digest = mac(key.encode(), b"ticketing view\0")
            password = "tkv1." + base64.urlsafe_b64encode(digest).decode().rstrip("=")
        return {"name": name, "secret": secret, "password": password}

    billing = "tk-only:billing/@0123456789abcdef"
    several = "tk-only:billing/+invoice-+migrations@" + nonce_of("view").decode()
    return {
        "cases": [
            case("one-prefix", billing, billing),
            case("longer-than-a-block-of-sha256", several, several),
            case("white-space-is-trimmed", f" {billing}\r\n", billing),
            case("quotes-are-a-part-of-the-secret", f'"{billing}"', f'"{billing}"'),
            case("malformed", "tk-only:billing/@short", None),
            case("no-prefixes", "0123456789abcdef", None),
            case("empty", "", None),
        ],
    }


def main() -> int:
    parser = argparse.ArgumentParser(description="Writes the test vectors of the client protocol.")
    parser.add_argument("--check", action="store_true", help="write nothing; exit 1 if a file would change")
    check = parser.parse_args().check
    files = {
        "wire/testdata/client-v1-frames.json": v1_frames,
        "wire/testdata/client-v0.json": v0,
        "auth/testdata/client-v1-handshake.json": v1_handshake,
        "auth/testdata/client-view-passwords.json": view_passwords,
    }
    status = 0
    for name, make in files.items():
        data = (json.dumps(make(), indent=1, ensure_ascii=True) + "\n").encode()
        path = ROOT / name
        if path.exists() and path.read_bytes() == data:
            print(f"same: {name}")
        elif check:
            print(f"differs: {name}. Change wire/testdata/generate.py, not this file, and run it.")
            status = 1
        else:
            path.write_bytes(data)
            print(f"written: {name}")
    return status


if __name__ == "__main__":
    sys.exit(main())
