"""Host names, authorities and PEM files, against the cases that all clients share. TLS runs in memory."""

import contextlib
import re
import ssl

from ticketing_locks._native import tls
from ticketing_locks._native.handshake import Refused
from ticketing_locks._native.settings import Settings

from .rig import Case, vectors

CASES = vectors("auth/testdata/certificates.json")
BLOCKS = CASES["blocks"]


class SharedCertificatesTest(Case):
    def test_host_names(self):
        self.check("host_names")

    def test_authorities(self):
        self.check("authorities")

    def test_ca_files(self):
        self.check("ca_files")

    def test_client_files(self):
        self.check("client_files")

    def check(self, section):
        for row in CASES[section]:
            case = {**CASES["defaults"], **row}
            with self.subTest(case["name"]):
                result, message = self.connect(case)
                if result != "connects" and (cause := case.get("refused_by", {}).get("python")):
                    case.update(result=result, says=cause)
                if result == "connects" and case["result"] == "unusable" and "python" in case.get("accepted_by", []):
                    continue
                self.assertEqual(result, case["result"], message)
                self.assertIn(case.get("says", ""), message)

    def connect(self, case):
        files = [name for name in ("ca", "client_cert", "client_key") if name in case]
        try:
            settings = Settings({f"TICKETING_TLS_{name.upper()}": self.save(case, case[name]) for name in files})
        except ValueError as error:
            return "unusable", str(error)
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        server = self.server_context(case).wrap_bio(incoming, outgoing, server_side=True)
        try:
            client = tls.Session(settings.tls_context(), case["host"])
            while not client.decrypt(outgoing.read()):
                incoming.write(client.encrypt(b""))
                with contextlib.suppress(ssl.SSLWantReadError):
                    server.write(b"!")
        except Refused as error:
            return "distrusted", str(error)
        return "connects", ""

    def save(self, case, template):
        parts = {**BLOCKS, "repeated": case["repeated"] * case["times"]}
        path = self.folder() / "file.pem"
        path.write_bytes(re.sub(r"\{(\w+)\}", lambda match: parts[match[1]], template).encode(case["encoding"]))
        return str(path)

    def server_context(self, case):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.set_ciphers("DEFAULT@SECLEVEL=0")  # The server must show weak certificates, too.
        path = self.folder() / "server.pem"
        path.write_text("".join(BLOCKS[name] for name in [*case["server"], "server_key"]))
        context.load_cert_chain(path)
        if "client_cert" in case:
            context.verify_mode = ssl.CERT_REQUIRED
            context.load_verify_locations(cadata=BLOCKS["root"])
        return context
