package ticketing;

import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.ConnectException;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

class NativeTest extends ServerBehaviour {
    NativeTest() {
        super("native");
    }

    @Test
    void aFailureToConnectIsTheCause() {
        try (var lost = new Locks(Map.of("TICKETING_ADDRS", "127.0.0.1:1", "TICKETING_TRANSPORT", "native"))) {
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
    void aWrongTransportIsNamed() {
        try (var wrong = new Locks(server.settings("direct"))) {
            var error = assertThrows(LockException.Misconfigured.class, () -> wrong.acquire(key, WAIT));
            assertTrue(error.getMessage().contains("native, pipe or auto"), error::getMessage);
        }
    }
}
