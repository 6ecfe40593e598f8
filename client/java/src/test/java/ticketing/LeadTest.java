package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the rules of docs/internals/protocol-lead.md. A lead has the name n, a lease of 30 s and the token 7. */
class LeadTest extends ScriptedCore {
    private static final Duration LEASE = Duration.ofSeconds(30);
    private static final List<String> RELEASE = List.of("release n by 1 token 7");

    private final Session a = connect("a:1");

    private static List<String> extension(long owner) {
        return List.of("extend n by " + owner + " lease 30000 of 1");
    }

    /** Lets time pass, while the server answers pings. */
    private void idle(Session session, long seconds) {
        for (long i = 0; i < seconds; i++) {
            pass(998);
            reply(session, 'P', 0, 0, 0);
        }
    }

    /** Returns a lead whose first extension is under way, with the owner 2. */
    private Claim leadAndExtend(Duration limit) {
        Claim lead = acquire(Terms.ofLimitedLead("n", Duration.ofSeconds(10), LEASE, limit));
        reply(a, 'A', 1, 7, 0);
        idle(a, 9);
        assertEquals(List.of("lead n by 1 wait 10 lease 30000 age 0"), sent(a));
        idle(a, 1);
        assertEquals(extension(2), sent(a));
        return lead;
    }

    private Claim leadAndExtend() {
        return leadAndExtend(Terms.MAX_LIMIT);
    }

    /** Returns a standby that was granted after 2 s, and whose extension is under way with the owner 2. */
    private Claim grantStandby(long waitSeconds) {
        Claim standby = acquire("n", waitSeconds, true);
        idle(a, 2);
        sent(a);
        reply(a, 'A', 1, 7, 1000);
        assertEquals(extension(2), sent(a));
        assertFalse(standby.acquired.isDone());
        return standby;
    }

    /** Returns the lead of a round whose job has begun. */
    private Claim leadRound() {
        Claim round = acquire(Terms.ofRound("n", LEASE, false));
        reply(a, 'A', 1, 7, 0);
        core.leaveToLease(round, now);
        sent(a);
        return round;
    }

    @Test
    void aMarkWithoutAnAnswerIsForgottenAfterFiveSeconds() {
        Claim round = leadRound();
        core.mark(round, Duration.ofDays(24), now);
        idle(a, 4);
        assertFalse(round.released.isDone());
        idle(a, 1);
        assertEquals(Outcome.UNCONFIRMED, round.released.getNow(null));
        assertTrue(core.isIdle());
        idle(a, 60);
        assertEquals(List.of("extend n by 2 lease 2073600000 of 1"), sent(a));
    }

    @Test
    void aLostRoundIsForgottenWithoutARequest() {
        Claim round = leadRound();
        idle(a, 10);
        assertEquals(extension(2), sent(a));
        reply(a, 'T', 2, 0, 0);
        core.mark(round, Duration.ofHours(1), now);
        assertTrue(core.isIdle());
        assertEquals(List.of(), sent(a));
        assertEquals(Claim.TAKEN_AWAY, round.describeEnd());
    }

    @Test
    void aShortLeadCostsTwoRequestsAndStaysReleased() {
        Claim lead = acquire("n", 10, true);
        pass(1000);
        reply(a, 'A', 1, 7, 999);
        core.release(lead, now);
        reply(a, 'R', 1, 7, 0);
        assertEquals(List.of("lead n by 1 wait 10 lease 30000 age 0", RELEASE.get(0)), sent(a));
        assertEquals(0, lead.left(now + 60 * Clock.SECOND));
        assertEquals(Outcome.RELEASED, lead.judge(lead.released.getNow(null)));
        assertTrue(core.isIdle());
    }

    @Test
    void aStandbyAsksAgainAfterTenMinutesWithItsAge() {
        acquire(new Terms("n", Locks.FOREVER, LEASE, true, false));
        idle(a, 600);
        reply(a, 'T', 1, 0, 20_000);
        assertEquals(List.of("lead n by 1 wait 600 lease 30000 age 0", "lead n by 2 wait 600 lease 30000 age 600"),
                sent(a));
    }

    @Test
    void earlyTimeoutsAreRepeatedEvery100MillisecondsUntilTheWaitEnds() {
        Claim standby = acquire("n", 1, true);
        for (int owner = 1; owner <= 10; owner++) {
            reply(a, 'T', owner, 0, 20_000);
            pass(97);
            assertEquals(1, sent(a).size());
            assertFalse(standby.acquired.isDone());
            pass(1);
        }
        assertEquals(Refusal.timeout(20 * Clock.SECOND), standby.acquired.getNow(null));
    }

    @Test
    void aStandbyWithdrawsAnUnansweredRequestAndAsksAgain() {
        acquire("n", 3600, true);
        idle(a, 609);
        sent(a);
        idle(a, 2);
        assertEquals(List.of("release n by 1 token 0", "lead n by 2 wait 600 lease 30000 age 610"), sent(a));
    }

    /** The answer may come after the end of the wait, and after the end of the short lease. */
    @Test
    void aStandbyLeadsOnceItsShortLeaseIsExtended() {
        Claim standby = grantStandby(2);
        idle(a, 4);
        reply(a, 'A', 2, 7, 0);
        assertEquals(7, standby.token());
        assertEquals(25, standby.left(now) / Clock.SECOND);
    }

