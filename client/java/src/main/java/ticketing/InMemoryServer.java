package ticketing;

import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.concurrent.Future;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;

/**
 * Stands in for the servers in unit tests. It needs no process and no network. Waits and leases run in real time.
 *
 * <pre>{@code
 * var server = new InMemoryServer();
 * var lock = server.locks().acquire("order-1234", Duration.ZERO, Duration.ofSeconds(30));
 * server.endLease("order-1234");
 * assertThrows(LockException.NotHeld.class, lock::release);
 * }</pre>
 */
public final class InMemoryServer {
    private final ReentrantLock mutex = new ReentrantLock(); // guards what follows, and the clients
    /** The first entry of a queue holds the key. No queue is empty. */
    private final Map<String, Set<Entry>> queues = new HashMap<>();
    /** Marks, and other holders whose claims have ended before their leases. Their clients may be closed. */
    private final SortedSet<Entry> lingering = new TreeSet<>(
            Comparator.<Entry>comparingLong(entry -> entry.leaseEnds).thenComparingLong(entry -> entry.claim.token()));
    private long lastToken;

    private static final class Entry {
        final Claim claim;
        final Client client;
        final String key;
        /** Ends the wait or the lease, or extends the lead. */
        Future<?> timer;
        /** When the key of a holder is free again, unless it is extended or released. */
        long leaseEnds;

        Entry(Claim claim, Client client) {
            this.claim = claim;
            this.client = client;
            this.key = claim.terms.key();
        }
    }

    /** Makes a server on which every key is free. */
    public InMemoryServer() {}

    /** {@return a new client of this server} Its locks exclude those of the other clients. */
    public Locks locks() {
        Client client = new Client();
        return new Locks(client, client.background);
    }

    /** {@return whether this key is held: as a lock, as a lead, or as the mark of a round that is done} */
    public boolean isHeld(String key) {
        return ask(() -> queues.containsKey(key));
    }

    /**
     * Ends the lease on a key at once, as if its holder had been too slow. The next waiter gets the key.
     * It also ends the mark of a round, whose key looks like {@code report@2026-12-25T03:00:00Z}.
     *
     * @return whether the key was held
     */
    public boolean endLease(String key) {
        return ask(() -> {
            Entry holder = holder(key);
            if (holder != null) {
                finish(holder, null, Outcome.NOT_HELD);
            }
            return holder != null;
        });
    }

    /**
     * Makes the leader of a name lose its lead, as a long outage would. A lead is the lock on its name, so this is the
     * same as {@link #endLease}.
     *
     * @return whether the name was held
     */
    public boolean endLead(String name) {
        return endLease(name);
    }

    private Entry holder(String key) {
        return queues.containsKey(key) ? queues.get(key).iterator().next() : null;
    }

    private void enqueue(Entry entry) {
        Terms terms = entry.claim.terms;
        queues.computeIfAbsent(entry.key, key -> new LinkedHashSet<>()).add(entry);
        if (holder(entry.key) == entry) {
            grant(entry);
        } else if (terms.maxWait().isZero()) {
            timeOut(entry);
        } else {
            watchLingeringHolder(entry);
            if (!terms.forever()) {
                schedule(entry, terms.maxWait().toNanos(), () -> timeOut(entry));
            }
        }
    }

    private void timeOut(Entry entry) {
        if (!entry.claim.isGranted()) {
            finish(entry, Refusal.timeout(Math.max(0, holder(entry.key).leaseEnds - Clock.now())), null);
        }
    }

    private void grant(Entry entry) {
        long now = Clock.now();
        long lease = entry.claim.terms.lease().toNanos();
        entry.leaseEnds = now + lease;
        entry.claim.limitAt = entry.claim.terms.limitAfter(now);
        entry.claim.grant(++lastToken, Math.min(entry.leaseEnds, entry.claim.limitAt));
        if (entry.claim.terms.lead()) {
            extend(entry);
        } else {
            schedule(entry, lease, () -> finish(entry, null, Outcome.NOT_HELD));
        }
        entry.claim.publish();
    }

    private void extend(Entry entry) {
        long now = Clock.now();
        long lease = entry.claim.terms.lease().toNanos();
        Claim claim = entry.claim;
        if (claim.left(now) == 0) {
            endClaim(entry, Outcome.NOT_HELD);
        } else if (claim.isInLastLease()) {
            schedule(entry, claim.left(now), () -> extend(entry));
        } else {
            entry.leaseEnds = now + lease;
            claim.extend(now, Math.min(entry.leaseEnds, claim.limitAt));
            schedule(entry, Math.min(lease / 3, claim.left(now)), () -> extend(entry));
        }
    }

