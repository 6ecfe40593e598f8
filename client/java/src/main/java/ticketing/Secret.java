package ticketing;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Supplier;

/**
 * The password that client and server share.
 *
 * @param clean without the white space and byte order mark around it
 * @param written with all that, as a server knows it that does not trim
 */
record Secret(byte[] clean, byte[] written) {
    static final int MAX_FILE_BYTES = 64 << 10;

    private static final String VARIABLE = "TICKETING_TOKEN";
    private static final String FILE_VARIABLE = "TICKETING_TOKEN_FILE";
    private static final Secret NONE = new Secret(new byte[0], new byte[0]);
    private static final List<byte[]> BLANKS = Text.BLANKS.chars().mapToObj(c -> utf8(Character.toString(c))).toList();

    /** Returns what gives the secret for each new connection. No error shows a secret. */
    static Supplier<Secret> read(Environment environment) {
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
        Secret secret = text.isEmpty() ? NONE : Settings.about(VARIABLE, () -> ofVariable(text));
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
    private static Secret ofVariable(String text) {
        refuseNul(text);
        String[] entries = text.split(",", -1);
        for (int i = 0; i < Math.max(1, entries.length - 1); i++) {
            if (Text.trim(entries[i]).isEmpty()) {
                throw new IllegalArgumentException("secret " + (i + 1) + " is empty; remove it, or fill it in");
            }
        }
        return new Secret(utf8(Text.trim(entries[0])), utf8(entries[0]));
    }

    /** Returns the first line that is neither blank nor a comment. It may be any bytes. */
    static Secret ofFile(byte[] content) {
        String wide = Text.decodeUtf16(content);
        byte[] bytes = wide == null ? content : utf8(wide);
        String text = new String(bytes, StandardCharsets.ISO_8859_1).replace("\r\n", "\n").replaceFirst("\n\\z", "");
        refuseNul(text);
        List<Secret> lines = filledLines(text, Text.decode(bytes, StandardCharsets.UTF_8) != null, wide != null);
        if (lines.isEmpty()) {
            throw new IllegalArgumentException("it has 0 lines that are not blank; write one secret per line");
        }
        // A secret may begin with "#" if it stands alone. Words above a blank line are a template without its secret.
        String first = new String(lines.get(0).clean, StandardCharsets.ISO_8859_1);
        if (lines.size() == 1 && (!text.contains("\n") || !Text.containsAny(first, " \t"))) {
            return lines.get(0);
        }
        return lines.stream().filter(line -> line.clean[0] != '#').findFirst().orElseThrow(() ->
                new IllegalArgumentException("it has only comments, which begin with #; write one secret per line"));
    }

    /** The text has one character for each byte. Among bytes that are no UTF-8, a CR is one like any other. */
    private static List<Secret> filledLines(String text, boolean isUtf8, boolean wasUtf16) {
        List<Secret> lines = new ArrayList<>();
        for (String line : text.split("\n")) {
            byte[] written = wasUtf16 ? null : line.getBytes(StandardCharsets.ISO_8859_1);
            for (String part : isUtf8 ? line.split("\r") : new String[] {line}) {
                byte[] clean = trim(part.getBytes(StandardCharsets.ISO_8859_1));
                if (clean.length > 0) {
                    lines.add(new Secret(clean, written == null ? clean : written));
                    written = null; // It belongs to the first part alone.
                }
            }
        }
        return lines;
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
                    "a secret has a NUL byte; save it as UTF-8 text, or make a new one with `ticketing gen-token`");
        }
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
