package ticketing;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.function.Supplier;

/** Reads the password that client and server share, without the white space and byte order mark around it. */
final class Secret {
    static final int MAX_FILE_BYTES = 64 << 10;

    private static final String VARIABLE = "TICKETING_TOKEN";
    private static final String FILE_VARIABLE = "TICKETING_TOKEN_FILE";
    private static final List<byte[]> BLANKS = Text.BLANKS.chars().mapToObj(c -> utf8(Character.toString(c))).toList();

    private Secret() {}

    /** Returns what gives the secret for each new connection. No error shows a secret. */
    static Supplier<byte[]> read(Environment environment) {
        String text = environment.raw(VARIABLE);
        String path = environment.path(FILE_VARIABLE);
        if (!Text.trim(text).isEmpty() && !path.isEmpty()) {
            throw new IllegalArgumentException(VARIABLE + " and " + FILE_VARIABLE + ": both are set; unset one");
        }
        if (!path.isEmpty()) {
            return Settings.about(SettingFiles.show(FILE_VARIABLE, path),
                    () -> SettingFiles.follow(() -> ofFile(SettingFiles.read(path, MAX_FILE_BYTES)), path));
        }
        // A blank value is more often a template that failed than a wish to have no secret.
        if (Text.trim(text).isEmpty() && !(text + environment.raw(FILE_VARIABLE)).isEmpty()) {
            String blank = text.isEmpty() ? FILE_VARIABLE : VARIABLE;
            throw new IllegalArgumentException(blank + ": it is blank; fill it in, or unset it");
        }
        byte[] secret = text.isEmpty() ? new byte[0] : Settings.about(VARIABLE, () -> ofVariable(text));
        return () -> secret;
    }

    /** Says what to look at after a server has refused a secret, without showing it. */
    static String advice(byte[] secret) {
        String text = new String(secret, StandardCharsets.UTF_8);
        String quote = "[\"'\u2018\u2019\u201c\u201d]";
        String suspect;
        if (text.isEmpty()) {
            return "set " + VARIABLE + " or " + FILE_VARIABLE;
        } else if (text.matches("(?s)" + quote + ".*" + quote)) {
            suspect = "has quotes around it";
        } else if (text.matches("(?s)(export )?" + Variables.PREFIX + ".*")) {
            suspect = "begins with the name of a variable";
        } else if (Text.containsAny(Text.trim(text), "\r\n")) {
            suspect = "has a line break inside";
        } else if (text.startsWith("# ") || text.contains(" #")) {
            suspect = "seems to have a comment";
        } else {
            return "ask the operator whether it was changed or revoked, or "
                    + "compare it with the server's, where quotes count as a part of it";
        }
        return "the likely cause: it " + suspect + ", and that counts as a part of it";
    }

    /** Returns the first of the secrets that commas separate. A comma at the end is fine. */
    private static byte[] ofVariable(String text) {
        refuseNul(text);
        String[] entries = text.split(",", -1);
        for (int i = 0; i < Math.max(1, entries.length - 1); i++) {
            if (Text.trim(entries[i]).isEmpty()) {
                throw new IllegalArgumentException("secret " + (i + 1) + " is empty; remove it, or fill it in");
            }
        }
        return utf8(Text.trim(entries[0]));
    }

    /** Returns the first line that is neither blank nor a comment. It may be any bytes. */
    static byte[] ofFile(byte[] content) {
        String text = new String(content, StandardCharsets.ISO_8859_1).replace("\r\n", "\n").replaceFirst("\n\\z", "");
        refuseNul(text);
        // The text has one character for each byte. Among bytes that are no UTF-8, a CR is one like any other.
        List<byte[]> lines = Arrays.stream(text.split(Text.isUtf8(content) ? "[\r\n]" : "\n"))
                .map(line -> trim(line.getBytes(StandardCharsets.ISO_8859_1)))
                .filter(line -> line.length > 0)
                .toList();
        if (lines.isEmpty()) {
            throw new IllegalArgumentException("it has 0 lines that are not blank; write one secret per line");
        }
        // A secret may begin with "#" if it stands alone. Words above a blank line are a template without its secret.
        String first = new String(lines.get(0), StandardCharsets.ISO_8859_1);
        if (lines.size() == 1 && (!text.contains("\n") || !Text.containsAny(first, " \t"))) {
            return lines.get(0);
        }
        return lines.stream().filter(line -> line[0] != '#').findFirst().orElseThrow(() ->
                new IllegalArgumentException("it has only comments, which begin with #; write one secret per line"));
    }

    private static byte[] trim(byte[] bytes) {
        int start = 0;
        int end = bytes.length;
        for (int before = -1; end - start != before; ) {
            before = end - start;
            for (byte[] blank : BLANKS) {
                int n = blank.length;
                if (end - start >= n && Arrays.equals(bytes, start, start + n, blank, 0, n)) {
                    start += n;
                }
                if (end - start >= n && Arrays.equals(bytes, end - n, end, blank, 0, n)) {
                    end -= n;
                }
            }
        }
        return Arrays.copyOfRange(bytes, start, end);
    }

    /** HMAC pads its key with NULs, so such a secret could equal a shorter or the empty one. */
    private static void refuseNul(String text) {
        if (text.indexOf(0) >= 0) {
            throw new IllegalArgumentException(
                    "a secret has a NUL byte; save it as UTF-8, or make a new one with `ticketing gen-token`");
        }
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
