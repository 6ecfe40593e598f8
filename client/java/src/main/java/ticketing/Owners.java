package ticketing;

import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.function.LongSupplier;

/** Draws the random bits of owners. It draws many at once, which is cheaper. It is not safe for concurrent use. */
final class Owners implements LongSupplier {
    private final SecureRandom random = new SecureRandom();
    private final ByteBuffer drawn = ByteBuffer.allocate(2048).position(2048);

    @Override
    public long getAsLong() {
        if (!drawn.hasRemaining()) {
            random.nextBytes(drawn.clear().array());
        }
        return drawn.getLong();
    }
}
