package ticketing;

import java.time.Duration;
import java.util.Objects;

/** Turns a lead into a mark. It takes the place of that {@link Lead} in the core, and never releases. */
final class Mark extends Hold implements Extensions.Listener {
    private static final Duration MAX_LEASE = Duration.ofDays(24);
    /** A mark is longer than its round by this much, which covers clocks that differ. */
    private static final Duration AFTER_ROUND = Duration.ofMinutes(5);
    private static final long TIMEOUT = 5 * Clock.SECOND;

    private final Terms terms;
    private long giveUpAt;
    private Extensions.Extension extension;

    Mark(Hold lead, Duration lease) {
        super(lead.core, lead.claim);
        held = lead.held;
        terms = Terms.ofMark(claim.terms.key(), lease);
    }

    /** Returns the lease of the mark of a round of that length. */
    static Duration leaseFor(Duration round) {
        Duration lease = round.plus(AFTER_ROUND);
        return lease.compareTo(MAX_LEASE) < 0 ? lease : MAX_LEASE;
    }

    /** Reports whether the servers take a lease of that length for a mark. They count whole milliseconds. */
    static boolean isAllowed(Duration lease) {
        return lease.compareTo(Terms.MAX_LEASE.plusMillis(1)) >= 0 && lease.compareTo(MAX_LEASE) <= 0;
    }

    @Override
    void start(long now) {
        giveUpAt = now + TIMEOUT;
        extension = core.extensions.start(this, held, terms, giveUpAt, now);
    }

    @Override
    public void extended(Grant grant, long now) {
        released(Outcome.MARKED, now);
    }

    @Override
    public void notExtended(String reason, long now) {
        claim.lossReason = reason;
        end(now);
    }

    @Override
    void sweep(long now) {
        if (core.alarm.isDue(giveUpAt, now)) {
            String obstacle = core.obstacles();
            if (obstacle.isEmpty()) {
                obstacle = Objects.requireNonNullElse(extension.lastFailure(), "no answer has come");
            }
            notExtended("no server has confirmed the mark within 5 s: " + obstacle, now);
        }
    }

    @Override
    void end(long now) {
        core.extensions.cancel(extension);
        released(Outcome.UNCONFIRMED, now);
    }
}
