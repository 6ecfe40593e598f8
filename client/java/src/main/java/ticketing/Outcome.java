package ticketing;

/** How a release, or the request for a mark, ends. */
enum Outcome {
    RELEASED,
    MARKED,
    NOT_HELD,
    UNCONFIRMED
}
