package ticketing;

import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class PipeTest extends ServerBehaviour {
    PipeTest() {
        super("pipe");
    }

    /** The binary is played by client/testdata/pipe. */
    private static Locks scripted() {
        return new Locks(Map.of("TICKETING_BINARY", Path.of("../testdata/pipe").toAbsolutePath() + ""));
    }

    @Test
    void aLockEndsAtItsDeadlineEvenIfTheChildSaysNothing() throws Exception {
        try (var fake = scripted()) {
            var lock = fake.acquire("token-1", WAIT, Duration.ofSeconds(4));
            lock.ended().get(20, TimeUnit.SECONDS);
            assertThrows(LockException.NotHeld.class, lock::release);
        }
    }

    @Test
    void aFailureToStartIsTheCause() {
        try (var missing = new Locks(Map.of("TICKETING_BINARY", "/nowhere/ticketing"))) {
            var error = assertThrows(LockException.Misconfigured.class, () -> missing.acquire(key, WAIT));
            assertInstanceOf(IOException.class, error.getCause());
        }
    }
}
