package ticketing;

/** How a release ends. */
enum Outcome {
    RELEASED,
    NOT_HELD,
    UNCONFIRMED
}
