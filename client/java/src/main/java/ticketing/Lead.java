package ticketing;

/** A candidate, and then a leader that holds two keys hand over hand. docs/internals/protocol-lead.md has the rule. */
final class Lead implements Job, Acquires.Caller {
    /** The lease of the key that a candidate waits for. */
    private static final long CANDIDATE_LEASE_MILLIS = 1000;
    private static final long PAUSE = 10 * Clock.MILLISECOND;
    /** The margin of a deadline grows with the wait. After a much longer one, nothing would be left of that lease. */
    private static final long MAX_CANDIDATE_WAIT_MILLIS = 120_000;
    /** Before a longer wait, a candidate compares its full lease with the servers' limit. */
    private static final long MAX_UNCHECKED_WAIT_MILLIS = 1000;

    /** It only moves forward. A candidate that gives up goes straight to ENDING. */
    private enum Phase {
        CAMPAIGNING,
        LEADING,
        /** The work may still run, so the key is kept, but no other is asked for. */
        LOST,
        ENDING
    }

    private final Core core;
    private final Claim claim;
    private final Terms terms;

    private Phase phase = Phase.CAMPAIGNING;
    private long waitUntil;
    /** 0 or 1: the key that is held, or else the one to wait for. */
    private int at;
    private Grant held;
    /** The acquire that is under way, or null. */
    private Acquires.Call call;
    private long askAt = Clock.NEVER;
    private int releasing;
    private Outcome outcome = Outcome.RELEASED;

    Lead(Core core, Claim claim) {
        this.core = core;
        this.claim = claim;
        this.terms = claim.terms;
    }

    static String key(String name, int index) {
        return name + "#lead." + index;
    }

    @Override
    public void start(long now) {
        waitUntil = terms.forever() ? Clock.NEVER : now + terms.maxWait().toNanos();
        campaign(now);
    }

    @Override
    public void sweep(long now) {
        checkDeadline(now);
        if (phase == Phase.LOST && core.alarm.isDue(deadline(), now)) {
            end(now);
        } else if (phase == Phase.LEADING && core.alarm.isDue(askAt, now)) {
            askForOtherKey(Clock.ceilMillis(held.deadline() - now), now);
        } else if (phase == Phase.CAMPAIGNING && core.alarm.isDue(askAt, now)) {
            campaign(now);
        }
    }

    @Override
    public void granted(Grant next, long now) {
        call = null;
        checkDeadline(now);
        if (phase == Phase.LOST || phase == Phase.ENDING || claim.isLeftToLease()) {
            release(next, false, now);
        } else if (held == null) {
            held = next;
            askForOtherKey(0, now);
        } else if (now >= held.deadline() || !next.domain().equals(held.domain())) {
            release(next, false, now);
            if (phase == Phase.CAMPAIGNING) {
                retry(Refusal.busy("the grant came too late to be used, and was given back"), now);
            } else {
                lose(now);
            }
        } else if (phase == Phase.CAMPAIGNING) {
            phase = Phase.LEADING;
            claim.limitAt = terms.limitAfter(now);
            claim.grant(next.token(), Math.min(next.deadline(), claim.limitAt));
            core.alarm.ringBy(claim.limitAt);
            core.report(claim);
            changeKeys(next, false, now);
        } else if (claim.extend(now, Math.min(next.deadline(), claim.limitAt))) {
            changeKeys(next, true, now);
        } else {
            release(next, false, now);
            lose(now);
        }
    }

    @Override
    public void refused(Refusal refusal, long now) {
        call = null;
        checkDeadline(now);
        boolean invalid = refusal.kind() == Refusal.Kind.INVALID;
        boolean lockedOut = refusal.kind() == Refusal.Kind.MISCONFIGURED && core.isLockedOut();
        if (phase == Phase.CAMPAIGNING && (invalid || lockedOut)) {
            giveUp(refusal, now);
        } else if (phase == Phase.CAMPAIGNING) {
            retry(refusal, now);
        } else if (phase == Phase.LEADING && invalid) {
            lose(now);
        } else if (phase == Phase.LEADING && !claim.isLeftToLease()) {
            askBy(now + PAUSE);
        }
    }

    @Override
    public void leaveToLease(long now) {
        askAt = Clock.NEVER;
        withdraw(now);
    }

    @Override
    public void releaseAtClose(long now) {
        if (phase != Phase.ENDING) {
            core.releasesAtClose.start(held, now);
        }
    }

    @Override
    public void end(long now) {
        checkDeadline(now);
        if (phase == Phase.ENDING) {
            return;
        }
        if (phase == Phase.CAMPAIGNING) {
            claim.refuse(Refusal.CANCELLED);
        }
        if (held != null && !claim.isLeftToLease()) {
            release(held, phase == Phase.LEADING, now);
        }
        phase = Phase.ENDING;
        withdraw(now);
        maybeFinish();
    }

