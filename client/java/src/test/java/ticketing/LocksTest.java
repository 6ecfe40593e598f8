package ticketing;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The binary is played by client/testdata/pipe. */
@Timeout(30)
class LocksTest {
    private static final String FAKE = Path.of("../testdata/pipe").toAbsolutePath().toString();

    private final Locks locks = new Locks(Map.of("TICKETING_BINARY", FAKE));

    @AfterEach
    void close() {
        locks.close();
    }

    private Locks.Lock acquire(String key) throws InterruptedException {
        return locks.acquire(key, Duration.ofSeconds(5), Duration.ofSeconds(30));
    }

    /** Waits until the binary has read so many releases. */
    private void expectReleases(long want) throws InterruptedException {
        for (long read = 0; read != want + 1; Thread.sleep(1)) {
            try (var lock = acquire("releases")) {
                read = lock.token();
            }
        }
    }

    @Test
    void releasedLate() throws InterruptedException {
        acquire("unconfirmed").close();
        assertThrows(LockException.NotHeld.class, acquire("not-held")::close);
        var work = assertThrows(IllegalStateException.class, () -> {
            try (var lock = acquire("not-held")) {
                throw new IllegalStateException(lock.key() + ": the error of the work goes first");
            }
        });
        assertEquals(LockException.NotHeld.class, work.getSuppressed()[0].getClass());
    }

    /** A pool of threads that all wait for locks keeps nobody from hearing that a lock is over. */
    @Test
    void fullPool() throws Exception {
        var full = new CountDownLatch(1);
        for (int i = 0; i < ForkJoinPool.getCommonPoolParallelism(); i++) {
            ForkJoinPool.commonPool().execute(() -> assertDoesNotThrow(() -> full.await()));
        }
        try {
            var held = acquire("token-1");
            assertThrows(LockException.Unknown.class, () -> acquire("die"));
            held.ended().get(5, TimeUnit.SECONDS);
        } finally {
            full.countDown();
        }
    }

    @Test
    void closed() throws Exception {
        var held = acquire("token-1");
        var waits = new FutureTask<>(() -> acquire("waits"));
        var caller = new Thread(waits);
        caller.start();
        while (caller.getState() != Thread.State.WAITING) {
            Thread.sleep(1);
        }
        locks.close();
        assertEquals(Duration.ZERO, held.left());
        held.ended().get(10, TimeUnit.SECONDS);
        assertThrows(LockException.NotHeld.class, held::close);
        assertEquals(LockException.Busy.class, assertThrows(ExecutionException.class, waits::get).getCause().getClass());
        assertThrows(IllegalStateException.class, () -> acquire("token-1"));
    }

    /** What is granted to a caller who has gone is given back. */
    @Test
    void interrupted() throws Exception {
        for (var test : List.of(Map.entry("waits", 0), Map.entry("late", 1))) {
            var caller = Thread.currentThread();
            var timer = Executors.newSingleThreadScheduledExecutor();
            timer.schedule(caller::interrupt, 100, TimeUnit.MILLISECONDS);
            assertThrows(InterruptedException.class, () -> acquire(test.getKey()));
            timer.shutdown();
            expectReleases(test.getValue());
        }
    }

    @Test
    void childDies() throws Exception {
        for (int i = 0; i < 20; i++) { // New ones are started, also before anybody has noticed that one is dead.
            var child = ProcessHandle.of(acquire("pid").token()).orElseThrow();
            child.destroyForcibly();
            child.onExit().get();
            try (var lock = acquire("token-2")) {
                assertEquals(2, lock.token());
            }
        }
    }

    /** Locks that nobody can use any more have no child. */
    @Test
    void dropped() throws Exception {
        var child = ProcessHandle.of(pidOfDropped()).orElseThrow();
        for (; child.isAlive(); Thread.sleep(10)) {
            System.gc();
        }
    }

    private static long pidOfDropped() throws InterruptedException {
        var dropped = new Locks(Map.of("TICKETING_BINARY", FAKE));
        try (var lock = dropped.acquire("pid", Duration.ofSeconds(5), Duration.ofSeconds(30))) {
            return lock.token();
        }
    }

    @Test
    void noChild() {
        try (var none = new Locks(Map.of("TICKETING_BINARY", FAKE, "FAKE", "stubborn"))) {
            var busy = assertThrows(LockException.Busy.class, () -> none.acquire("k", Duration.ZERO, Duration.ofSeconds(30)));
            assertTrue(busy.getMessage().contains("did not start"), busy::getMessage);
        }
        try (var installed = new Locks(Map.of("TICKETING_BINARY", "", "TICKETING_ADDRS", "127.0.0.1:1"))) {
            var busy = assertThrows(LockException.Busy.class, () -> installed.acquire("k", Duration.ZERO, Duration.ofSeconds(30)));
            assertTrue(busy.getMessage().matches(".*(127.0.0.1:1|\"ticketing\").*"), busy::getMessage);
        }
    }
}
