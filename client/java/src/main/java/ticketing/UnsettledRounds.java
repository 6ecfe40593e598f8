package ticketing;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** The keys of the rounds in which a call of {@code once} may have left a grant behind. It is thread-safe. */
final class UnsettledRounds {
    private final Map<String, Long> ends = new HashMap<>();

    /** Remembers a round for the length of a lease, and forgets the rounds whose leases have ended. */
    synchronized void add(String key, Duration lease) {
        long now = Clock.now();
        ends.values().removeIf(end -> end <= now);
        ends.merge(key, now + lease.toNanos(), Math::max);
    }

    synchronized boolean contains(String key) {
        Long end = ends.get(key);
        return end != null && Clock.now() < end;
    }
}