    @Test
    void aStandbyWhoseExtensionIsRefusedReleasesAndAsksAgain() {
        Claim standby = grantStandby(60);
        reply(a, 'T', 2, 0, 0);
        assertEquals(List.of(RELEASE.get(0), "lead n by 3 wait 58 lease 30000 age 2"), sent(a));
        assertFalse(standby.acquired.isDone());
    }

    @Test
    void aStandbyGivesUpWhenBothItsWaitAndItsShortLeaseAreOver() {
        Claim standby = grantStandby(2);
        reply(a, 'B', 2, 0, 5000);
        pass(2000);
        assertEquals(RELEASE, sent(a));
        assertEquals(Refusal.Kind.BUSY, standby.acquired.getNow(null).kind());
    }

    @Test
    void aCancelledStandbyReleasesItsShortLease() {
        Claim standby = grantStandby(60);
        core.release(standby, now);
        reply(a, 'A', 2, 7, 0);
        assertEquals(RELEASE, sent(a));
        assertEquals(Refusal.CANCELLED, standby.acquired.getNow(null));
    }

    @Test
    void theDeadlineCountsFromBeforeTheExtensionAndKeepsTheDomain() {
        Claim lead = leadAndExtend();
        idle(a, 5);
        reply(a, 'A', 2, 7, 0);
        assertEquals(24, lead.left(now) / Clock.SECOND);
        core.disconnected(a, new IOException("refounded"), now);
        pass(20_000);
        assertNull(connect("b:1", "two", 0));
        pass(5000);
        assertTrue(lead.ended.isDone());
        assertNotNull(connect("b:1", "two", 0));
    }

    @Test
    void aDefaultLeaseFollowsTheLimitButIsAtLeastThreeSeconds() {
        reply(a, 'P', Wire.FEATURES_OWNER, 2000L << 32, 0);
        acquire("n", 0, true);
        reply(a, 'A', 1, 7, 0);
        reply(a, 'P', Wire.FEATURES_OWNER, 9000L << 32, 0);
        pass(1000);
        assertEquals(List.of("lead n by 1 wait 0 lease 3000 age 0", "extend n by 2 lease 9000 of 1"), sent(a));
    }

    @ParameterizedTest
    @CsvSource({"B", "E", "hang-up", "silence"})
    void anUndecidedExtensionIsRepeatedAndNeverRecalled(String answer) {
        Claim lead = leadAndExtend();
        Session next = a;
        switch (answer) {
            case "hang-up" -> {
                core.disconnected(a, new IOException("killed"), now);
                next = connect("b:1");
            }
            case "silence" -> idle(a, 10);
            default -> reply(a, answer.charAt(0), Wire.INDETERMINATE, 2, 0, 0);
        }
        pass(100);
        assertEquals(extension(3), sent(next));
        reply(next, 'A', 3, 7, 0);
        assertEquals(29, lead.left(now) / Clock.SECOND);
    }

    @Test
    void anExtensionPassesAFullConnectionAndTheWaitersOfItsKey() {
        acquire("n", 10, true);
        reply(a, 'A', 1, 7, 0);
        for (int i = 0; i <= 100; i++) {
            acquire("n", 60, false);
        }
        assertEquals(101, sent(a).size());
        idle(a, 10);
        assertEquals(extension(102), sent(a));
    }

    @ParameterizedTest
    @CsvSource({"T, 0, 0, released by force", "A, 0, 8, released by force", "E, 4, 0, invalid_lease"})
    void aRefusedExtensionEndsTheLeadWhichIsReleasedAfterItsWork(char op, int code, long token, String reason) {
        Claim lead = leadAndExtend();
        reply(a, op, code, 2, token, 0);
        assertTrue(lead.ended.isDone());
        assertTrue(lead.describeEnd().contains(reason), lead::describeEnd);
        idle(a, 25);
        assertEquals(List.of(), sent(a));
        core.release(lead, now);
        assertEquals(RELEASE, sent(a));
    }

    @Test
    void aLateExtensionNeitherRevivesNorReleasesALead() {
        Claim lead = leadAndExtend();
        idle(a, 20);
        assertEquals(extension(3), sent(a));
        reply(a, 'A', 3, 7, 0);
        assertEquals(0, lead.left(now));
        idle(a, 30);
        assertEquals(List.of(), sent(a));
        assertTrue(core.isIdle(), "a lost lead that nobody releases is forgotten");
    }

    @Test
    void aLostLeadIsReleasedAtItsLimit() {
        leadAndExtend(Duration.ofMillis(15_500));
        reply(a, 'T', 2, 0, 0);
        idle(a, 5);
        assertEquals(List.of(), sent(a));
        idle(a, 1);
        assertEquals(RELEASE, sent(a));
    }

    @Test
    void aLeadThatIsLeftToItsLeaseSendsNothingMore() {
        Claim lead = leadAndExtend(Duration.ofSeconds(35));
        core.leaveToLease(lead, now);
        reply(a, 'B', 2, 0, 0);
        idle(a, 19);
        assertFalse(lead.ended.isDone());
        idle(a, 31);
        assertTrue(lead.ended.isDone());
        assertEquals(List.of(), sent(a));
    }
}
