package ticketing;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;

/** Reads values as people save them. The rules are under "How settings are read" in docs/reference/reference.md. */
final class Text {
    /** ASCII white space, the no-break space, the zero width space, and the byte order mark. */
    static final String BLANKS = " \t\r\n\u000b\f\u00a0\u200b\ufeff";

    private Text() {}

    static String trim(String text) {
        return trimAny(text, BLANKS);
    }

    static String trimAny(String text, String characters) {
        int start = 0;
        int end = text.length();
        while (start < end && characters.indexOf(text.charAt(start)) >= 0) {
            start++;
        }
        while (start < end && characters.indexOf(text.charAt(end - 1)) >= 0) {
            end--;
        }
        return text.substring(start, end);
    }

    /** Trims a value that is no secret, and removes the quotes that {@code docker --env-file} leaves around it. */
    static String clean(String value) {
        String text = trim(value);
        boolean quoted = text.length() >= 2 && (text.charAt(0) == '"' || text.charAt(0) == '\'')
                && text.indexOf(text.charAt(0), 1) == text.length() - 1;
        return quoted ? trim(text.substring(1, text.length() - 1)) : text;
    }

    static boolean parseBoolean(String text) {
        if (!clean(text).matches("(?i)yes|y|true|t|on|1") && !meansNo(text)) {
            throw new IllegalArgumentException("use yes or no");
        }
        return !meansNo(text);
    }

    static boolean meansNo(String text) {
        return clean(text).matches("(?i)no|n|false|f|off|0");
    }

    static boolean containsAny(String text, String characters) {
        return text.chars().anyMatch(c -> characters.indexOf(c) >= 0);
    }

    static boolean hasControl(String text) {
        return text.chars().anyMatch(Character::isISOControl);
    }

    static boolean isUtf8(byte[] content) {
        try {
            StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(content));
            return true;
        } catch (CharacterCodingException e) {
            return false;
        }
    }

    /** Returns how many letters to insert, delete, replace or swap with the next to make one word of the other. */
    static int distance(String a, String b) {
        int[][] d = new int[a.length() + 1][b.length() + 1]; // of the first i letters of a and the first j of b
        for (int i = 0; i <= a.length(); i++) {
            for (int j = 0; j <= b.length(); j++) {
                if (i == 0 || j == 0) {
                    d[i][j] = i + j;
                } else if (a.charAt(i - 1) == b.charAt(j - 1)) {
                    d[i][j] = d[i - 1][j - 1];
                } else {
                    boolean swapped = i > 1 && j > 1
                            && a.charAt(i - 1) == b.charAt(j - 2) && a.charAt(i - 2) == b.charAt(j - 1);
                    int diagonal = swapped ? d[i - 2][j - 2] : d[i - 1][j - 1];
                    d[i][j] = 1 + Math.min(diagonal, Math.min(d[i - 1][j], d[i][j - 1]));
                }
            }
        }
        return d[a.length()][b.length()];
    }
}
