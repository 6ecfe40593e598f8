package ticketing;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofDays;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockAssert;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.LockingTaskExecutor;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import ticketing.shedlock.TicketingLockProvider;

/** Tests what ShedLock's own suite leaves out. */
@Timeout(60)
class ShedLockProviderTest {
    private final InMemoryServer server = new InMemoryServer();
    @AutoClose
    private final Locks locks = server.locks();
    @AutoClose
    private final Locks other = server.locks();
    @AutoClose
    private final TicketingLockProvider provider = new TicketingLockProvider(locks);

    private static LockConfiguration task(String name, Duration atMost, Duration atLeast) {
        return new LockConfiguration(Instant.now(), name, atMost, atLeast);
    }

    private void assertHeld(String name) {
        assertThrows(LockException.Timeout.class, () -> other.lead(name, ZERO));
    }

    /** Checks the rest of the present lease or mark, allowing for the time that the test has taken. */
    private void assertHeldFor(String name, Duration time) {
        Duration left = assertThrows(LockException.Timeout.class, () -> other.lead(name, ZERO)).left();
        assertTrue(left.compareTo(time) <= 0 && left.compareTo(time.minusSeconds(20)) > 0, left::toString);
    }

    private static ThreadPoolExecutor timerOf(TicketingLockProvider owner) throws ReflectiveOperationException {
        var field = TicketingLockProvider.class.getDeclaredField("timer");
        field.setAccessible(true);
        return (ThreadPoolExecutor) field.get(owner);
    }

    private static Throwable assertReportsAMissedRun(LockProvider failing, Duration atLeast) {
        var error = assertThrows(net.javacrumbs.shedlock.support.LockException.class,
                () -> failing.lock(task("t", ofDays(1), atLeast)));
        assertTrue(error.getMessage().contains("perhaps on no instance"), error::getMessage);
        return error.getCause();
    }

    /** Returns a provider whose first attempt is busy, and whose later ones get the given answer. */
    private static LockProvider afterAnOutage(Consumer<Claim> answer) {
        return new TicketingLockProvider(new Locks(new Transport() {
            private boolean asked;

            @Override
            public void acquire(Claim claim, boolean blocking) {
                if (asked) {
                    answer.accept(claim);
                } else {
                    claim.refuse(Refusal.busy("no server serves"));
                }
                asked = true;
                claim.publish();
            }

            @Override
            public void release(Claim claim, boolean blocking) {
                claim.end(Outcome.RELEASED);
                claim.publish();
            }

            @Override
            public void leaveToLease(Claim claim) {}

            @Override
            public void mark(Claim claim, Duration lease) {}

            @Override
            public void close() {}
        }, new Background()));
    }

    @Test
    void timesMayBeDaysOrLonger() {
        provider.lock(task("days", ofDays(7), ofDays(2))).orElseThrow().unlock();
        provider.lock(task("ages", Locks.FOREVER, Locks.FOREVER)).orElseThrow().unlock();
        assertHeld("days");
        assertHeld("ages");
    }

    @Test
    void anyNameWorksAndHasALockOfItsOwn() {
        var names = List.of(
                "a b", "a  b", "a\n", "\u007f", "\ud83d", "x".repeat(121), "x".repeat(122), "\u00e9".repeat(61));
        for (String name : names) {
            assertTrue(provider.lock(task(name, ofDays(1), ZERO)).isPresent(), name);
            assertFalse(provider.lock(task(name, ofDays(1), ZERO)).isPresent(), name);
        }
        assertHeld("x".repeat(121));
        assertHeld("sha256:c8687a08aa5d6ed2044328fa6a697ab8e96dc34291e8c2034ae8c38e6fcc6d65"); // of "a b"
    }

    @Test
    void aTaskAndALockOfItsNameExcludeEachOther() throws Exception {
        var lock = other.acquire("t", ZERO);
        assertFalse(provider.lock(task("t", ofDays(1), ZERO)).isPresent());
        lock.release();
        assertTrue(provider.lock(task("t", ofDays(1), ZERO)).isPresent());
        assertThrows(LockException.Timeout.class, () -> other.acquire("t", ZERO));
    }

