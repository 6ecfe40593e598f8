package ticketing;

import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The addresses of the cluster's nodes. A client with few addresses learns them, to hear of the next leader. */
final class Seats {
    /** With so many, at least one node hears of each new cluster leader. */
    private static final int ENOUGH_ADDRESSES = 3;
    private static final int MAX_SEATS = 5;
    /** The time from the first offer to the first question, so that a short program never asks. */
    private static final long LEARN_AFTER = 2 * Clock.SECOND;
    private static final long LEARN_EVERY = 5 * Clock.SECOND;

    private final Map<Integer, String> addresses = new HashMap<>();
    private final boolean learns;
    /** NEVER until a node has offered the addresses. */
    private long learnAt = Clock.NEVER;

    Seats(int configured) {
        learns = configured < ENOUGH_ADDRESSES;
    }

    boolean learns() {
        return learns;
    }

    boolean has(String address) {
        return addresses.containsValue(address);
    }

    /** Replaces the address of a seat. Returns false if there is no such seat. */
    boolean learn(int seat, String address) {
        if (seat < 1 || seat > MAX_SEATS) {
            return false;
        }
        addresses.put(seat, address);
        return true;
    }

    void clear() {
        addresses.clear();
    }

    /** Asks on each connection to a serving node if that is due, and returns when to call it again. */
    long askNodes(List<Session> sessions, long now) {
        List<Session> offering = sessions.stream().filter(Session::serves).filter(Session::offersNodes).toList();
        if (!learns || offering.isEmpty()) {
            return Clock.NEVER;
        }
        if (learnAt == Clock.NEVER) {
            learnAt = now + LEARN_AFTER;
        }
        if (now >= learnAt) {
            offering.forEach(session -> Wire.putNodes(session.nextFrame(now)));
            learnAt = now + LEARN_EVERY;
        }
        return learnAt;
    }
}
