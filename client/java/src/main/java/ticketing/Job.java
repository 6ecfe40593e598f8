package ticketing;

/** What the core does for one claim: a plain lock, or a lead. */
interface Job {
    void start(long now);

    /** Does what is due, and has the alarm ring for the rest. */
    void sweep(long now);

    /** Is told that its claim has just been left to its lease. */
    default void leaveToLease(long now) {}

    /** Has its grant released when the process has ended. Its claim is granted, and is not left to its lease. */
    void releaseAtClose(long now);

    /** Gives back what is held and not left to its lease, and withdraws what waits. It may be called again. */
    void end(long now);

    /** Reports whether it has a grant before its deadline that is not being released. */
    boolean holds(long now);
}
