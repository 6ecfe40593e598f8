package ticketing.shedlock;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import net.javacrumbs.shedlock.core.AbstractSimpleLock;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import ticketing.LockException;
import ticketing.Locks;

/**
 * The lead of one run of a task, from its grant to its release.
 *
 * <p>A timer releases it after lockAtMostFor, or after lockAtLeastFor if the task has finished by then. The limit of a
 * lead cannot do that job, because ShedLock can extend a lock. Both times run on the steady clock, so the wall
 * clocks of the instances play no part.
 *
 * <p>If much of lockAtLeastFor remains when the task ends, the lead becomes a mark, which outlasts this process.
 */
final class TaskLock {
    private static final Duration MIN_MARK = Duration.ofMillis(250_001);
    private static final Duration MAX_MARK = Duration.ofDays(24);
    /** Twice the longest lease that a task's lead has. */
    private static final Duration WAIT_AFTER_FAILED_MARK = Duration.ofSeconds(60);

    private final String name;
    private final Locks locks;
    private final ScheduledExecutorService timer;
    /** Completed when the task has no more use for the client. The client may be closed by that. */
    private final CompletableFuture<Void> taskOver;
    private final Consumer<TaskLock> onEnd;
    /** Completes when the release or the mark has ended, or the lead is left to its lease. It never fails. */
    private final CompletableFuture<Void> released = new CompletableFuture<>();

    // The monitor of this object guards these, and is never held while waiting for a server.
    private Locks.Lock lead;
    private Handle current;
    private ScheduledFuture<?> releaseTimer;
    private boolean releaseBegun;
    /** The provider is closed, so the process may end before a timer can release the lead. */
    private boolean closed;

    TaskLock(String name, Locks locks, Locks.Lock lead, ScheduledExecutorService timer,
            CompletableFuture<Void> taskOver, Consumer<TaskLock> onEnd) {
        this.name = name;
        this.locks = locks;
        this.lead = lead;
        this.timer = timer;
        this.taskOver = taskOver;
        this.onEnd = onEnd;
        lead.ended().thenRun(this::handleLoss);
    }

    /** Starts lockAtMostFor and what is left of lockAtLeastFor, or starts them anew for an extension. */
    synchronized SimpleLock start(LockConfiguration configuration, Duration atLeastFor) {
        current = new Handle(configuration, atLeastFor);
        releaseAfter(configuration.getLockAtMostFor());
        return current;
    }

    /** Returns the future of the release, if it has begun, or if the task has finished and it begins in that time. */
    synchronized Optional<CompletableFuture<Void>> releaseDueWithin(Duration time) {
        boolean finished = current != null && current.unlocked;
        boolean due = finished && releaseTimer.getDelay(TimeUnit.NANOSECONDS) <= time.toNanos();
        return releaseBegun || due && !lead.left().isZero() ? Optional.of(released) : Optional.empty();
    }

    /**
     * Turns the lead into a mark if its task has finished, and enough of lockAtLeastFor remains. A rest that is longer
     * than any mark stays a lead until the provider closes, because the lead can last for all of it.
     *
     * @return what completes when the mark is made or has failed, or nothing if the lead goes on
     */
    synchronized Optional<CompletableFuture<Void>> maybeMark(boolean closing) {
        if (current == null || !current.unlocked) {
            return Optional.empty();
        }
        Duration rest = current.restOf(current.atLeastFor);
        boolean tooLong = rest.compareTo(MAX_MARK) > 0;
        if (!current.holdsFor(rest) || rest.compareTo(MIN_MARK) < 0 || tooLong && !closing) {
            return Optional.empty();
        }
        CompletableFuture<Void> mark = lead.markAsync(tooLong ? MAX_MARK : rest);
        releaseBegun = true;
        releaseTimer.cancel(false);
        return Optional.of(mark.thenRun(this::finish).exceptionally(error -> {
            handleFailedMark(error.getCause(), closing);
            return null;
        }));
    }

    /** Leaves the lead to its lease if the task has finished. A task that still runs keeps its lead. */
    void close() {
        synchronized (this) {
            closed = true;
        }
        leaveToLeaseIf(handle -> handle.unlocked);
    }

    /** Keeps the exit, which cuts a running task off, from releasing the lead before lockAtLeastFor has passed. */
    void prepareForExit() {
        leaveToLeaseIf(handle -> handle.holdsFor(handle.restOf(handle.atLeastFor)));
    }

    private void leaveToLeaseIf(Predicate<Handle> condition) {
        synchronized (this) {
            if (current == null || releaseBegun || !condition.test(current)) {
                return;
            }
            releaseBegun = true;
            releaseTimer.cancel(false);
        }
        try {
            lead.leaveToLease();
        } catch (LockException e) {
            warn("the lock will be released when this process exits: " + e.getMessage());
        }
        finish();
    }

