"""What the variables say about the servers. docs/reference/reference.md has the rules."""

from __future__ import annotations

import logging
import os
import re
import socket
import ssl
import sys
from collections.abc import Callable, Mapping, Sequence

from .. import _names
from .._quoting import escape
from .._values import clean_path, clean_value, parse_addresses, parse_bool, trim
from . import secrets, tls
from .files import Followed
from .handshake import MAX_NAME_BYTES

_CA, _CERTIFICATE, _KEY = "TICKETING_TLS_CA", "TICKETING_TLS_CLIENT_CERT", "TICKETING_TLS_CLIENT_KEY"
_NOT_IN_NAMES = re.compile(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff]")


class Settings:
    """`secret` and `tls_context` are functions, because their files are read again for each connection."""

    def __init__(self, environ: Mapping[str, str]) -> None:
        """Raises ValueError, which names the variable."""
        # The first line of a file from Notepad begins with a byte order mark. A name without one goes first.
        environ = {trim(name): environ.get(trim(name), text) for name, text in environ.items()}
        if misspelled := _names.misspelled_addrs(environ):
            raise ValueError(f"{misspelled} is set, and {_names.ADDRS} is not: rename it to {_names.ADDRS}")
        self.addresses = _parse(environ, _names.ADDRS, _addresses)
        self.has_default_address = not clean_value(environ.get(_names.ADDRS, ""))
        self._name = _parse(environ, "TICKETING_NAME", _name)
        self.secret = _read_secret(environ)
        self.tls_context = _read_tls(environ)
        if unknown := _names.unknown_variables(environ):
            names = escape(", ".join(unknown))
            logging.getLogger("ticketing_locks").warning("unknown variables are ignored: %s", names)

    def name(self) -> bytes:
        """Returns what operators see as the holder: by default program@host[pid]."""
        if self._name:
            return self._name
        arguments = getattr(sys, "argv", None) or [""]  # Python sets it to None before it runs the last destructors.
        program = os.path.basename(arguments[0])
        program = "python" if program in ("", "-", "-c") else program
        pid = f"[{os.getpid()}]".encode()
        name = _NOT_IN_NAMES.sub("", f"{program}@{socket.gethostname()}").encode()
        return name[: MAX_NAME_BYTES - len(pid)].decode(errors="ignore").encode() + pid


def _parse[Value](environ: Mapping[str, str], name: str, parse: Callable[[str], Value]) -> Value:
    try:
        return parse(environ.get(name, ""))
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None


def _addresses(text: str) -> list[str]:
    return parse_addresses(clean_value(text) or "127.0.0.1")


def _name(text: str) -> bytes:
    name = trim(text)
    if _NOT_IN_NAMES.search(name) or len(name.encode()) > MAX_NAME_BYTES:
        raise ValueError(f"use at most {MAX_NAME_BYTES} bytes of UTF-8 without control characters")
    return name.encode()


def _read_secret(environ: Mapping[str, str]) -> Callable[[], str]:
    variable, file_variable = "TICKETING_TOKEN", "TICKETING_TOKEN_FILE"
    in_variable, path = trim(environ.get(variable, "")), clean_path(environ.get(file_variable, ""))
    if in_variable and path:
        raise ValueError(f"{variable} and {file_variable}: both are set; unset one of them")
    if path:
        paths = {file_variable: path}
        return Followed(paths, secrets.MAX_FILE_BYTES, lambda contents: secrets.secret_of_file(contents[0])).latest
    if environ.get(file_variable) and not in_variable:
        raise ValueError(f"{file_variable}: it is blank; fill it in, or unset it")
    secret = _parse(environ, variable, secrets.secret_of_variable)
    return lambda: secret


def _read_tls(environ: Mapping[str, str]) -> Callable[[], ssl.SSLContext] | None:
    insecure = _parse(environ, "TICKETING_TLS_INSECURE", lambda text: parse_bool(clean_value(text) or "no"))
    paths = {name: path for name in (_CA, _CERTIFICATE, _KEY) if (path := clean_path(environ.get(name, "")))}
    if (_CERTIFICATE in paths) != (_KEY in paths):
        raise ValueError(f"{_CERTIFICATE} and {_KEY} are needed together; set both or neither")
    if not paths and not insecure:
        return None

    def parse(contents: Sequence[bytes]) -> ssl.SSLContext:
        files = dict(zip(paths, contents, strict=True))
        return tls.new_context(files.get(_CA), files.get(_CERTIFICATE), files.get(_KEY), insecure)

    return Followed(paths, tls.MAX_FILE_BYTES, parse).latest
