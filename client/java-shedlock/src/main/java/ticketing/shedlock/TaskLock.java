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
 */
final class TaskLock {
    private final String name;
    private final Locks.Lock lead;
    private final ScheduledExecutorService timer;
    /** Completed when the task has no more use for the client. The client may be closed by that. */
    private final CompletableFuture<Void> taskOver;
    private final Consumer<TaskLock> onEnd;
    /** Completes when the release has ended, or the lead is left to its lease. It never fails. */
    private final CompletableFuture<Void> released = new CompletableFuture<>();

    // The monitor of this object guards these, and is never held while waiting for a server.
    private Handle current;
    private ScheduledFuture<?> releaseTimer;
    private boolean releaseBegun;
    /** The provider is closed, so the process may end before a timer can release the lead. */
    private boolean closed;

    TaskLock(String name, Locks.Lock lead, ScheduledExecutorService timer, CompletableFuture<Void> taskOver,
            Consumer<TaskLock> onEnd) {
        this.name = name;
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
        if (releaseTimer != null) {
            releaseTimer.cancel(false);
        }
        Handle handle = current;
        long nanos = TimeUnit.NANOSECONDS.convert(delay); // Unlike Duration.toNanos, this cannot overflow.
        releaseTimer = timer.schedule(() -> expire(handle), nanos, TimeUnit.NANOSECONDS);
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
            synchronized (TaskLock.this) {
                unlocked = true;
                Duration rest = restOf(atLeastFor);
                holdsOn = holdsFor(rest);
                if (holdsOn) {
                    releaseAfter(rest);
                }
            }
            if (holdsOn) {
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