    /** Ends the claim of a holder. Its key is freed too, unless it was left to its lease. */
    private void endClaim(Entry holder, Outcome outcome) {
        if (!holder.claim.isLeftToLease()) {
            finish(holder, null, outcome);
            return;
        }
        cancelTimer(holder);
        holder.client.entries.remove(holder.claim);
        holder.claim.end(outcome);
        holder.claim.publish();
        lingering.add(holder);
        queues.get(holder.key).stream().skip(1).forEach(this::watchLingeringHolder);
    }

    /** The server has no thread, so the client of a waiter wakes it when the lease of a lingering holder ends. */
    private void watchLingeringHolder(Entry waiter) {
        Entry holder = holder(waiter.key);
        if (lingering.contains(holder)) {
            waiter.client.background.after(holder.leaseEnds - Clock.now(), () -> locked(this::freeLingeringKeys));
        }
    }

    private void freeLingeringKeys() {
        while (!lingering.isEmpty() && Clock.now() >= lingering.first().leaseEnds) {
            finish(lingering.first(), null, Outcome.NOT_HELD);
        }
    }

    /** Replaces the timer of an entry. The step is left out if the entry has ended by then. */
    private void schedule(Entry entry, long nanos, Runnable step) {
        cancelTimer(entry);
        entry.timer = entry.client.background.after(nanos, () -> locked(() -> {
            if (entry.client.entries.containsKey(entry.claim)) {
                step.run();
            }
        }));
    }

    private static void cancelTimer(Entry entry) {
        if (entry.timer != null) {
            entry.timer.cancel(false);
        }
    }

    /** Ends a waiter with the refusal, or a holder with the outcome. */
    private void finish(Entry entry, Refusal refusal, Outcome outcome) {
        cancelTimer(entry);
        entry.client.entries.remove(entry.claim);
        lingering.remove(entry);
        Set<Entry> queue = queues.get(entry.key);
        queue.remove(entry);
        if (entry.claim.isGranted()) {
            entry.claim.end(outcome);
        } else {
            entry.claim.refuse(refusal);
        }
        if (queue.isEmpty()) {
            queues.remove(entry.key);
        } else if (entry.claim.isGranted()) {
            grant(holder(entry.key));
        }
        entry.claim.publish();
    }

    private boolean ask(BooleanSupplier question) {
        mutex.lock();
        try {
            freeLingeringKeys();
            return question.getAsBoolean();
        } finally {
            mutex.unlock();
        }
    }

    private void locked(Runnable step) {
        ask(() -> {
            step.run();
            return true;
        });
    }

    private final class Client implements Transport {
        private final Background background = new Background();
        private final Map<Claim, Entry> entries = new HashMap<>();
        private boolean closed;

        @Override
        public void acquire(Claim claim, boolean blocking) {
            Clock.checkRunning();
            locked(() -> {
                if (closed) {
                    throw Transport.closedError();
                }
                Entry entry = new Entry(claim, this);
                entries.put(claim, entry);
                enqueue(entry);
            });
        }

        @Override
        public void release(Claim claim, boolean blocking) {
            locked(() -> {
                boolean late = claim.isGranted() && claim.left(Clock.now()) == 0;
                claim.beginRelease(Clock.now());
                if (entries.containsKey(claim)) {
                    finish(entries.get(claim), Refusal.CANCELLED, late ? Outcome.NOT_HELD : Outcome.RELEASED);
                }
            });
        }

        @Override
        public void leaveToLease(Claim claim) {
            locked(() -> claim.leaveToLease(Clock.now()));
        }

        @Override
        public void mark(Claim claim, Duration lease) {
            locked(() -> {
                Entry holder = entries.get(claim);
                if (holder == null) {
                    return;
                }
                long now = Clock.now();
                if (claim.left(now) == 0) {
                    endClaim(holder, Outcome.NOT_HELD);
                    return;
                }
                claim.leaveToLease(now);
                holder.leaseEnds = now + lease.toNanos();
                endClaim(holder, Outcome.MARKED);
            });
        }

        @Override
        public boolean holds(Terms terms) {
            return ask(() -> entries.keySet().stream().anyMatch(claim -> claim.blocks(terms, Clock.now())));
        }

        /** The waiters go first, so that none of them gets the key of a holder. */
        @Override
        public void close() {
            locked(() -> {
                closed = true;
                for (Entry waiter : entries.values().stream().filter(entry -> !entry.claim.isGranted()).toList()) {
                    finish(waiter, Refusal.CLOSED, null);
                }
                for (Entry holder : entries.values().stream().toList()) {
                    endClaim(holder, Outcome.UNCONFIRMED);
                }
            });
        }
    }
}
