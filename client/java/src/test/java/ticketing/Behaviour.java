package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.channels.ClosedByInterruptException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** What is special to Java's API, on a real server and on the in-memory one. The shared suite has the rest. */
@Timeout(90)
@Execution(ExecutionMode.CONCURRENT)
abstract class Behaviour {
    static final Duration WAIT = Duration.ofSeconds(30);
    static final Duration LEASE = Duration.ofSeconds(120);

    final String key = "key-" + UUID.randomUUID();
    Locks locks;
    Locks other;

    abstract Locks newLocks() throws Exception;

    @BeforeEach
    void open() throws Exception {
        locks = newLocks();
        other = newLocks();
    }

    @AfterEach
    void close() {
        if (other != null) {
            locks.close();
            other.close();
        }
    }

    static Throwable failureOf(Future<?> future) {
        return assertThrows(ExecutionException.class, future::get).getCause();
    }

    @Test
    void aMarkOutlastsItsClient() throws Exception {
        var lead = locks.lead(key, WAIT);
        for (Duration time : List.of(Duration.ofSeconds(250).plusNanos(1), Duration.ofDays(25), Locks.FOREVER)) {
            assertThrows(LockException.Invalid.class, () -> lead.markAsync(time));
        }
        lead.markAsync(Duration.ofHours(1)).get();
        lead.close();
        locks.close();
        assertEquals(59, assertThrows(LockException.Timeout.class, () -> other.lead(key, Duration.ofMillis(50)))
                .left().toMinutes());
    }

    @Test
    void onlyALeadThatIsHeldBecomesAMark() throws Exception {
        Duration hour = Duration.ofHours(1);
        try (var lock = locks.acquire(key, WAIT)) {
            assertThrows(LockException.Invalid.class, () -> lock.markAsync(hour));
        }
        var lead = locks.lead(key, WAIT);
        var release = lead.releaseAsync();
        assertInstanceOf(LockException.NotHeld.class, failureOf(lead.markAsync(hour)));
        release.get();
    }

    @Test
    void aReleaseMayBeRepeatedAndIsNoLoss() throws Exception {
        var lock = locks.acquire(key, WAIT, LEASE);
        assertEquals(key, lock.key());
        lock.release();
        lock.release();
        assertEquals(Duration.ZERO, lock.left());
        assertFalse(lock.ended().isDone());
    }

    @Test
    void aFirstLockNeedsNoWait() throws Exception {
        long began = System.nanoTime();
        try (Locks fresh = newLocks()) {
            fresh.acquire(key, Duration.ofNanos(1), LEASE).release();
        } catch (LockException.Busy e) { // A busy machine may take more than the second that a first connection gets.
            assertTrue(System.nanoTime() - began >= Acquires.TRY_FOR, e::toString);
        }
    }

    @Test
    void theBlockingCallsHaveDefaultLeases() throws Exception {
        long lock = locks.acquire(key, WAIT).left().toSeconds();
        long lead = locks.lead(key + "-lead", WAIT).left().toSeconds();
        assertTrue(lock > 30 && lock <= 60 && lead > 10 && lead <= 30, lock + " and " + lead);
    }

    @Test
    void badInputThrowsOrFailsTheFuture() {
        assertThrows(LockException.Invalid.class, () -> locks.acquire("a\ud83d", WAIT, LEASE));
        assertInstanceOf(LockException.Invalid.class, failureOf(locks.acquireAsync("a\ud83d", WAIT, LEASE)));
        for (Duration bad : List.of(Locks.FOREVER, Duration.ofSeconds(Long.MAX_VALUE).negated())) {
            assertThrows(LockException.Invalid.class, () -> locks.acquire(key, bad, LEASE));
            assertThrows(LockException.Invalid.class, () -> locks.acquire(key, WAIT, bad));
            assertThrows(LockException.Invalid.class, () -> locks.lead(key, WAIT, LEASE, bad));
        }
    }

    @Test
    void anAverageMonthOrYearIsNoRound() {
        for (var unit : List.of(ChronoUnit.MONTHS, ChronoUnit.YEARS)) {
            assertThrows(LockException.Invalid.class, () -> locks.once(key, unit.getDuration(), run -> {}));
        }
    }

