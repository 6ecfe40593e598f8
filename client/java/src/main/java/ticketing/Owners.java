package ticketing;

import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.function.LongSupplier;

/** Draws the owners of requests. It is not safe for concurrent use. */
final class Owners {
    private final LongSupplier randomBits;

    /** {@code randomBits} must be unpredictable. */
    Owners(LongSupplier randomBits) {
        this.randomBits = randomBits;
    }

    /** Returns owners from a secure source. It draws the bits of many at once, which is cheaper. */
    static Owners secure() {
        SecureRandom random = new SecureRandom();
        ByteBuffer drawn = ByteBuffer.allocate(2048).position(2048);
        return new Owners(() -> {
            if (!drawn.hasRemaining()) {
                random.nextBytes(drawn.clear().array());
            }
            return drawn.getLong();
        });
    }

    /** Clones of one memory snapshot have the same random numbers, so the clock is mixed in. */
    long draw(long now) {
        long owner = randomBits.getAsLong() ^ now;
        return owner == 0 || owner == Wire.FEATURES_OWNER ? 1 : owner;
    }
}