    @Test
    void aLateUnlockLeavesTheNextHolderAlone() throws Exception {
        try (var log = new LogRecords()) {
            var first = provider.lock(task("t", ofMillis(50), ZERO)).orElseThrow();
            log.await("t: the task is still running after its lockAtMostFor");
            provider.lock(task("t", ofDays(1), ZERO)).orElseThrow();
            first.unlock();
            assertHeld("t");
        }
    }

    @Test
    void aWarningNamesTheTaskAndNotItsHash() throws Exception {
        try (var log = new LogRecords()) {
            provider.lock(task("daily mail", ofMillis(50), ZERO)).orElseThrow();
            String message = log.await("still running after its lockAtMostFor").getMessage();
            assertTrue(message.startsWith("daily mail: "), message);
        }
    }

    @Test
    void aLostLockIsLoggedAndCannotBeExtended() throws Exception {
        try (var log = new LogRecords()) {
            var lock = provider.lock(task("t", ofDays(1), ZERO)).orElseThrow();
            server.endLead("t");
            log.await("lost while its task was running");
            assertFalse(lock.extend(ofDays(1), ZERO).isPresent());
        }
    }

    @Test
    void lockAssertAndLockExtenderWork() throws Throwable {
        new DefaultLockingTaskExecutor(provider).executeWithLock((LockingTaskExecutor.Task) () -> {
            LockAssert.assertLocked();
            LockExtender.extendActiveLock(ofDays(1), ofDays(1));
        }, task("t", ofSeconds(20), ZERO));
        assertHeld("t");
    }

    @Test
    void keepAliveExtendsALock() throws Exception {
        var executor = Executors.newSingleThreadScheduledExecutor();
        // The public constructor insists on a lockAtMostFor of 30 s.
        var constructor = KeepAliveLockProvider.class.getDeclaredConstructor(
                ExtensibleLockProvider.class, ScheduledExecutorService.class, Duration.class);
        constructor.setAccessible(true);
        var lock = constructor.newInstance(provider, executor, ZERO).lock(task("t", ofSeconds(2), ZERO)).orElseThrow();
        assertThrows(LockException.Timeout.class, () -> other.lead("t", ofSeconds(4)));
        lock.unlock();
        executor.shutdown();
        other.lead("t", ZERO);
    }

    @Test
    void aShutdownWaitsForAShortLockAtLeastForAndReleases() throws Exception {
        long began = System.nanoTime();
        provider.lock(task("t", ofDays(1), ofSeconds(1))).orElseThrow().unlock();
        provider.close();
        assertTrue(System.nanoTime() - began >= ofSeconds(1).toNanos());
        other.lead("t", ZERO);
    }

    @Test
    void anInterruptedShutdownLeavesTheLockToItsLease() {
        provider.lock(task("t", ofDays(1), ofSeconds(4))).orElseThrow().unlock();
        Thread.currentThread().interrupt();
        provider.close();
        assertTrue(Thread.interrupted());
        locks.close();
        assertHeld("t");
    }

    @Test
    void aShutdownLeavesAFewMinutesOfLockAtLeastForToTheLease() {
        provider.lock(task("t", ofDays(1), ofSeconds(250))).orElseThrow().unlock();
        provider.close();
        locks.close();
        assertHeldFor("t", ofSeconds(30));
        assertThrows(IllegalStateException.class, () -> provider.lock(task("t", ofDays(1), ZERO)));
    }

    @Test
    void aLongRestOfLockAtLeastForBecomesAMarkWhenTheTaskEnds() {
        var lock = provider.lock(task("t", ofDays(1), ofSeconds(300))).orElseThrow();
        assertHeldFor("t", ofSeconds(30));
        lock.unlock();
        locks.close();
        assertHeldFor("t", ofSeconds(300));
    }

    @Test
    void aTaskThatThrowsKeepsItsLockAtLeastFor() {
        Runnable fails = () -> {
            throw new ArithmeticException();
        };
        var executor = new DefaultLockingTaskExecutor(provider);
        assertThrows(ArithmeticException.class, () -> executor.executeWithLock(fails, task("t", ofDays(1), ofDays(1))));
        assertHeldFor("t", ofDays(1));
    }

    @Test
    void aRestAboveTheLongestMarkStaysALeadUntilTheShutdown() {
        provider.lock(task("t", ofDays(30), ofDays(30))).orElseThrow().unlock();
        assertHeldFor("t", ofSeconds(30));
        provider.close();
        locks.close();
        assertHeldFor("t", ofDays(24));
    }