    @Test
    void theEndOfTheBlockNamesTheLimitThatWasReached() throws Exception {
        var lead = locks.lead(key, WAIT, LEASE, Duration.ofMillis(900));
        lead.ended().get();
        var error = assertThrows(LockException.NotHeld.class, lead::close);
        assertTrue(error.getMessage().contains("limit of PT0.9S"), error::getMessage);
    }

    @Test
    void theEndOfTheBlockSaysThatTheClientWasClosedDuringIt() throws Exception {
        var finished = locks.acquire(key, WAIT, LEASE);
        finished.release();
        var held = List.of(locks.acquire(key, WAIT, LEASE), locks.lead(key + "-lead", WAIT, LEASE));
        locks.close();
        for (var lock : held) {
            var error = assertThrows(LockException.NotHeld.class, lock::close);
            assertTrue(error.getMessage().contains("its client was closed"), error::getMessage);
        }
        finished.close();
    }

    @Test
    void whatIsLeftToItsLeaseSurvivesItsBlockAndItsClient() throws Exception {
        var held = List.of(locks.acquire(key, WAIT, LEASE), locks.lead(key + "-lead", WAIT, LEASE));
        for (var lock : held) {
            lock.leaveToLease();
            lock.close();
            assertFalse(lock.left().isZero() || lock.ended().isDone());
        }
        locks.close();
        assertThrows(LockException.Timeout.class, () -> other.acquire(key, Duration.ZERO, LEASE));
        assertThrows(LockException.Timeout.class, () -> other.lead(key + "-lead", Duration.ZERO, LEASE));
        for (var lock : held) {
            assertTrue(lock.left().isZero() && lock.ended().isDone());
            lock.leaveToLease();
            lock.close(); // The server still holds it, so that is no loss.
        }
    }

    @Test
    void anInterruptedJobStillMarksItsRound() throws Exception {
        var options = new OnceOptions(Duration.ofHours(1)).scheduled(Instant.EPOCH);
        assertTrue(locks.once(key, options, run -> Thread.currentThread().interrupt()));
        assertTrue(Thread.interrupted());
        locks.close();
        String roundKey = Once.key(key, Instant.EPOCH);
        var timeout = assertThrows(LockException.Timeout.class, () -> other.acquire(roundKey, Duration.ZERO));
        assertTrue(timeout.left().compareTo(Duration.ofHours(1)) > 0, timeout::getMessage);
    }

    /** The pause after a failure would last for 25 s. */
    private static final OnceOptions LONG_PAUSE =
            new OnceOptions(Duration.ofHours(1)).window(Duration.ofSeconds(250)).scheduled(Instant.EPOCH);

    /** Starts a call whose job throws, and returns when that job has begun. The call returns its interrupt flag. */
    private Future<Boolean> startFailingCall(ExecutorService threads, OnceJob<Exception> job, Exception thrown)
            throws InterruptedException {
        var begun = new CountDownLatch(1);
        Future<Boolean> call = threads.submit(() -> {
            assertSame(thrown, assertThrows(Exception.class, () -> locks.once(key, LONG_PAUSE, run -> {
                job.run(run);
                begun.countDown();
                throw thrown;
            })));
            return Thread.interrupted();
        });
        begun.await();
        return call;
    }

    private void assertRoundIsFree() throws InterruptedException {
        other.acquire(Once.key(key, Instant.EPOCH), Duration.ofSeconds(1)).release();
    }

    @Test
    void aCancelledJobReleasesItsRoundWithoutAPause() throws Exception {
        try (var threads = Executors.newCachedThreadPool()) {
            for (Exception thrown : List.of(new InterruptedException(), new CancellationException())) {
                assertFalse(startFailingCall(threads, run -> {}, thrown).get(15, TimeUnit.SECONDS));
                assertRoundIsFree();
            }
            OnceJob<Exception> keepsInterrupt = run -> Thread.currentThread().interrupt();
            var call = startFailingCall(threads, keepsInterrupt, new ClosedByInterruptException());
            assertTrue(call.get(15, TimeUnit.SECONDS));
            assertRoundIsFree();
        }
    }

