package ticketing;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

class InMemoryServerTest extends Behaviour {
    private final InMemoryServer server = new InMemoryServer();

    @Override
    Locks newLocks() {
        return server.locks();
    }

    @Test
    void aTestEndsALease() throws Exception {
        assertFalse(server.endLease(key));
        var lock = locks.acquire(key, WAIT, LEASE);
        var next = other.acquireAsync(key, WAIT, LEASE);
        assertTrue(server.endLease(key));
        assertTrue(lock.ended().isDone() && lock.left().isZero());
        assertThrows(LockException.NotHeld.class, lock::release);
        assertTrue(server.isHeld(key));
        next.get().release();
        assertFalse(server.isHeld(key));
    }

    @Test
    void aTestEndsALead() throws Exception {
        var lead = locks.lead(key, WAIT, LEASE);
        var next = other.leadAsync(key, Locks.FOREVER);
        assertFalse(server.endLease(key));
        assertTrue(server.endLead(key));
        assertThrows(LockException.NotHeld.class, lead::release);
        assertTrue(next.get().token() > lead.token());
    }
}