    @Test
    void aLockThatWasTakenAwayGetsNoMark() {
        var lock = provider.lock(task("t", ofDays(1), ofDays(1))).orElseThrow();
        server.endLead("t");
        lock.unlock();
        assertFalse(server.isHeld("t"));
    }

    @Test
    void aLockWhoseTimerCannotStartIsGivenBack() throws Exception {
        timerOf(provider).shutdown();
        assertThrows(RejectedExecutionException.class, () -> provider.lock(task("t", ofDays(1), ZERO)));
        other.lead("t", ofSeconds(5));
    }

    @Test
    void theTimerNeedsNoNewThreadWhenATaskIsDue() throws Exception {
        var timer = timerOf(provider);
        timer.setThreadFactory(task -> {
            throw new OutOfMemoryError("unable to create native thread");
        });
        assertFalse(timer.allowsCoreThreadTimeOut());
        provider.lock(task("t", ofDays(1), ofMillis(100))).orElseThrow().unlock();
        other.lead("t", ofSeconds(5));
    }

    @Test
    void aTaskThatOutlastsTheShutdownKeepsItsLockAndItsClient() throws Exception {
        var lock = provider.lock(task("t", ofSeconds(3), ZERO)).orElseThrow();
        provider.close();
        locks.close();
        lock = lock.extend(ofDays(1), ZERO).orElseThrow();
        assertThrows(LockException.Timeout.class, () -> other.lead("t", ofSeconds(4))); // The lease is 3 s.
        lock.unlock();
        other.lead("t", ZERO);
        assertThrows(IllegalStateException.class, () -> locks.acquire("k", ZERO));
    }

    @Test
    void bothTimesHoldForATaskThatOutlastsTheShutdown() throws Exception {
        var finishes = provider.lock(task("finishes", ofDays(1), ofDays(1))).orElseThrow();
        provider.lock(task("hangs", ofSeconds(2), ZERO)).orElseThrow();
        provider.close();
        locks.close();
        finishes.unlock();
        other.lead("hangs", ofSeconds(20));
        assertHeldFor("finishes", ofDays(1));
    }

    @Test
    void anOutageIsAnError() {
        try (var lost = new Locks("127.0.0.1:1")) {
            var cause = assertReportsAMissedRun(new TicketingLockProvider(lost), ofMillis(500));
            assertInstanceOf(LockException.Busy.class, cause);
        }
    }

    @Test
    void aGrantAfterAnOutageCountsOnlyWithinLockAtLeastFor() {
        Consumer<Claim> slowGrant = claim -> {
            assertDoesNotThrow(() -> Thread.sleep(1000));
            claim.grant(1, Clock.now() + 30 * Clock.SECOND);
        };
        assertTrue(afterAnOutage(slowGrant).lock(task("t", ofDays(1), ofDays(1))).isPresent());
        assertReportsAMissedRun(afterAnOutage(slowGrant), ofSeconds(1));
    }

    @Test
    void aSlowGrantDoesNotPushLockAtLeastForIntoTheNextRun() throws Exception {
        var granted = new CompletableFuture<Claim>();
        afterAnOutage(claim -> {
            assertDoesNotThrow(() -> Thread.sleep(3000));
            claim.grant(1, Clock.now() + 30 * Clock.SECOND);
            granted.complete(claim);
        }).lock(task("t", ofDays(1), ofSeconds(5))).orElseThrow().unlock();
        assertFalse(granted.get().released.isDone());
        granted.get().released.get(4500, TimeUnit.MILLISECONDS);
    }

    @Test
    void aHolderAfterAnOutageIsAWarning() throws Exception {
        try (var log = new LogRecords()) {
            var held = afterAnOutage(claim -> claim.refuse(Refusal.timeout(20 * Clock.SECOND)));
            assertFalse(held.lock(task("daily mail", ofDays(1), ZERO)).isPresent());
            assertTrue(log.await("may be an earlier attempt").getMessage().startsWith("daily mail: "));
        }
    }

    @Test
    void anInterruptIsAnErrorAndIsKept() {
        Thread.currentThread().interrupt();
        assertReportsAMissedRun(provider, ZERO);
        assertTrue(Thread.interrupted());
    }
}