    @Override
    public boolean holds(long now) {
        return phase != Phase.ENDING && held != null && now < held.deadline();
    }

    private void campaign(long now) {
        long left = Math.min(waitUntil - now, MAX_CANDIDATE_WAIT_MILLIS * Clock.MILLISECOND);
        long waitMillis = terms.maxWait().isZero() ? 0 : Math.max(1, Clock.ceilMillis(left));
        var next = new Acquires.Call(this, key(terms.key(), at), waitMillis, CANDIDATE_LEASE_MILLIS, false, false);
        if (waitMillis > MAX_UNCHECKED_WAIT_MILLIS && !terms.defaultLease()) {
            next.leadLeaseMillis = terms.lease().toMillis();
        }
        ask(next, now);
    }

    /** Only a leader tells its age, so that it gets ahead of the candidates after a failover. */
    private void askForOtherKey(long waitMillis, long now) {
        String key = key(terms.key(), 1 - at);
        long leaseMillis = terms.lease().toMillis();
        ask(new Acquires.Call(this, key, waitMillis, leaseMillis, terms.defaultLease(), phase == Phase.LEADING), now);
    }

    private void ask(Acquires.Call next, long now) {
        call = next;
        askAt = Clock.NEVER;
        core.acquires.start(next, now);
    }

    private void askBy(long moment) {
        askAt = moment;
        core.alarm.ringBy(moment);
    }

    /** Chooses where a candidate waits next, or gives up at the end of its wait. */
    private void retry(Refusal refusal, long now) {
        int refusedKey = held == null ? at : 1 - at;
        if (held != null) {
            release(held, false, now);
            held = null;
        }
        if (now >= waitUntil) {
            giveUp(refusal, now);
        } else if (refusal.kind() == Refusal.Kind.TIMEOUT
                && refusal.left() > CANDIDATE_LEASE_MILLIS * Clock.MILLISECOND) { // Only a leader has such a lease.
            at = refusedKey;
            campaign(now);
        } else { // Candidates in both queues would keep both keys held for ever.
            at = 0;
            askBy(now + PAUSE);
        }
    }

    private void giveUp(Refusal refusal, long now) {
        claim.refuse(refusal);
        end(now);
    }

    private void changeKeys(Grant next, boolean showsGap, long now) {
        release(held, showsGap, now);
        held = next;
        at = 1 - at;
        if (claim.releasesAtClose) {
            releaseAtClose(now);
        }
        askBy(next.deadline() - next.lease() * 2 / 3);
    }

    /** {@code showsGap} says that the answer "not held" means a gap in the tenure. */
    private void release(Grant grant, boolean showsGap, long now) {
        releasing++;
        core.releases.start(grant, now, new KeyRelease(grant, showsGap));
    }

    /** Keys are replaced up to the limit, because one with under a second left would look like a candidate's. */
    private long deadline() {
        return Math.min(held.deadline(), claim.limitAt);
    }

    private void checkDeadline(long now) {
        if (phase == Phase.LEADING && core.alarm.isDue(deadline(), now)) {
            claim.obstacles = core.obstacles();
            claim.left(now); // The claim notes whether this deadline is its limit.
            lose(now);
        }
    }

    /** Ends the tenure for good. */
    private void lose(long now) {
        if (phase == Phase.LEADING) {
            phase = Phase.LOST;
            core.alarm.ringBy(deadline());
        }
        withdraw(now);
        claim.end(Outcome.NOT_HELD);
        core.report(claim);
    }

    private void withdraw(long now) {
        if (call != null) {
            core.acquires.cancel(call, now);
            call = null;
        }
    }

    /** A candidate hears of its refusal at once. A leader's release waits for the answers. */
    private void maybeFinish() {
        if (phase == Phase.ENDING && !claim.isGranted()) {
            core.finish(claim);
        } else if (phase == Phase.ENDING && releasing == 0) {
            claim.end(outcome);
            core.finish(claim);
        }
    }

    /** Follows the release of one of the two keys. */
    private final class KeyRelease implements Releases.Listener {
        private final Grant grant;
        private final boolean showsGap;
        private boolean startedAgain;

        KeyRelease(Grant grant, boolean showsGap) {
            this.grant = grant;
            this.showsGap = showsGap;
        }

        /** A leader goes on until the key's deadline, because its next change of keys needs this one. */
        @Override
        public boolean startsAgain(long now) {
            startedAgain = phase == Phase.LEADING && now < grant.deadline();
            return startedAgain;
        }

        @Override
        public void released(Outcome answer, long now) {
            releasing--;
            checkDeadline(now);
            boolean gap = startedAgain ? now < grant.deadline() : showsGap;
            if (answer == Outcome.NOT_HELD && gap) {
                lose(now);
            } else if (answer == Outcome.UNCONFIRMED && phase == Phase.ENDING && grant == held) {
                outcome = Outcome.UNCONFIRMED;
            }
            maybeFinish();
        }
    }
}