    private synchronized void releaseAfter(Duration delay) {
        ScheduledFuture<?> earlier = releaseTimer;
        Handle handle = current;
        long nanos = TimeUnit.NANOSECONDS.convert(delay); // Unlike Duration.toNanos, this cannot overflow.
        releaseTimer = timer.schedule(() -> expire(handle), nanos, TimeUnit.NANOSECONDS);
        if (earlier != null) { // This comes last, because the thread of a closed provider ends when it has no timer.
            earlier.cancel(false);
        }
    }

    /**
     * After a failed mark, the old lead is left to its lease. So this instance waits for the key, and leads again for
     * the rest of the time. If only the answer was lost, the mark stands, and the wait ends without a grant.
     */
    private void handleFailedMark(Throwable failure, boolean closing) {
        try {
            if (closing || failure instanceof LockException.NotHeld) {
                finish();
            } else {
                locks.leadAsync(lead.key(), WAIT_AFTER_FAILED_MARK).whenComplete((next, error) -> leadAgain(next));
            }
        } finally {
            warn("lockAtLeastFor was not stored, so the task may run again early, as after a restart: "
                    + failure.getMessage());
        }
    }

    /** {@code next} is null if the lead was not granted. */
    private void leadAgain(Locks.Lock next) {
        if (next == null) {
            finish();
            return;
        }
        synchronized (this) {
            lead = next;
            releaseBegun = false;
            if (!closed) {
                releaseAfter(current.restOf(current.atLeastFor));
            }
        }
        leaveToLeaseIf(handle -> closed);
    }

    private void expire(Handle handle) {
        synchronized (this) {
            if (handle != current || releaseBegun) {
                return;
            }
            release();
            if (handle.unlocked) {
                return;
            }
        }
        // A log handler may block, and this thread is the timer of all locks.
        released.thenRun(() -> {
            warn("the task is still running after its lockAtMostFor. Its lock is released, so another instance may "
                    + "run it at the same time");
            taskOver.complete(null);
        });
    }

    private void handleLoss() {
        boolean running;
        synchronized (this) {
            running = !releaseBegun && (current == null || !current.unlocked);
        }
        if (running) {
            warn("the lock was lost while its task was running, so another instance may run it at the same time");
        }
    }

    /** A release that fails is no error of the task: the lock has ended already, or ends with its lease. */
    private synchronized CompletableFuture<Void> release() {
        if (!releaseBegun) {
            releaseBegun = true;
            releaseTimer.cancel(false);
            lead.releaseAsync().whenComplete((result, error) -> finish());
        }
        return released;
    }

    private void finish() {
        onEnd.accept(this);
        released.complete(null);
    }

    private void warn(String message) {
        TicketingLockProvider.warn(name, message);
    }

    /** What ShedLock holds. Its base class rejects any call after an unlock or an extension. */
    private final class Handle extends AbstractSimpleLock {
        private final long began = System.nanoTime();
        private final Duration atLeastFor;
        private boolean unlocked;

        Handle(LockConfiguration configuration, Duration atLeastFor) {
            super(configuration);
            this.atLeastFor = atLeastFor;
        }

        @Override
        protected void doUnlock() {
            boolean holdsOn;
            Optional<CompletableFuture<Void>> mark;
            synchronized (TaskLock.this) {
                unlocked = true;
                Duration rest = restOf(atLeastFor);
                holdsOn = holdsFor(rest);
                if (holdsOn) {
                    releaseAfter(rest);
                }
                mark = maybeMark(closed);
            }
            if (mark.isPresent()) {
                mark.get().exceptionally(error -> null).join(); // A log handler that throws does not fail the task.
            } else if (holdsOn) {
                leaveToLeaseIf(handle -> closed);
            } else {
                release().join();
            }
            taskOver.complete(null);
        }

        @Override
        protected Optional<SimpleLock> doExtend(LockConfiguration extended) {
            synchronized (TaskLock.this) {
                if (holdsFor(restOf(lockConfiguration.getLockAtMostFor()))) {
                    return Optional.of(start(extended, extended.getLockAtLeastFor()));
                }
            }
            release().join();
            taskOver.complete(null);
            return Optional.empty();
        }

        private Duration restOf(Duration time) {
            return time.minusNanos(System.nanoTime() - began);
        }

        /** Reports whether some of that time remains, and the lead is still held. */
        private boolean holdsFor(Duration rest) {
            return rest.compareTo(Duration.ZERO) > 0 && !releaseBegun && !lead.left().isZero();
        }
    }
}
