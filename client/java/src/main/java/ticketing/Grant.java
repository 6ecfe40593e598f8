package ticketing;

/**
 * A lock that a server has granted. It cannot end before {@code deadline}.
 *
 * @param lease the lease that was asked for
 * @param isShort a standby has got only the short lease, and {@code deadline} is that of the short lease
 */
record Grant(byte[] key, long owner, long token, String domain, long lease, long deadline, boolean isShort) {
    /** Covers stamps in whole milliseconds. The shares of lease and wait cover clocks that run at different rates. */
    static final long MARGIN = 50 * Clock.MILLISECOND;

    /**
     * Returns a moment before which the lease cannot have ended. The server read the request after {@code sentAt}, and
     * granted it {@code waited} later. More than has passed here is the error of a clock.
     */
    static long deadline(long sentAt, long now, long waited, long lease) {
        long believed = Math.min(waited, now - sentAt);
        return sentAt + believed + lease - MARGIN - lease / 100 - believed / 1000;
    }

    /** Returns this grant after an extension that was sent at that moment. A server never shortens a lease. */
    Grant extended(long sentAt, long nextLease) {
        long nextDeadline = Math.max(deadline, deadline(sentAt, sentAt, 0, nextLease));
        return new Grant(key, owner, token, domain, nextLease, nextDeadline, false);
    }
}
