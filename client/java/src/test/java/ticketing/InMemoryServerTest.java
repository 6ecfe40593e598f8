package ticketing;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class InMemoryServerTest extends Behaviour {
    private final InMemoryServer server = new InMemoryServer();

    @Override
    Locks newLocks() {
        return server.locks();
    }

    @Test
    void theEndOfALeadHandsItsKeyToALock() throws Exception {
        assertFalse(server.endLead(key));
        var lead = locks.lead(key, WAIT, LEASE);
        assertTrue(server.isHeld(key));
        var waiter = other.acquireAsync(key, WAIT, LEASE);
        assertTrue(server.endLead(key));
        assertTrue(lead.ended().isDone());
        var lock = waiter.get();
        assertTrue(server.endLease(key));
        assertTrue(lock.ended().isDone() && lock.left().isZero());
        assertFalse(server.isHeld(key));
    }

    @Test
    void aLockThatIsGoneBeforeItsDeadlineMayHaveBeenReleasedByForce() throws Exception {
        var lock = locks.acquire(key, WAIT, LEASE);
        server.endLease(key);
        String message = assertThrows(LockException.NotHeld.class, lock::release).getMessage();
        assertTrue(message.endsWith("perhaps by force"), message);
    }

    @Test
    void theErrorOfTheWorkGoesBeforeThatOfTheRelease() {
        var error = assertThrows(IllegalStateException.class, () -> {
            try (var lock = locks.acquire(key, WAIT, LEASE)) {
                server.endLease(lock.key());
                throw new IllegalStateException("the work has failed");
            }
        });
        assertInstanceOf(LockException.NotHeld.class, error.getSuppressed()[0]);
    }

    @Test
    void aLeftLockEndsAfterItsClientIsClosed() throws Exception {
        other.acquire(key, WAIT, Duration.ofSeconds(1)).leaveToLease();
        var waiter = locks.acquireAsync(key, WAIT, LEASE);
        other.close();
        waiter.get().release();
    }
}
