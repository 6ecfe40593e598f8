package ticketing;

import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;

/**
 * Releases the locks of the native transports when the JVM exits.
 *
 * <p>Shutdown hooks run side by side, and the program's own may still be finishing work under a lock. So this one
 * waits for the others. Java has no API for that, but the exiting thread starts all hooks in some order, and then
 * joins them in the same order. The earlier hooks have ended when it joins this one. The later hooks are the threads
 * that were made before this one was started, and started after it.
 */
final class ExitHook extends Thread {
    /** If the other hooks take longer, the locks are left to their leases. */
    private static final long PATIENCE = 60 * Clock.SECOND;
    private static final long POLL = 5 * Clock.MILLISECOND;

    private static final Set<NativeTransport> TRANSPORTS = ConcurrentHashMap.newKeySet();
    private static final ReentrantLock MUTEX = new ReentrantLock(); // guards installed
    private static ExitHook installed;

    private final CompletableFuture<Void> holdsMonitor = new CompletableFuture<>();
    // Set by start, on the exiting thread.
    private Thread exiting;
    private Set<Thread> startedEarlier;
    private long firstLaterId;

    private ExitHook() {
        super(null, null, Background.THREAD_PREFIX + "exit", 0, false);
    }

    static void add(NativeTransport transport) {
        update(() -> TRANSPORTS.add(transport));
    }

    /** The hook goes with the last transport, so that it does not keep the classes of an unloaded application. */
    static void remove(NativeTransport transport) {
        update(() -> TRANSPORTS.remove(transport));
    }

    private static void update(Runnable change) {
        MUTEX.lock();
        try {
            change.run();
            if (installed == null && !TRANSPORTS.isEmpty()) {
                installed = new ExitHook();
                Runtime.getRuntime().addShutdownHook(installed);
            } else if (installed != null && TRANSPORTS.isEmpty()) {
                Runtime.getRuntime().removeShutdownHook(installed);
                installed = null;
            }
        } catch (IllegalStateException e) {
            // The JVM is exiting already, and its hooks can no longer be changed.
        } finally {
            MUTEX.unlock();
        }
    }

    @Override
    public void start() {
        exiting = Thread.currentThread();
        firstLaterId = id(new Thread());
        startedEarlier = liveThreads();
        super.start();
        holdsMonitor.join();
    }

    @Override
    public void run() {
        long giveUpAt = Clock.now() + PATIENCE;
        boolean earlierHooksEnded;
        synchronized (this) { // Thread.join needs this monitor, so the exiting thread is seen to block on it.
            holdsMonitor.complete(null);
            earlierHooksEnded = await(this::isBeingJoined, giveUpAt);
        }
        if (earlierHooksEnded && await(() -> liveThreads().stream().noneMatch(this::isLaterHook), giveUpAt)) {
            TRANSPORTS.forEach(NativeTransport::stop);
            TRANSPORTS.forEach(NativeTransport::close);
        }
    }

    /** Waits until the condition holds twice in a row. Returns false at giveUpAt, or if nothing is left to release. */
    private static boolean await(BooleanSupplier condition, long giveUpAt) {
        boolean heldBefore = false;
        while (Clock.now() < giveUpAt && !TRANSPORTS.stream().allMatch(NativeTransport::isIdle)) {
            boolean holds = condition.getAsBoolean();
            if (holds && heldBefore) {
                return true;
            }
            heldBefore = holds;
            LockSupport.parkNanos(POLL);
        }
        return false;
    }

    private boolean isBeingJoined() {
        StackTraceElement[] stack = exiting.getStackTrace();
        return stack.length > 0 && stack[0].getMethodName().equals("join") && exiting.getState() == State.BLOCKED;
    }

    /** Copies of this class, from other class loaders, must not wait for each other. */
    private boolean isLaterHook(Thread thread) {
        return id(thread) < firstLaterId && !startedEarlier.contains(thread)
                && !thread.getName().startsWith(Background.THREAD_PREFIX);
    }

    private static Set<Thread> liveThreads() {
        return new HashSet<>(Thread.getAllStackTraces().keySet());
    }

    @SuppressWarnings("deprecation") // Java 17 has no threadId.
    private static long id(Thread thread) {
        return thread.getId();
    }
}
