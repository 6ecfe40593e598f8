"""TLS over buffers in memory, so that threads and event loops use it alike."""

from __future__ import annotations

import contextlib
import os
import re
import ssl
import tempfile
from collections.abc import Iterator

from .._values import trim
from .files import decode_utf16
from .handshake import ConnectError, Refused

MAX_FILE_BYTES = 4 << 20

_PEM_BLOCK = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \1-----", re.DOTALL)


def new_context(ca: bytes | None, certificate: bytes | None, key: bytes | None, insecure: bool) -> ssl.SSLContext:
    """Returns the context for the contents of PEM files. Raises ValueError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # TLS 1.2 or later
    context.hostname_checks_common_name = False
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # An intermediate CA may be trusted, as in other clients.
    if insecure:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    try:
        if ca is not None:
            context.load_verify_locations(cadata=_blocks(ca, "CERTIFICATE"))
        elif not insecure:
            context.load_default_certs()
        if certificate is not None and key is not None:
            with _path_of(_blocks(certificate, "CERTIFICATE") + _blocks(key, "PRIVATE KEY")) as path:
                context.load_cert_chain(path, password=_refuse_password)
    except OSError as error:
        raise ValueError(f"OpenSSL cannot use the files: {error}") from None
    return context


def _blocks(content: bytes, kind: str) -> str:
    """Returns the PEM blocks of a kind, without indentation, byte order marks and the text between them."""
    text = decode_utf16(content) or content.decode(errors="replace")
    lines = []
    for label, body in _PEM_BLOCK.findall(text):
        if label.endswith(kind):
            lines += [f"-----BEGIN {label}-----", *filter(None, map(trim, body.splitlines())), f"-----END {label}-----"]
    if not lines:
        raise ValueError(f"a file has no block `-----BEGIN {kind}-----`; it must be in PEM")
    return "\n".join(lines).encode("ascii", "replace").decode() + "\n"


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


def _refuse_password() -> bytes:
    raise ValueError("the key is encrypted; decrypt it with `openssl pkey`")


class Session:
    """One TLS session. Its methods raise ConnectError."""

    def __init__(self, context: ssl.SSLContext, host: str) -> None:
        self.certificate = b""  # the server's, in DER; empty until the handshake is over
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        try:
            name = host.partition("%")[0].removesuffix(".")
            self._ssl = context.wrap_bio(self._incoming, self._outgoing, server_hostname=name)
        except ValueError as error:
            raise ConnectError(f"TLS: {error}") from None

    def decrypt(self, data: bytes) -> bytes:
        """Takes bytes from the socket, and returns the plaintext that is whole."""
        self._incoming.write(data)
        plaintext = b""
        try:
            if not self.certificate:
                self._ssl.do_handshake()
                self.certificate = self._ssl.getpeercert(binary_form=True) or b""
            while record := self._ssl.read(16384):
                plaintext += record
        except (ssl.SSLWantReadError, ssl.SSLZeroReturnError):
            pass
        except ssl.SSLError as error:
            raise _explain(error) from None
        return plaintext

    def encrypt(self, plaintext: bytes | bytearray) -> bytes:
        """Returns all bytes for the socket, those of the handshake too."""
        try:
            if plaintext:
                self._ssl.write(plaintext)
        except ssl.SSLError as error:
            raise _explain(error) from None
        return self._outgoing.read()


def _explain(error: ssl.SSLError) -> ConnectError:
    reason = getattr(error, "reason", None) or str(error)
    if isinstance(error, ssl.SSLCertVerificationError):
        return Refused(f"TLS: the server's certificate: {error.verify_message} (see TICKETING_TLS_CA)")
    if "ALERT" in reason:
        return Refused(f"TLS: the server says {reason} (see TICKETING_TLS_CLIENT_CERT and TICKETING_TLS_CLIENT_KEY)")
    if reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return ConnectError(f"TLS: {reason}: if the server speaks plaintext, unset the TICKETING_TLS_ variables")
    return ConnectError(f"TLS: {reason}")
