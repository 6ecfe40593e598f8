package ticketing;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.Executor;

/**
 * The futures that one lock has given out for its end. A loop may ask for a new one in each turn, so the garbage
 * collector may take those that nothing depends on. All of them are completed if the lock ends.
 */
final class EndSignals {
    /** So many of the newest signals are never swept, because their callers may be about to add a stage. */
    private static final int RECENT = 1024;

    private final Claim claim;
    private final Executor callbacks;

    // The monitor of this object guards these.
    private final Set<EndSignal> all = Collections.newSetFromMap(new WeakHashMap<>());
    /** Those that must not be collected, the oldest first. A callback must run even if its future was dropped. */
    private final Set<EndSignal> kept = new LinkedHashSet<>();
    private int sweepAtSize = 2 * RECENT;

    private EndSignals(Claim claim, Executor callbacks) {
        this.claim = claim;
        this.callbacks = callbacks;
    }

    static EndSignals of(Claim claim, Executor callbacks) {
        EndSignals signals = new EndSignals(claim, callbacks);
        claim.ended.thenRunAsync(Background.retryOnFullHeap(signals::completeAll), callbacks);
        return signals;
    }

    synchronized EndSignal newSignal() {
        EndSignal signal = new EndSignal(claim, this);
        if (claim.hasEnded(Clock.now())) {
            signal.complete(null);
        } else {
            all.add(signal);
            keep(signal);
        }
        return signal;
    }

    synchronized void keep(EndSignal signal) {
        kept.remove(signal);
        kept.add(signal);
        if (kept.size() >= sweepAtSize) {
            sweep();
        }
    }

    private void sweep() {
        Iterator<EndSignal> oldest = kept.iterator();
        for (int count = kept.size() - RECENT; count > 0; count--) {
            if (oldest.next().getNumberOfDependents() == 0) {
                oldest.remove();
            }
        }
        sweepAtSize = 2 * kept.size();
    }

    /** A callback may block, so each signal that has one is completed on a thread of its own. */
    private void completeAll() {
        List<EndSignal> signals;
        synchronized (this) {
            signals = new ArrayList<>(all);
        }
        for (EndSignal signal : signals) {
            if (signal.getNumberOfDependents() == 0) {
                signal.complete(null);
            } else {
                callbacks.execute(() -> signal.complete(null));
            }
        }
    }
}
