"""The codec and the handshake, against the vectors that all implementations share."""

import struct
import unittest

from ticketing_locks import Invalid
from ticketing_locks._claim import Claim
from ticketing_locks._native import handshake, wire

from .rig import vectors

FRAMES = vectors("wire/testdata/client-v1-frames.json")
HANDSHAKES = vectors("auth/testdata/client-v1-handshake.json")


class FramesTest(unittest.TestCase):
    def test_requests(self):
        for case in FRAMES["requests"]:
            key, owner = bytes.fromhex(case.get("key_hex", "")), int(case["owner"])
            if case["op"] == "acquire":
                frame = wire.encode_acquire(key, owner, case["wait_ms"], case["lease_ms"], case["age_ms"])
                Claim(key.decode(), case["wait_ms"] / 1000, case["lease_ms"] / 1000, False, False).check()
            elif case["op"] == "release":
                frame = wire.encode_release(key, owner, int(case["token"]))
            else:
                frame = wire.encode_ping(owner)
            self.assertEqual(frame.hex(), case["hex"], case["name"])

    def test_lead_requests(self):
        for case in FRAMES["lead_requests"]:
            key, owner = bytes.fromhex(case["key_hex"]), int(case["owner"])
            if case["op"] == "lead":
                frame = wire.encode_acquire(key, owner, case["wait_ms"], case["lease_ms"], case["age_ms"], wire.LEAD)
            else:
                frame = wire.encode_extend(key, owner, case["lease_ms"], int(case["lead_owner"]))
            self.assertEqual(frame.hex(), case["hex"], case["name"])

    def test_what_a_server_rejects_is_not_sent(self):
        for case in FRAMES["rejected"]:
            frame = bytes.fromhex(case["hex"])
            if frame[0] == wire.ACQUIRE and case["error"] != "invalid_owner":
                wait, lease = struct.unpack_from(">4xI8xI", frame)
                with self.subTest(case["name"]), self.assertRaises(Invalid):
                    Claim(frame[24:].decode(errors="surrogateescape"), wait / 1000, lease / 1000, False, False).check()

    def test_replies(self):
        for case in FRAMES["replies"]:
            frame = bytes.fromhex(case["hex"])
            numbers = (case["code"], case["ms"], int(case["owner"]), int(case["token"]))
            self.assertEqual(decode(frame), ([(ord(case["op"]), case["text"].encode(), *numbers)], b""), case["name"])
            for length in range(len(frame)):
                self.assertEqual(decode(frame[:length]), ([], frame[:length]))

    def test_streams(self):
        for case in FRAMES["reply_streams"]:
            stream = bytes.fromhex(case["hex"])
            replies, rest = decode(stream)
            self.assertEqual((len(replies), rest), (len(case["lengths"]), stream[case["consumed"] :]))

    def test_only_hints_and_errors_have_a_text(self):
        self.assertRaises(wire.Malformed, decode, b"A\1" + bytes(23))


def decode(data):
    replies, rest = wire.decode_replies(data)
    return list(replies), rest


def begin(case):
    fields = ("token_hex", "client_name_hex", "client_nonce_hex", "binding_hex")
    return handshake.Handshake(*(bytes.fromhex(case[field]) for field in fields))


class HandshakeTest(unittest.TestCase):
    def test_byte_by_byte(self):
        for case in HANDSHAKES["cases"]:
            shake = begin(case)
            hello = b"".join(shake.receive(bytes([byte])) for byte in bytes.fromhex(case["greeting_hex"]))
            self.assertEqual(hello.hex(), case["client_hello_hex"], case["name"])
            for byte in bytes.fromhex(case["welcome_hex"]):
                self.assertIsNone(shake.welcome)
                shake.receive(bytes([byte]))
            welcome = (case["role"] == 1, case["max_in_flight"], bytes.fromhex(case["domain_hex"]), case["leader"])
            self.assertEqual(shake.welcome, welcome)

    def test_wrong_server_proofs(self):
        for case in HANDSHAKES["wrong_server_proofs"]:
            shake = begin({"client_name_hex": "", **case})
            shake.receive(f"SHA256 {case['nonce']}\n".encode())
            with self.subTest(case["name"]), self.assertRaises(handshake.Refused):
                shake.receive(bytes.fromhex(case["welcome_hex"]))

    def test_refusals(self):
        first = HANDSHAKES["cases"][0]
        for case in HANDSHAKES["errors"]:
            with self.assertRaises(handshake.Refused):
                begin(first).receive(bytes.fromhex(first["greeting_hex"]) + struct.pack(">cxH20x", b"E", case["code"]))
        for greeting, reason in (b"Etoo_many_connections\n", "too many"), (b"SSH-2.0\r\n", "no Ticketing server"):
            with self.assertRaisesRegex(handshake.ConnectError, reason):
                begin(first).receive(greeting)
