package ticketing;

import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.net.ConnectException;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** Runs each test against a real server of its own. */
class RealServerTest extends Behaviour {
    @AutoClose
    private Server server;

    @Override
    Locks newLocks() throws IOException, InterruptedException {
        if (server == null) {
            server = new Server(Map.of());
        }
        return new Locks(server.settings());
    }

    @Test
    void aFailureToConnectIsTheCause() {
        try (var lost = new Locks("127.0.0.1:1")) {
            var error = assertThrows(LockException.Busy.class, () -> lost.acquire(key, Duration.ofMillis(1)));
            assertInstanceOf(ConnectException.class, error.getCause());
            assertInstanceOf(ConnectException.class, failureOf(lost.leadAsync(key, Duration.ofMillis(1))).getCause());
        }
    }

    @Test
    void aLostConnectionIsTheCauseOfAnUnknownOutcome() throws Exception {
        locks.acquire(key, WAIT, LEASE);
        var waiting = locks.acquireAsync(key, Duration.ofSeconds(3), LEASE);
        server.kill();
        var error = assertInstanceOf(LockException.Unknown.class, failureOf(waiting));
        assertInstanceOf(IOException.class, error.getCause());
    }

    @Test
    void theEndOfTheBlockIgnoresAnUnconfirmedRelease() throws Exception {
        var lock = locks.acquire(key, WAIT, LEASE);
        server.kill();
        lock.close();
        assertThrows(LockException.Unconfirmed.class, lock::release);
    }
}
