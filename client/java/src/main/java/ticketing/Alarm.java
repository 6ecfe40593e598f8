package ticketing;

/** The next moment at which the core has something to do. Its parts bring it forward, and each sweep starts anew. */
final class Alarm {
    private long at = Clock.NEVER;

    long at() {
        return at;
    }

    void ringBy(long moment) {
        at = Math.min(at, moment);
    }

    /** Reports whether the moment has come. If not, the alarm rings by then. */
    boolean isDue(long moment, long now) {
        if (now < moment) {
            ringBy(moment);
        }
        return now >= moment;
    }

    void reset() {
        at = Clock.NEVER;
    }
}
