package ticketing;

/** A lock that a server has granted. It cannot end before {@code deadline}. */
record Grant(byte[] key, long owner, long token, String domain, long lease, long deadline) {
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
}
