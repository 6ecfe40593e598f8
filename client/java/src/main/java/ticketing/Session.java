package ticketing;

import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;

/** One connection to a node that has proved itself: what is known of the node, and the bytes to write to it. */
final class Session {
    private static final long PING_AFTER = 5 * Clock.SECOND;
    private static final long DEAD_AFTER = 15 * Clock.SECOND;

    final String address;
    final long opened;
    /** The name that was dialled stands for other nodes too. */
    final boolean hasSiblings;
    /** The acquires without an answer, by owner. Each counts as sent from the moment it is encoded. */
    final Map<Long, Acquires.Attempt> attempts = new HashMap<>();
    /** A release at close was sent here, so the end of the connection releases a lock. */
    boolean releasesLocks;
    /** The term that the node has told with the addresses of the nodes. */
    long term;
    /** The leader that the node has named last, or "" for none. */
    String names = "";
    /** The router was still searching for the leader after the welcome. */
    boolean searches;

    private final long maxInFlight;
    private ByteBuffer out = ByteBuffer.allocate(4096);
    private boolean serves;
    /** The node has told its features since it began to serve. A node that is still joining may not know them. */
    private boolean featuresKnown;
    private long features;
    private long lastRead;
    private long lastWrite;
    private long lastPing;
    private String endReason;
    private Exception endCause;

    Session(String address, Handshake.Welcome welcome, boolean hasSiblings, long now) {
        this.address = address;
        this.hasSiblings = hasSiblings;
        maxInFlight = welcome.maxInFlight();
        opened = now;
        lastRead = now;
        lastWrite = now;
        setServes(welcome.serves(), now);
    }

    /** Returns the bytes to write, in a buffer that is being filled. The writer compacts it. */
    ByteBuffer out() {
        return out;
    }

    boolean serves() {
        return serves && endReason == null;
    }

    /** Reports whether the node serves, and has told the longest lease, to which a default lease is cut. */
    boolean takesDefaultLeases() {
        return serves() && featuresKnown;
    }

    boolean isFull() {
        return attempts.size() >= maxInFlight;
    }

    boolean offersNodes() {
        return (features & 4) != 0;
    }

    long longestLeaseMillis() {
        return features >>> 32 == 0 ? Wire.MAX_LEASE_MILLIS : features >>> 32;
    }

    /** Returns why the session must be closed, or null. */
    String endReason() {
        return endReason;
    }

    /** Returns the error that has ended the session, or null. */
    Exception endCause() {
        return endCause;
    }

    void fail(Exception error) {
        if (endReason == null) {
            endReason = Dialer.describe(error);
            endCause = error;
        }
    }

    void end(String reason) {
        if (endReason == null) {
            endReason = reason;
        }
    }

    void setServes(boolean servesNow, long now) {
        if (servesNow && !serves) {
            featuresKnown = false;
            Wire.putPing(nextFrame(now), Wire.FEATURES_OWNER);
        }
        serves = servesNow;
    }

    void setFeatures(long bits) {
        features = bits;
        featuresKnown = true;
    }

    void heard(long now) {
        lastRead = now;
    }

    /** Returns the buffer, with room for one request. */
    ByteBuffer nextFrame(long now) {
        if (out.remaining() < Wire.HEADER_BYTES + Wire.MAX_KEY_BYTES) {
            out = ByteBuffer.allocate(2 * out.capacity()).put(out.flip());
        }
        lastWrite = now;
        return out;
    }

    /** Pings a quiet server, and gives up a silent one. */
    void sweep(long now, Alarm alarm) {
        if (alarm.isDue(lastRead + DEAD_AFTER, now)) {
            end("nothing was heard from the server for 15 s");
        } else if (alarm.isDue(Math.min(lastWrite, Math.max(lastRead, lastPing)) + PING_AFTER, now)) {
            Wire.putPing(nextFrame(now), 0);
            lastPing = now;
            alarm.ringBy(now + PING_AFTER);
        }
    }
}
