package ticketing;

import static ticketing.Programs.LEASE;
import static ticketing.Programs.WAIT;

import java.lang.reflect.Field;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The {@link Programs} that run out of memory or threads. */
final class Shortages {
    private static final Duration SHORT_LEASE = Duration.ofSeconds(3);
    /** The client's thread needs memory twice a second. */
    private static final long FULL_MILLIS = 700;

    private static Object[] ballast;

    private Shortages() {}

    static void fillHeaps(String key) throws Exception {
        var locks = new Locks();
        for (int i = 0; i < 8; i++) {
            var lead = locks.lead(key + i, WAIT, LEASE);
            var ended = lead.ended();
            var standby = locks.leadAsync(key + i, Locks.FOREVER);
            fillHeap();
            locks.acquire(key, WAIT, LEASE).release();
            if (lead.left().isZero()) {
                ended.get(30, TimeUnit.SECONDS);
                System.out.println("lost " + lead.key() + ", standby: " + failureOf(standby));
            }
            standby.cancel(false);
            try {
                lead.release();
            } catch (LockException.NotHeld e) {
                // The release has freed the key all the same, as the next line shows.
            }
            locks.lead(key + i, WAIT, LEASE).release();
        }
        var lead = locks.lead(key, WAIT, SHORT_LEASE);
        Thread.sleep(SHORT_LEASE);
        lead.release();
    }

    private static void fillHeap() throws InterruptedException {
        Thread.sleep(1); // Its first call needs memory.
        for (int size = 1 << 16; size > 0; ) {
            try {
                Object[] more = new Object[size];
                more[0] = ballast;
                ballast = more;
            } catch (OutOfMemoryError e) {
                size /= 16;
            }
        }
        try {
            Thread.sleep(FULL_MILLIS);
        } catch (OutOfMemoryError e) {
            // The heap was full for a shorter time.
        }
        ballast = null;
    }

    /** After its first line the test sets the limit and replaces the server. After its last, the limit passes. */
    static void reconnectWithoutThreads(String key) throws Exception {
        var locks = new Locks();
        locks.acquire(key, WAIT).release(); // The short lease need not outlast the start of the client.
        var told = locks.lead(key, WAIT, SHORT_LEASE).ended().thenRun(() -> System.out.println("the lead has ended"));
        endIdleThreads(locks);
        System.out.println("leading");
        told.join();
        System.out.println("old client: " + failureOf(locks.acquireAsync(key, Duration.ZERO)));
        var unused = new Locks();
        System.out.println("new client: " + failureOf(unused.acquireAsync(key, Duration.ZERO)));
        System.out.println("waiting for threads");
        System.in.read();
        locks.lead(key, WAIT).release();
        unused.acquire(key, WAIT).release();
    }

    /** Saves the minute for which the client's pools keep a thread. */
    private static void endIdleThreads(Locks locks) throws ReflectiveOperationException, InterruptedException {
        Field background = Locks.class.getDeclaredField("background");
        background.setAccessible(true);
        for (Field field : Background.class.getDeclaredFields()) {
            field.setAccessible(true);
            if (field.get(background.get(locks)) instanceof ThreadPoolExecutor pool) {
                pool.setKeepAliveTime(1, TimeUnit.MILLISECONDS);
                while (pool.getPoolSize() > 0) {
                    Thread.sleep(10);
                }
            }
        }
    }

    private static String failureOf(CompletableFuture<Locks.Lock> call) throws Exception {
        try {
            call.get(30, TimeUnit.SECONDS);
            return "granted";
        } catch (ExecutionException e) {
            return e.getCause().toString();
        }
    }
}