    @Test
    void anInterruptEndsThePauseAndIsKept() throws Exception {
        try (var threads = Executors.newCachedThreadPool()) {
            var call = startFailingCall(threads, run -> {}, new IllegalStateException());
            assertThrows(LockException.Timeout.class, this::assertRoundIsFree);
            threads.shutdownNow();
            assertTrue(call.get(15, TimeUnit.SECONDS));
            assertRoundIsFree();
        }
    }

    @Test
    void closingTheClientEndsThePauseAndReleasesTheRound() throws Exception {
        try (var threads = Executors.newCachedThreadPool()) {
            var call = startFailingCall(threads, run -> {}, new IllegalStateException());
            assertThrows(LockException.Timeout.class, this::assertRoundIsFree);
            locks.close();
            assertFalse(call.get(15, TimeUnit.SECONDS));
            assertRoundIsFree();
        }
    }

    @Test
    void aJobThatFailsAfterTheCloseLeavesItsRoundToItsLeaseWithoutAPause() throws Exception {
        try (var threads = Executors.newCachedThreadPool()) {
            startFailingCall(threads, run -> locks.close(), new IllegalStateException()).get(15, TimeUnit.SECONDS);
            assertThrows(LockException.Timeout.class, this::assertRoundIsFree);
        }
    }

    @Test
    void aRoundWhoseClientIsClosedInTheJobGetsOneWarning() throws Exception {
        var options = new OnceOptions(Duration.ofHours(1)).scheduled(Instant.EPOCH);
        try (var log = new LogRecords()) {
            assertTrue(locks.once(key, options, run -> locks.close()));
            log.await(key + ": the round was not marked as done, so a late call may run the job again: "
                    + "the client was closed");
            assertEquals(1, log.records.stream().filter(record -> record.getMessage().contains(key)).count());
        }
        assertThrows(LockException.Timeout.class, this::assertRoundIsFree);
    }

    @Test
    void waitersAreServedInOrderAndCallbacksMayBlock() throws Exception {
        var first = locks.acquire(key, WAIT, LEASE);
        List<Integer> served = Collections.synchronizedList(new ArrayList<>());
        var waiters = IntStream.range(0, 50).mapToObj(i -> locks.acquireAsync(key, WAIT, LEASE).thenAccept(lock -> {
            served.add(i);
            lock.release();
        })).toArray(CompletableFuture[]::new);
        first.releaseAsync().get();
        CompletableFuture.allOf(waiters).get();
        assertEquals(IntStream.range(0, 50).boxed().toList(), served);
    }

    @Test
    void locksAndLeadsOfOneNameTakeTurnsInOrder() throws Exception {
        var first = locks.lead(key, WAIT, LEASE);
        var timeout = assertThrows(LockException.Timeout.class, () -> other.acquire(key, Duration.ZERO));
        assertTrue(timeout.getMessage().contains("whose lease runs for another"), timeout::getMessage);
        var second = locks.acquireAsync(key, WAIT, LEASE);
        var third = locks.leadAsync(key, WAIT, LEASE);
        first.release();
        var lock = second.get();
        assertFalse(third.isDone());
        lock.release();
        assertTrue(third.get().token() > lock.token());
    }

    @Test
    void aJobMayHaveTheLongestName() throws Exception {
        String name = key + "x".repeat(107 - key.length());
        assertTrue(locks.once(name, new OnceOptions(Duration.ofDays(1)).noOverlap(true), run -> {}));
    }

    @Test
    void threadsTakeTurns() throws Exception {
        int[] count = {0};
        var threads = Executors.newFixedThreadPool(8);
        List<Callable<Void>> tasks = IntStream.range(0, 200).<Callable<Void>>mapToObj(i -> () -> {
            var lock = (i % 2 == 0 ? locks : other).acquire(key, WAIT, LEASE);
            int before = count[0];
            Thread.yield();
            count[0] = before + 1;
            lock.release();
            return null;
        }).toList();
        for (var task : threads.invokeAll(tasks)) {
            task.get();
        }
        threads.shutdown();
        assertEquals(200, count[0]);
    }
}
