"""TLS over buffers in memory, so that threads and event loops use it alike."""

from __future__ import annotations

import contextlib
import os
import ssl
import tempfile
from collections.abc import Iterator
from typing import Any

from . import identity, pem
from .handshake import ConnectError, Refused

MAX_FILE_BYTES = 4 << 20

_KEY_LABELS = ("PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY")
# Parts of a certificate in DER: its version field, and the identifier of the extension basicConstraints.
_VERSION_3 = bytes.fromhex("a003020102")
_BASIC_CONSTRAINTS = bytes.fromhex("0603551d13")


def new_context(ca: bytes | None, certificate: bytes | None, key: bytes | None, insecure: bool) -> ssl.SSLContext:
    """Returns the context for the contents of PEM files. Raises ValueError."""
    kind = ssl.SSLContext if ca is None else _standard_context_class()
    context = kind(ssl.PROTOCOL_TLS_CLIENT)  # TLS 1.2 or later
    context.check_hostname = False  # Session checks the name, by the same rules as the other clients.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # An intermediate CA may be trusted, as in other clients.
    if insecure:
        context.verify_mode = ssl.CERT_NONE
    try:
        if ca is not None:
            _load_authorities(context, ca)
        elif not insecure:
            context.load_default_certs()
        if certificate is not None and key is not None:
            _load_pair(context, certificate, key)
    except OSError as error:
        raise ValueError(f"OpenSSL cannot use the files: {error}") from error
    return context


def _standard_context_class() -> type[ssl.SSLContext]:
    """Returns Python's own SSLContext. truststore replaces it with a subclass that also trusts the system's CAs."""
    standard = next(kind for kind in ssl.SSLContext.__mro__ if kind.__module__ == "ssl")
    # Python's setters look up the name ssl.SSLContext, and call themselves for ever if it stands for a subclass.
    setters = {name: getattr(standard.__base__, name) for name in ("verify_flags", "verify_mode")}
    return type("SSLContext", (standard,), setters)


def _load_authorities(context: ssl.SSLContext, content: bytes) -> None:
    """Trusts each certificate that can be read. A bundle is of use without its damaged ones."""
    for block in dict.fromkeys(pem.read_blocks(content)):
        if block.label == "CERTIFICATE" and not block.headers and pem.is_one_value(block.der):
            with contextlib.suppress(ssl.SSLError):
                context.load_verify_locations(cadata=block.der)
    if not context.cert_store_stats()["x509"]:
        raise _no_block("CERTIFICATE")


def _load_pair(context: ssl.SSLContext, certificates: bytes, keys: bytes) -> None:
    """Loads the client's chain of certificates, and the first key."""
    chain = "".join(block.text() for block in pem.read_blocks(certificates) if block.label == "CERTIFICATE")
    key = next((block for block in pem.read_blocks(keys) if f" {block.label}".endswith(" PRIVATE KEY")), None)
    if not chain or key is None:
        raise _no_block("PRIVATE KEY" if chain else "CERTIFICATE")
    if "ENCRYPTED" in key.label + key.headers:
        raise ValueError("the key is encrypted; decrypt it with `openssl pkey`")
    failures = []
    for label in _KEY_LABELS:  # Some tools write the wrong label.
        try:
            with _path_of(chain + pem.Block(label, key.der).text()) as path:
                context.load_cert_chain(path, password="")  # Without a password, OpenSSL might ask the terminal.
            return
        except ssl.SSLError as error:
            failures.append(error)
    raise ValueError(
        "the first key does not belong to the first certificate, or a block is damaged or too weak for OpenSSL: "
        + ", ".join(dict.fromkeys(str(failure.reason) for failure in failures if failure.reason))
    ) from failures[0]


def _no_block(label: str) -> ValueError:
    return ValueError(f"a file has no usable block `-----BEGIN {label}-----`; it must be PEM, saved as UTF-8")


@contextlib.contextmanager
def _path_of(text: str) -> Iterator[str]:
    """Yields a private file with the text, because ssl takes a key only from a file. On Linux it is in memory."""
    if hasattr(os, "memfd_create") and os.path.isdir("/proc/self/fd"):
        with open(os.memfd_create("key"), "w") as memory:
            print(text, file=memory, flush=True)
            yield f"/proc/self/fd/{memory.fileno()}"
    else:
        with tempfile.NamedTemporaryFile("w") as file:
            print(text, file=file, flush=True)
            yield file.name


class Session:
    """One TLS session. Its methods raise ConnectError."""

    def __init__(self, context: ssl.SSLContext, host: str) -> None:
        self.certificate = b""  # the server's, in DER; empty until the handshake is over
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._host = host
        self._ssl = context.wrap_bio(self._incoming, self._outgoing, server_hostname=identity.server_name(host))

    def decrypt(self, data: bytes) -> bytes:
        """Takes bytes from the socket, and returns the plaintext that is whole."""
        self._incoming.write(data)
        plaintext = b""
        try:
            if not self.certificate:
                self._ssl.do_handshake()
                if self._ssl.context.verify_mode != ssl.CERT_NONE:
                    self._check_server()
                self.certificate = self._ssl.getpeercert(binary_form=True) or b""
            while record := self._ssl.read(16384):
                plaintext += record
        except (ssl.SSLWantReadError, ssl.SSLZeroReturnError):
            pass
        except ssl.SSLError as error:
            raise _explain(error) from error
        return plaintext

    def encrypt(self, plaintext: bytes | bytearray) -> bytes:
        """Returns all bytes for the socket, those of the handshake too."""
        try:
            if plaintext:
                self._ssl.write(plaintext)
        except ssl.SSLError as error:
            raise _explain(error) from error
        return self._outgoing.read()

    def _check_server(self) -> None:
        """Makes the checks that are left when OpenSSL has verified the chain."""
        details: dict[str, Any] = self._ssl.getpeercert() or {}
        alt_names = details.get("subjectAltName", ())
        if not identity.is_certified(self._host, alt_names):
            names = ", ".join(name for kind, name in alt_names if kind in ("DNS", "IP Address")) or "no name"
            raise Refused(
                f"TLS: the server's certificate: Hostname mismatch: it is valid for {names}, "
                f"not for {self._host} (the host must be in its subjectAltName; the CN does not count)"
            )
        # OpenSSL takes a root for a CA by its keyUsage alone. The chain has a public method only since Python 3.13.
        inner = getattr(self._ssl, "_sslobj", None)
        for issuer in getattr(inner, "get_verified_chain", list)()[1:]:
            der = ssl.PEM_cert_to_DER_cert(issuer.public_bytes())
            if _VERSION_3 in der[:16] and _BASIC_CONSTRAINTS not in der:
                raise Refused("TLS: the server's certificate: its CA lacks basicConstraints (see TICKETING_TLS_CA)")


def _explain(error: ssl.SSLError) -> ConnectError:
    reason = getattr(error, "reason", None) or str(error)
    if isinstance(error, ssl.SSLCertVerificationError):
        return Refused(f"TLS: the server's certificate: {error.verify_message} (see TICKETING_TLS_CA)")
    if "ALERT" in reason:
        return Refused(f"TLS: the server says {reason} (see TICKETING_TLS_CLIENT_CERT and TICKETING_TLS_CLIENT_KEY)")
    if reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return ConnectError(f"TLS: {reason}: if the server speaks plaintext, unset the TICKETING_TLS_ variables")
    return ConnectError(f"TLS: {reason}")
