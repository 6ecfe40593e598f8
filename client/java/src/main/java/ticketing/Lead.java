package ticketing;

/** A lock that its holder extends. docs/internals/protocol-lead.md has the rule. */
final class Lead extends Hold implements Extensions.Listener {
    private enum Phase {
        WAITING,
        /** It was granted with the short lease of a standby, and begins only when that has been extended. */
        CONFIRMING,
        LEADING,
        /** The work may still run, so the key is not released yet, but it is no longer extended. */
        LOST,
        ENDED
    }

    private Phase phase = Phase.WAITING;
    /** When the next extension is due. It is NEVER while one is under way, and when no more may follow. */
    private long extendAt = Clock.NEVER;
    /** The extension that is under way, or null. */
    private Extensions.Extension extension;

    Lead(Core core, Claim claim) {
        super(core, claim);
    }

    @Override
    public void granted(Grant grant, long now) {
        if (grant.isShort()) {
            phase = Phase.CONFIRMING;
            held = grant;
            extend(now);
        } else {
            begin(grant, now);
        }
    }

    @Override
    public void extended(Grant grant, long now) {
        extension = null;
        checkDeadline(now);
        if (phase == Phase.CONFIRMING && now < grant.deadline()) {
            begin(grant, now);
        } else if (phase == Phase.CONFIRMING) {
            notExtended("the extension came too late", now);
        } else if (phase == Phase.LEADING && claim.extend(now, Math.min(grant.deadline(), claim.limitAt))) {
            keep(grant);
        }
    }

    @Override
    public void notExtended(String reason, long now) {
        extension = null;
        checkDeadline(now);
        if (phase == Phase.CONFIRMING) {
            giveBack(now);
            core.acquires.askAgain(call, "the lead was granted, but ended before it could begin: " + reason, now);
        } else if (phase == Phase.LEADING) {
            claim.lossReason = reason;
            lose();
        }
    }

    @Override
    void sweep(long now) {
        checkDeadline(now);
        if (!claim.isInLastLease() && core.alarm.isDue(extendAt, now)) {
            extend(now);
        }
        if (phase != Phase.LOST) {
            return;
        }
        if (!claim.isLeftToLease() && core.alarm.isDue(claim.limitAt, now)) {
            end(now);
        } else if (core.alarm.isDue(held.deadline() + held.lease(), now)) { // Even an unanswered extension is over.
            phase = Phase.ENDED;
            expire(now);
        }
    }

    @Override
    void stopExtending() {
        extendAt = Clock.NEVER;
        if (extension != null) {
            core.extensions.cancel(extension);
            extension = null;
        }
    }

    @Override
    void end(long now) {
        checkDeadline(now);
        stopExtending();
        if (phase == Phase.CONFIRMING) {
            giveBack(now);
        }
        phase = Phase.ENDED;
        super.end(now);
    }

    private void begin(Grant grant, long now) {
        phase = Phase.LEADING;
        keep(grant);
        claim.limitAt = claim.terms.limitAfter(now);
        claim.grant(grant.token(), deadline());
        core.alarm.ringBy(claim.limitAt);
        core.report(claim);
    }

    /** Takes a full lease, and has it extended when two thirds of it are left. */
    private void keep(Grant grant) {
        held = grant;
        extendAt = grant.deadline() - grant.lease() * 2 / 3;
        core.alarm.ringBy(extendAt);
    }

    private void extend(long now) {
        extendAt = Clock.NEVER;
        extension = core.extensions.start(this, held, claim.terms, held.deadline(), now);
    }

    /** Releases a grant that the caller has not got. An extension may have given it the full lease. */
    private void giveBack(long now) {
        core.releases.takeBack(held.key(), held.owner(), held.token(), now + held.lease(), now, (outcome, at) -> {});
        held = null;
        phase = Phase.WAITING;
    }

    private long deadline() {
        return Math.min(held.deadline(), claim.limitAt);
    }

    private void checkDeadline(long now) {
        if (phase == Phase.LEADING && core.alarm.isDue(deadline(), now)) {
            claim.obstacles = core.obstacles();
            claim.left(now); // The claim notes whether this deadline is its limit.
            lose();
        }
    }

    /** Ends the lead for good, and tells the work. */
    private void lose() {
        phase = Phase.LOST;
        stopExtending();
        core.alarm.ringBy(deadline());
        claim.end(Outcome.NOT_HELD);
        core.report(claim);
    }
}
