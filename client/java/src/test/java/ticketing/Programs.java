package ticketing;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** What ProcessTest runs in a JVM of its own. The argument names the program, and is its key. */
final class Programs {
    private static final Duration WAIT = Duration.ofSeconds(30);
    private static final Duration LEASE = Duration.ofSeconds(200);

    private Programs() {}

    public static void main(String[] arguments) throws Exception {
        String key = arguments[0];
        Locks locks = new Locks();
        Locks.Lock lock = locks.acquire(key, WAIT, LEASE);
        switch (key) {
            case "exits" -> {
                Executors.newFixedThreadPool(1).execute(() -> {});
                System.exit(0);
            }
            case "hooks" -> addSlowHooks(lock);
            case "virtual" -> queueInVirtualThreads(locks, lock);
            default -> { }
        }
    }

    /** The JVM starts its hooks in an arbitrary order, so there are several. */
    private static void addSlowHooks(Locks.Lock lock) {
        for (int i = 1; i <= 8; i++) {
            long millis = 100 * i;
            Runtime.getRuntime().addShutdownHook(new Thread(() -> {
                try {
                    Thread.sleep(millis);
                    System.out.println(lock.left().isZero() ? "lost" : "held");
                } catch (InterruptedException e) {
                    throw new IllegalStateException(e);
                }
            }));
        }
    }

    /** With one carrier, a single waiter that is pinned would keep the holder from its release. */
    private static void queueInVirtualThreads(Locks locks, Locks.Lock first) throws Exception {
        var threads = (ExecutorService) Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);
        List<Future<?>> tasks = new ArrayList<>();
        for (int i = 0; i < 500; i++) {
            tasks.add(threads.submit(() -> {
                locks.acquire(first.key(), WAIT, LEASE).release();
                return null;
            }));
        }
        tasks.add(threads.submit(first::release));
        for (Future<?> task : tasks) {
            task.get();
        }
    }
}
