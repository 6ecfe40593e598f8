package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the core's routing, acquires and releases. */
class CoreTest extends ScriptedCore {
    @Test
    void aLeaderWithAnAmbiguousAddressIsSoughtAmongTheClientsOwn() {
        Session a = connect("a:1");
        pass(1000);
        byte[] leader = "127.0.0.010:1".getBytes(StandardCharsets.UTF_8);
        var frame = ByteBuffer.allocate(24 + leader.length).put((byte) 'M').put((byte) leader.length);
        core.received(a, frame.putLong(16, 2).position(24).put(leader).flip(), now);
        pass(2000);
        assertNotNull(a.endReason(), "the client must ask the node for its role again");
        assertFalse(a.endReason().contains("127.0.0.010"));
    }

    @Test
    void onlyADefaultAddressThatCannotBeReachedNamesTheVariable() {
        String hint = "; that is the default, because TICKETING_ADDRS is not set";
        IOException down = new IOException("down");
        assertEquals("connect to 127.0.0.1:5225: down" + hint, obstaclesAfter(down, ""));
        assertFalse(obstaclesAfter(down, "127.0.0.1").contains(hint));
        assertFalse(obstaclesAfter(new Handshake.Rejected("no"), "").contains(hint));
    }

    private String obstaclesAfter(IOException error, String addresses) {
        Settings settings = Settings.read(new Environment(Map.of(Variables.ADDRS, addresses)));
        var client = new Core(settings.addresses(), settings.isDefault(), Owners.secure(), new SplittableRandom(1),
                log::add, log::add, now);
        client.dialFailed("127.0.0.1:5225", error, now);
        return client.obstacles();
    }

    @Test
    void aRecoveringServerIsExplained() {
        Session a = connect("a:1");
        Claim claim = acquire("k", 1, false);
        reply(a, 'B', 7, 1, 0, 243_500);
        pass(2000);
        String reason = claim.acquired.getNow(null).reason();
        assertTrue(reason.endsWith("says why (retry after 243.5 s)"), reason);
    }

    @Test
    void theDeadlineCountsFromBeforeTheRequest() {
        Session a = connect("a:1");
        long sentAt = now;
        Claim claim = acquire("k", 10, false);
        pass(3000);
        reply(a, 'A', 1, 7, 1000);
        assertEquals((1000 + 30_000 - 50 - 300 - 1) * Clock.MILLISECOND, claim.left(sentAt));
    }

    @Test
    void clonesOfOneSnapshotHaveTheirOwnOwners() {
        List<String> acquires = new ArrayList<>();
        for (int nanos = 0; nanos < 2; nanos++) {
            var clone = new CoreTest();
            clone.randomBits = () -> 7;
            Session a = clone.connect("a:1");
            clone.now += nanos;
            clone.acquire("k", 10, false);
            acquires.addAll(sent(a));
        }
        assertNotEquals(acquires.get(0), acquires.get(1));
    }

    @Test
    void waitersAreRecalledAndThenKeepTheirOrderAndAge() {
        Session a = connect("a:1");
        acquire("k", 60, false);
        pass(1000);
        acquire("k", 60, false);
        pass(2000);
        core.disconnected(a, new IOException("killed"), now);
        acquire("k", 60, false);
        Session b = connect("b:1");
        assertEquals(List.of("release k by 1 token -1", "release k by 2 token -1"), sent(b));
        reply(b, 'N', 2, Wire.RECALL, 0);
        assertEquals(List.of(), sent(b));
        reply(b, 'N', 1, Wire.RECALL, 0);
        assertEquals(List.of("acquire k by 3 lease 30000 age 3", "acquire k by 4 lease 30000 age 2",
                "acquire k by 5 lease 30000 age 0"), sent(b));
    }

    @Test
    void anUnansweredRecallIsUnknownAndGoesOn() {
        Session a = connect("a:1");
        Claim claim = acquire("k", 1, false);
        core.disconnected(a, new IOException("killed"), now);
        pass(10_000);
        assertEquals(Refusal.Kind.UNKNOWN, claim.acquired.getNow(null).kind());
        assertEquals(List.of("release k by 1 token -1"), sent(connect("b:1")));
        pass(30_000);
        assertTrue(core.isIdle());
    }

    @Test
    void aWaiterAsksAgainAfterAnOutageThatOutlastsItsRecall() {
        Session a = connect("a:1");
        acquire("k", 600, false);
        core.disconnected(a, new IOException("killed"), now);
        pass(100_000);
        assertEquals(List.of("acquire k by 2 lease 30000 age 100"), sent(connect("b:1")));
    }

    @Test
    void aNewClusterLeaderIsLogged() {
        core.disconnected(connect("a:1"), new IOException("killed"), now);
        connect("b:1");
        assertTrue(log.contains("the cluster leader is b:1"), log::toString);
    }

    @Test
    void aShortWaitStaysBehindADefaultLeaseUntilThePong() {
        acquire("k", 10, false);
        acquire(new Terms("k", Duration.ofMillis(10), Duration.ofSeconds(5), false, false));
        pass(50);
        Session a = core.connected("a:1", new Handshake.Welcome(true, 100, "one", ""), false, now);
        pass(2);
        assertEquals(List.of(), sent(a));
        reply(a, 'P', Wire.FEATURES_OWNER, 20_000L << 32, 0);
        assertEquals(List.of("acquire k by 1 lease 20000 age 0", "acquire k by 2 lease 5000 age 0"), sent(a));
    }

