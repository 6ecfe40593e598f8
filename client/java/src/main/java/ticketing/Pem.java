package ticketing;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;

/**
 * Reads certificates and keys from a PEM file, by the rules of the Go client. A failure is an IllegalArgumentException
 * that says what to do.
 */
final class Pem {
    static final int MAX_FILE_BYTES = 4 << 20;

    private static final String BEGIN = "-----BEGIN ";
    private static final String END = "-----END ";
    private static final String DASHES = "-----";
    private static final Pattern BASE64 = Pattern.compile("[A-Za-z0-9+/]*+={0,2}");
    private static final int DER_SEQUENCE = 0x30;
    private static final int DER_OCTET_STRING = 0x04;
    private static final byte[] DER_ZERO = {0x02, 0x01, 0x00};

    private final String text;
    private final List<Block> blocks = new ArrayList<>();

    private record Block(String label, String headers, byte[] der) {}

    /** Finds the blocks that are whole. Damaged ones and other text are passed over. It looks at each line once. */
    Pem(byte[] content) {
        String decoded = new String(content, StandardCharsets.UTF_8);
        // A file that ends without a line break runs into the next one under cat(1).
        text = decoded.replace("\ufeff", "").replace(DASHES + BEGIN, DASHES + "\n" + BEGIN);
        List<String> lines = text.lines().filter(line -> !line.isEmpty()).map(Text::trim).toList();
        int begin = -1; // the first line of the block that has begun
        for (int i = 0; i < lines.size(); i++) {
            String line = lines.get(i);
            if (line.startsWith(BEGIN) && line.endsWith(DASHES)) {
                begin = i;
            } else if (begin >= 0 && line.startsWith(END)) {
                if (line.equals(END + lines.get(begin).substring(BEGIN.length()))) {
                    String label = line.substring(END.length(), line.length() - DASHES.length());
                    addBlock(label, lines.subList(begin + 1, i));
                }
                begin = -1;
            }
        }
    }

    /** Returns the CAs, at least one. A bundle is of use without its damaged blocks. */
    List<X509Certificate> authorities() {
        List<X509Certificate> authorities = blocks.stream()
                .filter(block -> block.label.equals("CERTIFICATE") && block.headers.isEmpty())
                .map(block -> parseCertificate(block.der))
                .filter(Objects::nonNull)
                .toList();
        return requireCertificate(authorities);
    }

    /** Returns the client's certificate, followed by the intermediates. */
    List<X509Certificate> chain() {
        List<X509Certificate> chain = new ArrayList<>();
        for (Block block : blocks) {
            if (block.label.equals("CERTIFICATE")) {
                X509Certificate certificate = parseCertificate(block.der);
                if (certificate == null) {
                    throw new IllegalArgumentException(
                            "certificate " + (chain.size() + 1) + " is damaged; copy the file again");
                }
                chain.add(certificate);
            }
        }
        return requireCertificate(chain);
    }

    /** Returns the first key, which must belong to a certificate's. It may be PKCS #8, PKCS #1 (RSA) or SEC 1 (EC). */
    PrivateKey privateKey(PublicKey partner) {
        Block block = blocks.stream().filter(one -> (" " + one.label).endsWith(" PRIVATE KEY")).findFirst()
                .orElseThrow(() -> new IllegalArgumentException("it has no PRIVATE KEY; " + advice()));
        if ((block.label + block.headers).contains("ENCRYPTED")) {
            throw new IllegalArgumentException(
                    "it is encrypted; decrypt it (openssl pkey -in FILE -out FILE) and protect it by file permissions");
        }
        for (byte[] form : List.of(block.der, toPkcs8(block.der, partner))) { // Some tools write the wrong label.
            PrivateKey key = parsePartner(form, partner);
            if (key != null) {
                return key;
            }
        }
        throw new IllegalArgumentException("its key is damaged, or does not belong to the first certificate");
    }

    /** Takes the lines between BEGIN and END. Those with a colon at the start of the block are headers. */
    private void addBlock(String label, List<String> lines) {
        int start = (int) lines.stream().takeWhile(line -> line.contains(":")).count();
        String body = String.join("", lines.subList(start, lines.size())).replace(" ", "").replace("\t", "");
        if (body.length() % 4 == 0 && BASE64.matcher(body).matches()) {
            blocks.add(new Block(label, String.join("\n", lines.subList(0, start)), Base64.getDecoder().decode(body)));
        }
    }

    /** Returns null unless the bytes are one certificate, with nothing behind it. */
    private static X509Certificate parseCertificate(byte[] der) {
        if (der.length == 0 || der[0] != DER_SEQUENCE) {
            return null;
        }
        try {
            Certificate parsed =
                    CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(der));
            return Arrays.equals(parsed.getEncoded(), der) ? (X509Certificate) parsed : null;
        } catch (CertificateException e) {
            return null;
        }
    }

    private List<X509Certificate> requireCertificate(List<X509Certificate> certificates) {
        if (certificates.isEmpty()) {
            throw new IllegalArgumentException("it has no usable CERTIFICATE; " + advice());
        }
        return certificates;
    }

    /** Returns null unless the key can be read, and signs what its partner verifies. */
    private static PrivateKey parsePartner(byte[] pkcs8, PublicKey partner) {
        String algorithm = partner.getAlgorithm();
        try {
            PrivateKey key = KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(pkcs8));
            Signature signature = Signature.getInstance(switch (algorithm) {
                case "RSA" -> "SHA256withRSA";
                case "EC" -> "SHA256withECDSA";
                default -> algorithm;
            });
            signature.initSign(key);
            signature.update(partner.getEncoded());
            byte[] signed = signature.sign();
            signature.initVerify(partner);
            signature.update(partner.getEncoded());
            return signature.verify(signed) ? key : null;
        } catch (GeneralSecurityException e) {
            return null;
        }
    }

    /** Java reads only PKCS #8, which is the bare key behind the algorithm. The public key begins with the same. */
    private static byte[] toPkcs8(byte[] bareKey, PublicKey partner) {
        byte[] info = partner.getEncoded();
        int start = 2 + (info[1] < 0 ? info[1] & 0x7f : 0);
        byte[] algorithm = Arrays.copyOfRange(info, start, start + 2 + (info[start + 1] & 0x7f));
        return der(DER_SEQUENCE, DER_ZERO, algorithm, der(DER_OCTET_STRING, bareKey));
    }

    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        if (length > 0xff) {
            out.write(0x82);
            out.write(length >> 8);
        } else if (length > 0x7f) {
            out.write(0x81);
        }
        out.write(length);
        Arrays.stream(parts).forEach(out::writeBytes);
        return out.toByteArray();
    }

    private String advice() {
        if (!blocks.isEmpty()) {
            return "is it the right file?";
        } else if (text.isBlank()) {
            return "the file is empty";
        } else if (text.contains("-----\\n")) {
            return "it has \\n in place of line breaks";
        } else if (text.contains("-----BEGIN")) {
            return "its PEM block is cut off or damaged, or has lost its line breaks: copy the file again";
        } else if (text.contains("LS0tLS1CRUdJTi")) {
            return "it is PEM that was encoded once more: decode it with base64 -d";
        }
        return "it must be PEM, saved as UTF-8: convert DER or PKCS #12 with openssl x509, pkey or pkcs12";
    }
}
