package ticketing;

import java.util.concurrent.atomic.AtomicReference;

/**
 * A clock in nanoseconds that never goes back, and runs on while the machine is suspended.
 *
 * <p>{@link System#nanoTime} stands still during a suspension, and Java has no other steady clock. So each forward
 * jump of the wall clock counts as time that has passed. That errs on the safe side: leases end early.
 */
final class Clock {
    static final long MILLISECOND = 1_000_000;
    static final long SECOND = 1000 * MILLISECOND;
    static final long NEVER = Long.MAX_VALUE;

    /** Smaller jumps are covered by the margin of a deadline. */
    private static final long SMALLEST_JUMP = 10 * MILLISECOND;
    private static final long START = System.nanoTime();
    private static final AtomicReference<Correction> CORRECTION =
            new AtomicReference<>(new Correction(measureSkew(), 0));

    private Clock() {}

    /** {@code skew} is the wall clock less the steady one. {@code jumped} is the sum of its forward jumps. */
    record Correction(long skew, long jumped) {
        Correction withSkew(long measured) {
            boolean noise = Math.abs(measured - skew) < SMALLEST_JUMP / 2;
            return noise ? this : new Correction(measured, jumped + Math.max(0, measured - skew));
        }
    }

    static long now() {
        long steady = System.nanoTime() - START;
        Correction correction = CORRECTION.get();
        if (Math.abs(System.currentTimeMillis() * MILLISECOND - steady - correction.skew) < SMALLEST_JUMP) {
            return steady + correction.jumped;
        }
        return CORRECTION.updateAndGet(last -> last.withSkew(measureSkew())).jumped + System.nanoTime() - START;
    }

    /** Returns nanoseconds as milliseconds, rounded up. */
    static long ceilMillis(long nanos) {
        return (nanos + MILLISECOND - 1) / MILLISECOND;
    }

    /** Reads both clocks until the thread was not held up between them. */
    private static long measureSkew() {
        while (true) {
            long before = System.nanoTime();
            long wall = System.currentTimeMillis() * MILLISECOND;
            if (System.nanoTime() - before < MILLISECOND) {
                return wall - (before - START);
            }
        }
    }
}
