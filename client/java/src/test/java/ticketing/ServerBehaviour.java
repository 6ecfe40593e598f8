package ticketing;

import java.io.IOException;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;

/** Runs each test of the suite over one transport, against a real server of its own. */
abstract class ServerBehaviour extends Behaviour {
    @AutoClose
    Server server;

    private final String transport;

    ServerBehaviour(String transport) {
        this.transport = transport;
    }

    @Override
    Locks newLocks() throws IOException, InterruptedException {
        if (server == null) {
            server = new Server(Map.of());
        }
        return new Locks(server.settings(transport));
    }
}
