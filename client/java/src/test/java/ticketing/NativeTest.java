package ticketing;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.WeakReference;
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
    void aWrongTransportIsNamed() {
        try (var wrong = new Locks(server.settings("direct"))) {
            var error = assertThrows(LockException.Misconfigured.class, () -> wrong.acquire(key, WAIT));
            assertTrue(error.getMessage().contains("native, pipe or auto"), error::getMessage);
        }
    }
}
