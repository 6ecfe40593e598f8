package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Plays the clocks of a machine. Times in the tests are milliseconds. */
class ClockTest {
    private final SplittableRandom random = new SplittableRandom(1);
    private long steadyNanos = -123_456_789;
    private long wallNanos = 1_700_000_000_123_456_789L;
    private long stepNanos = 1;
    private long suspendedMillis;
    private boolean hasUptime;
    private Clock clock;

    private void start(double step) {
        stepNanos = (long) (step * Clock.MILLISECOND);
        clock = new Clock(() -> steadyNanos, () -> wallNanos / stepNanos * stepNanos / Clock.MILLISECOND, this::uptime);
    }

    private long uptime() {
        long millis = 5_000_000 + steadyNanos / Clock.MILLISECOND + suspendedMillis;
        return hasUptime ? millis / 10 * 10 : Clock.NO_UPTIME;
    }

    /** Lets time pass, and reads the clock at random intervals of up to {@code gap}. */
    private void run(long millis, long gap) {
        long last = clock.read();
        for (long left = millis * Clock.MILLISECOND; left > 0; ) {
            long passed = Math.min(left, 1 + random.nextLong(gap * Clock.MILLISECOND));
            left -= passed;
            steadyNanos += passed;
            wallNanos += passed;
            assertTrue(clock.read() >= last + passed, "the clock is never slower than the steady one");
            last = clock.read();
        }
    }

    /** Without an uptime, a suspension looks the same as a wall clock that is set forward. */
    private void moveWall(long millis) {
        wallNanos += millis * Clock.MILLISECOND;
    }

    private double elapsed() {
        return (double) clock.read() / Clock.MILLISECOND;
    }

    @ParameterizedTest
    @ValueSource(doubles = {0.001, 1, 4, 10, 15.625, 20, 55, 100, 1000})
    void stepsDoNotAddUpAndASuspensionCounts(double step) {
        for (long gap : new long[] {1, 20, 500, 5000}) {
            start(step);
            run(100_000, gap);
            assertEquals(100_000, elapsed(), step + 2);
            moveWall(30_000);
            assertEquals(130_000, elapsed(), step + 2);
            run(100_000, gap);
            assertEquals(230_000, elapsed(), step + 2);
        }
    }

    @ParameterizedTest
    @ValueSource(doubles = {0.001, 15.625})
    void aClockThatIsSetBackHidesNoLaterSuspension(double step) {
        for (long back : new long[] {100, 900, 3_600_000}) {
            start(step);
            run(1000, 5);
            moveWall(-back);
            run(1000, 5);
            moveWall(200);
            run(1000, 5);
            assertEquals(3200, elapsed(), 2 * step + 3);
        }
    }

    @Test
    void theUptimeTellsASuspensionFromAClockThatIsSetForward() {
        hasUptime = true;
        start(0.001);
        run(1003, 5);
        moveWall(40_000);
        assertEquals(1003, elapsed(), 20);

        run(1004, 5);
        double before = elapsed();
        suspendedMillis += 30_005;
        moveWall(30_005 + 40_000);
        assertEquals(30_015, elapsed() - before, 10);

        moveWall(40_000);
        assertEquals(30_025, elapsed() - before, 20);
    }

    @Test
    void aJumpCountsInFullWhileTheUptimeCannotBeRead() {
        hasUptime = true;
        start(0.001);
        hasUptime = false;
        moveWall(40_000);
        assertEquals(40_000, elapsed(), 2);
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void theUptimeIsInMilliseconds() throws InterruptedException {
        long before = Clock.readUptime();
        Thread.sleep(100);
        long passed = Clock.readUptime() - before;
        assertTrue(passed >= 90 && passed < 60_000, () -> passed + " ms have passed");
    }

    @Test
    void shortSuspensionsAddUp() {
        start(0.001);
        for (int i = 0; i < 100; i++) {
            moveWall(5);
            run(10, 5);
        }
        assertEquals(1500, elapsed(), 2);
    }

    @Test
    void aWallClockThatTravelsThroughCenturiesOverflowsNothing() {
        start(0.001);
        long century = 100L * 365 * 24 * 3_600_000;
        for (int i = 0; i < 100; i++) {
            double before = elapsed();
            moveWall(i % 2 == 0 ? century : -century);
            assertTrue(elapsed() >= before);
        }
    }
}
