package ticketing;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The threads that all clients share. They are daemons, and end when they have been idle for a minute. */
final class Background {
    static final String THREAD_PREFIX = "ticketing-";

    /** Runs what may block: dials, and the user's callbacks. It has no limit, so no task waits for another. */
    static final ExecutorService POOL = Executors.newCachedThreadPool(task -> daemon("worker", task));

    private static final ScheduledThreadPoolExecutor TIMER =
            new ScheduledThreadPoolExecutor(1, task -> daemon("timer", task));

    static {
        TIMER.setRemoveOnCancelPolicy(true);
        TIMER.setKeepAliveTime(1, TimeUnit.MINUTES);
        TIMER.allowCoreThreadTimeOut(true);
    }

    private Background() {}

    static Thread daemon(String name, Runnable task) {
        Thread thread = new Thread(null, task, THREAD_PREFIX + name, 0, false);
        thread.setDaemon(true);
        return thread;
    }

    /** Runs a task that does not block. */
    static Future<?> after(long nanos, Runnable task) {
        return TIMER.schedule(task, nanos, TimeUnit.NANOSECONDS);
    }
}
