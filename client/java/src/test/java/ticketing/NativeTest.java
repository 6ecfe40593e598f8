package ticketing;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.WeakReference;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class NativeTest extends ServerBehaviour {
    NativeTest() {
        super("native");
    }

    @Test
    void aClientThatIsDroppedEnds() throws Exception {
        var transport = new WeakReference<>(Transports.open(server.settings("native")));
        new Locks(transport.get()).acquire(key, WAIT, LEASE).release();
        for (; transport.get() != null; Thread.sleep(200)) {
            System.gc();
        }
    }

    @Test
    void aWrongSecretIsNamedWhileOneAddressIsDown() {
        var settings = server.settings("native");
        settings.merge("TICKETING_ADDRS", ",127.0.0.1:1", String::concat);
        settings.put("TICKETING_TOKEN", "wrong");
        try (var wrong = new Locks(settings)) {
            assertThrows(LockException.Misconfigured.class, () -> wrong.acquire(key, Duration.ofSeconds(3)));
        }
    }

    @Test
    void aWrongTransportIsNamed() {
        try (var wrong = new Locks(server.settings("direct"))) {
            var error = assertThrows(LockException.Misconfigured.class, () -> wrong.acquire(key, WAIT));
            assertTrue(error.getMessage().contains("native, pipe or auto"), error::getMessage);
        }
    }
}