    @Test
    void aDefaultLeaseFollowsTheDomain() {
        Session a = connect("a:1", "one", 20_000L << 32);
        acquire("k", 10, false);
        assertEquals(List.of("acquire k by 1 lease 20000 age 0"), sent(a));
        reply(a, 'A', 1, 7, 0);
        core.disconnected(a, new IOException("refounded"), now);
        acquire("other", 60, false);
        assertNull(connect("b:1", "two", 0), "a lock of the old domain is still held");
        pass(20_000);
        Session next = connect("b:1", "two", 5000L << 32);
        assertNotNull(next);
        assertEquals(List.of("acquire other by 2 lease 5000 age 20"), sent(next));
    }

    /** Returns a lock whose release was sent to the first session, and a second later to the other. */
    private Claim releaseTwice(Session first) {
        Claim claim = acquire("k", 10, false);
        reply(first, 'A', 1, 7, 0);
        core.release(claim, now);
        pass(1100);
        return claim;
    }

    @ParameterizedTest
    @CsvSource({"R, RELEASED", "N, NOT_HELD", "B, NOT_HELD", "E, RELEASED", "hang-up, RELEASED", "silence, RELEASED"})
    void notHeldToARepeatedReleaseWaitsForTheFirstAnswer(String first, Outcome want) {
        Session a = connect("a:1");
        Session b = connect("b:1");
        Claim claim = releaseTwice(a);
        reply(b, 'N', 1, 7, 0);
        sent(a);
        pass(2000);
        assertFalse(claim.released.isDone());
        assertEquals(List.of(), sent(a));
        switch (first) {
            case "hang-up" -> core.disconnected(a, new IOException("killed"), now);
            case "silence" -> pass(2000);
            default -> reply(a, first.charAt(0), 1, 7, 0);
        }
        pass(10);
        assertEquals(want, claim.released.getNow(null));
    }

    @Test
    void notHeldToTheFirstAttemptIsBelievedEvenIfALaterOneWasLost() {
        Session a = connect("a:1");
        Session b = connect("b:1");
        Claim claim = releaseTwice(a);
        reply(b, 'E', 1, 7, 0);
        reply(a, 'N', 1, 7, 0);
        assertEquals(Outcome.NOT_HELD, claim.released.getNow(null));
    }

    /** Another attempt could not end the grant. If its answer were lost, it would seem to explain the N. */
    @Test
    void noAttemptFollowsNotHeldWhenTheConnectionsChange() {
        Session a = connect("a:1");
        Session b = connect("b:1");
        Claim claim = releaseTwice(a);
        reply(b, 'N', 1, 7, 0);
        sent(a);
        core.disconnected(b, new IOException("killed"), now);
        assertEquals(List.of(), sent(connect("b:1")));
        assertEquals(List.of(), sent(a));
        reply(a, 'B', 1, 7, 0);
        assertEquals(Outcome.NOT_HELD, claim.released.getNow(null));
    }

    @ParameterizedTest
    @CsvSource({"200, RELEASED", "300, NOT_HELD"})
    void notHeldToTheFirstAttemptWaitsBrieflyForOneThatOvertookIt(long delay, Outcome want) {
        Session a = connect("a:1");
        Session b = connect("b:1");
        Claim claim = releaseTwice(a);
        reply(a, 'N', 1, 7, 0);
        pass(delay);
        reply(b, 'R', 1, 7, 0);
        assertEquals(want, claim.released.getNow(null));
    }

    @Test
    void aSearchForTheLeaderLogsOnlyItsFirstConnection() {
        pass(0);
        for (int i = 0; i < 5; i++) {
            assertTrue(core.takeDials().contains("a:1"));
            core.connected("a:1", new Handshake.Welcome(false, 100, "one", "hidden:1"), false, now);
            pass(1200);
        }
        connect("a:1");
        assertEquals(List.of("connected to a:1",
                "the connection to a:1 ended: hidden:1 is said to lead, and no node serves",
                "connected to a:1", "the cluster leader is a:1"), log);
    }

    @Test
    void aStandbyThatWasServedOutwaitsARefusedSecret() {
        core.disconnected(connect("a:1"), new IOException("restarted"), now);
        core.dialFailed("a:1", new Handshake.Rejected("the server refused the secret"), now);
        core.dialFailed("b:1", new Handshake.Rejected("the server refused the secret"), now);
        Claim lead = acquire("n", 600, true);
        pass(599_000);
        assertFalse(lead.acquired.isDone());
        pass(2000);
        assertEquals(Refusal.Kind.MISCONFIGURED, lead.acquired.getNow(null).kind());
    }

    @Test
    void aStandbyThatWasNeverServedWaitsWhileOnlySomeNodesRefuseIt() {
        pass(0);
        core.dialFailed("a:1", new Handshake.Rejected("the server refused the secret"), now);
        core.dialFailed("b:1", new IOException("it is down"), now);
        Claim lead = acquire("n", 600, true);
        pass(599_000);
        assertFalse(lead.acquired.isDone());
    }
}
