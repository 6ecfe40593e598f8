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
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads certificates and keys from a PEM file. A failure is an IllegalArgumentException that says what to do. */
final class Pem {
    static final int MAX_FILE_BYTES = 4 << 20;

    private static final Pattern BLOCK =
            Pattern.compile("-----BEGIN ([A-Z0-9 ]+)-----([A-Za-z0-9+/=\\s]*)-----END \\1-----");
    private static final int DER_SEQUENCE = 0x30;
    private static final int DER_OCTET_STRING = 0x04;
    private static final byte[] DER_ZERO = {0x02, 0x01, 0x00};

    private final String text;

    Pem(byte[] content) {
        String wide = Text.decodeUtf16(content);
        String decoded = wide != null ? wide : new String(content, StandardCharsets.UTF_8);
        text = decoded.replaceAll("[" + Text.BLANKS + "&&[^ ]]", "\n");
    }

    /** Returns the certificates, at least one. Other blocks and damaged ones are passed over. */
    List<Certificate> certificates() {
        List<Certificate> certificates = new ArrayList<>();
        for (Matcher block = BLOCK.matcher(text); block.find(); ) {
            try {
                if (block.group(1).equals("CERTIFICATE")) {
                    CertificateFactory factory = CertificateFactory.getInstance("X.509");
                    certificates.add(factory.generateCertificate(new ByteArrayInputStream(bytesOf(block))));
                }
            } catch (CertificateException | IllegalArgumentException e) {
                // A bundle is of use without it.
            }
        }
        if (certificates.isEmpty()) {
            throw new IllegalArgumentException("it has no usable CERTIFICATE; " + advice());
        }
        return certificates;
    }

    /** Returns the key that belongs to a certificate's. It may be PKCS #8, PKCS #1 (RSA) or SEC 1 (EC). */
    PrivateKey privateKey(PublicKey partner) {
        for (Matcher block = BLOCK.matcher(text); block.find(); ) {
            if (block.group(1).matches("(RSA |EC )?PRIVATE KEY")) {
                byte[] der = bytesOf(block);
                for (byte[] form : List.of(der, toPkcs8(der, partner))) { // Some tools write the wrong label.
                    PrivateKey key = parsePartner(form, partner);
                    if (key != null) {
                        return key;
                    }
                }
                throw new IllegalArgumentException("its key is damaged, or does not belong to the first certificate");
            }
        }
        throw new IllegalArgumentException(text.contains("ENCRYPTED")
                ? "it is encrypted; decrypt it (openssl pkey -in FILE -out FILE) and protect it by file permissions"
                : "it has no PRIVATE KEY; " + advice());
    }

    private static byte[] bytesOf(Matcher block) {
        return Base64.getMimeDecoder().decode(block.group(2));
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
        if (BLOCK.matcher(text).find()) {
            return "is it the right file?";
        } else if (text.isBlank()) {
            return "the file is empty";
        } else if (text.contains("-----\\n")) {
            return "it has \\n in place of line breaks";
        } else if (text.contains("-----BEGIN")) {
            return "its PEM block is cut off or damaged: copy the file again";
        } else if (text.contains("LS0tLS1CRUdJTi")) {
            return "it is PEM that was encoded once more: decode it with base64 -d";
        }
        return "it must be PEM: convert DER or PKCS #12 with openssl x509, pkey or pkcs12";
    }
}
