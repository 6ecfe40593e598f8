package ticketing;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofDays;
import static java.time.Duration.ofSeconds;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Instant;
import java.util.Map;
import net.javacrumbs.shedlock.core.LockConfiguration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import ticketing.shedlock.TicketingLockProvider;

/** A real server has no room for the mark of a task. */
@Timeout(120)
class ShedLockRefusedMarkTest {
    @Test
    void theInstanceWarnsAndKeepsTheLockAsALead() throws Exception {
        try (var server = new Server(Map.of("TICKETING_MAX_KEYS", "3"));
                var locks = new Locks(server.settings());
                var rival = new Locks(server.settings());
                var provider = new TicketingLockProvider(locks);
                var log = new LogRecords()) {
            rival.lead("the-only-mark", ZERO).markAsync(ofDays(1)).join();
            var withShortLease = new LockConfiguration(Instant.now(), "t", ofSeconds(9), ZERO);
            provider.lock(withShortLease).orElseThrow().extend(ofDays(1), ofDays(1)).orElseThrow().unlock();
            String warning = log.await("t: lockAtLeastFor was not stored").getMessage();
            assertTrue(warning.contains("too_many_keys"), warning);
            assertThrows(LockException.Timeout.class, () -> rival.lead("t", ofSeconds(15)));
        }
    }
}
