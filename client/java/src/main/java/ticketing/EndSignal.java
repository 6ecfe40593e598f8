package ticketing;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;

/**
 * The future that {@link Locks.Lock#ended} returns. Each question to it reads the clock, so a thread that wakes from a
 * long pause learns of the end even before the client's own threads have run.
 */
final class EndSignal extends CompletableFuture<Void> {
    private static final long POLL = Clock.MILLISECOND / 20;

    private final Claim claim;
    private final EndSignals siblings;

    EndSignal(Claim claim, EndSignals siblings) {
        this.claim = claim;
        this.siblings = siblings;
    }

    /** Every method that adds a stage to this future calls this one. */
    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        siblings.keep(this);
        return super.newIncompleteFuture();
    }

    /** Another future calls this before it depends on this one. */
    @Override
    public CompletableFuture<Void> toCompletableFuture() {
        siblings.keep(this);
        return this;
    }

    @Override
    public boolean isDone() {
        catchUp();
        return super.isDone();
    }

    @Override
    public Void getNow(Void valueIfAbsent) {
        catchUp();
        return super.getNow(valueIfAbsent);
    }

    @Override
    public Void get(long timeout, TimeUnit unit) throws InterruptedException, ExecutionException, TimeoutException {
        catchUp();
        return super.get(timeout, unit);
    }

    /** Waits for the thread that completes this future. Completing it here would run its callbacks in the caller. */
    private void catchUp() {
        while (!super.isDone() && claim.hasEnded(Clock.now())) {
            LockSupport.parkNanos(POLL);
        }
    }
}
