package ticketing;

import java.io.FileInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;

/**
 * A clock in nanoseconds that never goes back, and runs on while the machine is suspended.
 *
 * <p>{@link System#nanoTime} stands still during a suspension, and Java has no other steady clock. So this clock
 * watches the <em>skew</em>, which is the wall clock less the steady one. When the skew rises above its peak, the rise
 * counts as time that has passed. Linux has an uptime, which includes suspensions and cannot be set, so there a rise
 * counts only as far as the uptime confirms it. Elsewhere, leases end early if somebody sets the wall clock forward.
 *
 * <p>A wall clock moves in steps, of 15.6 ms on some systems. The skew then falls during each step and comes back to
 * the same peak, so the steps add nothing. Only a fall of more than one step shows that the wall clock was set back,
 * and that lowers the peak.
 */
final class Clock {
    static final long MILLISECOND = 1_000_000;
    static final long SECOND = 1000 * MILLISECOND;
    static final long NEVER = Long.MAX_VALUE;
    static final long NO_UPTIME = -1;

    /** A fall of the skew by this much is always taken for a step. The margin of a deadline covers it. */
    private static final long USUAL_STEP_MILLIS = 30;
    private static final long LARGEST_STEP_MILLIS = 1000;
    /** Steps are not all of the same length, and both clocks are rounded to milliseconds here. */
    private static final long JITTER_MILLIS = 10;
    private static final long UPTIME_STEP_MILLIS = 10;
    /** This ends every wait and lease. A test that moves the wall clock by centuries must not overflow the sum. */
    private static final long LARGEST_JUMP_MILLIS = 2 * Wire.MAX_WAIT_MILLIS;
    /** So many readings take longer than one step of the coarsest real steady clock. */
    private static final int MAX_EQUAL_READINGS = 1_000_000;
    private static final Clock SYSTEM = new Clock(System::nanoTime, System::currentTimeMillis, Clock::readUptime);

    private final LongSupplier steadyNanos;
    private final LongSupplier wallMillis;
    private final LongSupplier uptimeMillis;
    private final long start;
    private final AtomicReference<Observation> last;

    /**
     * What is known of the wall clock. All values are milliseconds.
     *
     * @param wall its last reading
     * @param step the smallest amount by which it was seen to move forward
     * @param peak the highest skew since it was last set back
     * @param jumped the sum of the rises of the peak, as far as they count
     * @param uptimeSkew a lower bound of the uptime less the steady clock, from the last reading of the uptime
     */
    private record Observation(long wall, long step, long peak, long jumped, long uptimeSkew) {}

    Clock(LongSupplier steadyNanos, LongSupplier wallMillis, LongSupplier uptimeMillis) {
        this.steadyNanos = steadyNanos;
        this.wallMillis = wallMillis;
        this.uptimeMillis = uptimeMillis;
        start = steadyNanos.getAsLong();
        long uptimeSkew = uptimeMillis.getAsLong() - steadyMillis();
        long wall = wallMillis.getAsLong();
        last = new AtomicReference<>(new Observation(wall, LARGEST_STEP_MILLIS, wall - steadyMillis(), 0, uptimeSkew));
    }

    static long now() {
        return SYSTEM.read();
    }

    /** Throws Misconfigured if a test library has frozen the steady clock, on which all timers depend. */
    static void checkRunning() {
        long first = System.nanoTime();
        for (int i = 0; i < MAX_EQUAL_READINGS && System.nanoTime() == first; i++) {
            Thread.onSpinWait(); // A sleep would never end on a frozen clock.
        }
        if (System.nanoTime() == first) {
            throw new LockException.Misconfigured("the clock stands still, so the end of a lease cannot be known; "
                    + "a test library has probably frozen System.nanoTime. Let it fake only the wall clock "
                    + "(for libfaketime, set FAKETIME_DONT_FAKE_MONOTONIC=1)");
        }
    }

    /** Returns nanoseconds as milliseconds, rounded up. */
    static long ceilMillis(long nanos) {
        return (nanos + MILLISECOND - 1) / MILLISECOND;
    }

    long read() {
        Observation observation = last.get();
        if (wallMillis.getAsLong() != observation.wall) {
            observation = last.updateAndGet(this::observe);
        }
        return steadyNanos.getAsLong() - start + observation.jumped * MILLISECOND;
    }

    /** The thread may be held up between two readings, so it learns only a lower and an upper bound of the skew. */
    private Observation observe(Observation before) {
        long steadyBefore = steadyMillis();
        long wall = wallMillis.getAsLong();
        long lowestSkew = wall - steadyMillis();
        long highestSkew = wall - steadyBefore;
        long step = wall > before.wall ? Math.min(before.step, wall - before.wall) : before.step;
        if (lowestSkew > before.peak) {
            long rise = Math.min(lowestSkew - before.peak, LARGEST_JUMP_MILLIS);
            long uptime = rise > JITTER_MILLIS ? uptimeMillis.getAsLong() : NO_UPTIME;
            if (uptime == NO_UPTIME) {
                return new Observation(wall, step, lowestSkew, before.jumped + rise, before.uptimeSkew);
            }
            long suspended = uptime + UPTIME_STEP_MILLIS - steadyBefore - before.uptimeSkew;
            long jumped = before.jumped + Math.clamp(suspended, 0, rise);
            return new Observation(wall, step, lowestSkew, jumped, uptime - steadyMillis());
        }
        boolean setBack = before.peak - highestSkew > Math.max(step, USUAL_STEP_MILLIS) + JITTER_MILLIS;
        return new Observation(wall, step, setBack ? lowestSkew : before.peak, before.jumped, before.uptimeSkew);
    }

    /** Returns the milliseconds since Linux was booted, or NO_UPTIME. */
    static long readUptime() {
        try (var file = new FileInputStream("/proc/uptime")) {
            String text = new String(file.readAllBytes(), StandardCharsets.US_ASCII);
            return Math.round(Double.parseDouble(text.split(" ")[0]) * 1000);
        } catch (IOException | NumberFormatException e) {
            return NO_UPTIME;
        }
    }

    private long steadyMillis() {
        return (steadyNanos.getAsLong() - start) / MILLISECOND;
    }
}
