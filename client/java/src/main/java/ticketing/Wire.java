package ticketing;

import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** The frames of protocol v1. docs/internals/protocol.md has their layouts. */
final class Wire {
    static final int HEADER_BYTES = 24;
    static final int MAX_KEY_BYTES = 128;
    static final long MAX_WAIT_MILLIS = 3_600_000;
    static final long MAX_LEASE_MILLIS = 250_000;
    static final long MAX_LEAD_AGE_MILLIS = 0xffff_ffffL;
    /** The shortest lease of a lead. A standby gets no more than this if it has waited for STANDBY_AFTER_MILLIS. */
    static final long MIN_LEAD_LEASE_MILLIS = 3000;
    static final long STANDBY_AFTER_MILLIS = 1000;

    /** As the token of a release, it withdraws a waiting acquire. */
    static final long WITHDRAWAL = 0;
    /** As the token of a release, it takes back whatever its owner was granted. */
    static final long RECALL = -1;
    /** As the owner of a ping, it asks for the server's features. */
    static final long FEATURES_OWNER = -1;

    static final int INVALID_KEY = 2;
    static final int INVALID_OWNER = 5;
    static final int AUTH_FAILED = 6;
    static final int UNSUPPORTED_VERSION = 7;
    static final int INDETERMINATE = 8;

    private static final int RECOVERING = 7;
    private static final String RECOVERING_TEXT = "recovering: earlier leases may still run, or a single server "
            + "cannot write its state file; `ticketing status` says why";
    private static final List<String> BUSY_NAMES = List.of("no_leader", "not_leader", "shutting_down", "too_many_keys",
            "too_many_waiters", "too_many_in_flight", "recovering", "overloaded");
    private static final List<String> ERROR_NAMES = List.of("malformed", "invalid_key", "invalid_wait", "invalid_lease",
            "invalid_owner", "auth_failed", "unsupported_version", "indeterminate", "too_many_connections");

    private Wire() {}

    record Reply(char op, int code, long millis, long owner, long token, String text) {
        /** Reports whether this is an E that finds fault with the request itself. */
        boolean isInvalid() {
            return op == 'E' && code >= INVALID_KEY && code <= INVALID_OWNER;
        }

        /** Returns the name of the code of a B or an E. */
        String codeName() {
            List<String> names = op == 'B' ? BUSY_NAMES : ERROR_NAMES;
            return code >= 1 && code <= names.size() ? names.get(code - 1) : "code " + code;
        }

        String reason() {
            if (op == 'B' && code == RECOVERING) {
                return millis == 0 ? RECOVERING_TEXT : RECOVERING_TEXT + " (retry after " + millis / 1000.0 + " s)";
            }
            String words = Quoting.escape(text);
            return words.isEmpty() || words.equals(codeName()) ? codeName() : codeName() + " (" + words + ")";
        }
    }

    static void putAcquire(ByteBuffer out, byte[] key, long owner, long waitMillis, long leaseMillis, long ageMillis) {
        putHeader(out, 'A', key.length, waitMillis, owner).putInt((int) leaseMillis).putInt((int) ageMillis).put(key);
    }

    static void putLead(ByteBuffer out, byte[] key, long owner, long waitMillis, long leaseMillis, long ageMillis) {
        putHeader(out, 'D', key.length, waitMillis, owner).putInt((int) leaseMillis).putInt((int) ageMillis).put(key);
    }

    static void putExtend(ByteBuffer out, byte[] key, long owner, long leaseMillis, long ownerOfLead) {
        putHeader(out, 'X', key.length, leaseMillis, owner).putLong(ownerOfLead).put(key);
    }

    static void putRelease(ByteBuffer out, byte[] key, long owner, long token) {
        putHeader(out, 'R', key.length, 0, owner).putLong(token).put(key);
    }

    static void putReleaseAtClose(ByteBuffer out, byte[] key, long owner, long token) {
        putHeader(out, 'C', key.length, 0, owner).putLong(token).put(key);
    }

    static void putPing(ByteBuffer out, long owner) {
        putHeader(out, 'P', 0, 0, owner).putLong(0);
    }

    static void putNodes(ByteBuffer out) {
        putHeader(out, 'L', 0, 0, 0).putLong(0);
    }

    /** Consumes one reply. Returns null, and consumes nothing, if it is not whole yet. */
    static Reply takeReply(ByteBuffer in) throws ProtocolException {
        if (in.remaining() < HEADER_BYTES) {
            return null;
        }
        int at = in.position();
        char op = (char) (in.get(at) & 0xff);
        int textBytes = in.get(at + 1) & 0xff;
        if ("ATRNCBEMPL".indexOf(op) < 0 || textBytes > 0 && op != 'M' && op != 'L' && op != 'E') {
            throw new ProtocolException(String.format("a malformed reply begins with %08x", in.getInt(at)));
        }
        if (in.remaining() < HEADER_BYTES + textBytes) {
            return null;
        }
        String text = takeText(in.position(at + HEADER_BYTES), textBytes);
        long millis = Integer.toUnsignedLong(in.getInt(at + 4));
        return new Reply(op, in.getChar(at + 2), millis, in.getLong(at + 8), in.getLong(at + 16), text);
    }

    static String takeText(ByteBuffer in, int length) {
        if (length == 0) {
            return "";
        }
        byte[] text = new byte[length];
        in.get(text);
        return new String(text, StandardCharsets.UTF_8);
    }

    private static ByteBuffer putHeader(ByteBuffer out, char op, int keyBytes, long millis, long owner) {
        return out.put((byte) op).put((byte) keyBytes).putShort((short) 0).putInt((int) millis).putLong(owner);
    }
}
