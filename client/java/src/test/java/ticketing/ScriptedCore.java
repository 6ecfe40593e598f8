package ticketing;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.function.LongSupplier;

/** Plays servers against the core, on a clock of its own. Owners are 1, 2, 3 and so on. */
abstract class ScriptedCore {
    long now = Clock.SECOND;
    private long lastOwner;
    final List<String> log = new ArrayList<>();
    LongSupplier randomBits = () -> ++lastOwner ^ now; // This cancels out the clock.
    final Core core = new Core(List.of("a:1", "b:1"), false, new Owners(() -> randomBits.getAsLong()),
            new SplittableRandom(1), log::add, log::add, now);

    Session connect(String address, String domain, long features) {
        pass(0);
        Session session = core.connected(address, new Handshake.Welcome(true, 100, domain, ""), false, now);
        if (session != null) {
            reply(session, 'P', Wire.FEATURES_OWNER, features, 0);
        }
        return session;
    }

    Session connect(String address) {
        return connect(address, "one", 0);
    }

    Claim acquire(String key, long waitSeconds, boolean lead) {
        return acquire(new Terms(key, Duration.ofSeconds(waitSeconds), Duration.ofSeconds(30), lead, true));
    }

    Claim acquire(Terms terms) {
        var claim = new Claim(terms, null);
        core.acquire(claim, now);
        return claim;
    }

    /** Takes 2 ms. */
    void reply(Session session, char op, long owner, long token, int millis) {
        reply(session, op, 0, owner, token, millis);
    }

    void reply(Session session, char op, int code, long owner, long token, int millis) {
        var frame = ByteBuffer.allocate(24).put((byte) op).put((byte) 0).putShort((short) code).putInt(millis);
        core.received(session, frame.putLong(owner).putLong(token).flip(), now);
        pass(2);
    }

    /** Ticks only when the core asks for it. */
    void pass(long millis) {
        long end = now + millis * Clock.MILLISECOND;
        while (core.nextTick() <= end) {
            now = Math.max(now, core.nextTick());
            core.tick(now);
        }
        now = end;
        core.takeReports().forEach(Claim::publish);
    }

    /** Returns the acquires, leads, extensions and releases that were written since the last call. */
    static List<String> sent(Session session) {
        List<String> requests = new ArrayList<>();
        ByteBuffer out = session.out().flip();
        while (out.hasRemaining()) {
            int at = out.position();
            String key = Wire.takeText(out.position(at + 24), out.get(at + 1)) + " by " + out.getLong(at + 8);
            if (out.get(at) == 'A') {
                requests.add("acquire " + key + " lease " + out.getInt(at + 16) + " age " + out.getInt(at + 20) / 1000);
            } else if (out.get(at) == 'D') {
                requests.add("lead " + key + " wait " + Math.round(out.getInt(at + 4) / 1000.0) + " lease "
                        + out.getInt(at + 16) + " age " + out.getInt(at + 20) / 1000);
            } else if (out.get(at) == 'X') {
                requests.add("extend " + key + " lease " + out.getInt(at + 4) + " of " + out.getLong(at + 16));
            } else if (out.get(at) == 'R') {
                requests.add("release " + key + " token " + out.getLong(at + 16));
            }
        }
        out.clear();
        return requests;
    }
}
