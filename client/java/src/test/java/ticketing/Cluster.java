package ticketing;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;

/** Three real nodes, with TLS and client certificates. */
final class Cluster implements AutoCloseable {
    private final List<Server> nodes = new ArrayList<>();

    @Override
    public void close() throws IOException {
        for (Server node : nodes) {
            node.close();
        }
    }

    Server leader(Map<String, String> settings) throws IOException {
        var dialer = new Dialer(Settings.read(new Environment(settings)), Runnable::run);
        while (true) {
            for (Server node : nodes) {
                if (!node.isRunning()) {
                    continue;
                }
                Dialer.Greeted greeted = dialer.connect(node.address);
                greeted.link().close(false);
                if (greeted.welcome().serves()) {
                    return node;
                }
            }
        }
    }

    /** Returns the settings of a client. */
    Map<String, String> start(Path folder, Duration maxLease) throws Exception {
        List<String> hosts = new ArrayList<>();
        for (int seat = 1; seat <= 3; seat++) {
            hosts.add("127.0.0.1:" + freePeerPort(seat));
        }
        Server.run(Server.command(Map.of(), Server.binary(), "cluster", "init", folder.toString(),
                "--nodes", String.join(",", hosts), "--client-certificates"));
        for (int seat = 1; seat <= 3; seat++) {
            Map<String, String> variables = readVariables(folder.resolve("node/ticketing.env"));
            variables.put("TICKETING_SEAT", Integer.toString(seat));
            variables.put("TICKETING_LISTEN", ""); // The list of nodes decides it.
            variables.put("TICKETING_STATE_DIR", folder.resolve("state-" + seat).toString());
            variables.put("TICKETING_ALLOW_VOLATILE_STATE_DIR", "yes");
            nodes.add(new Server(variables));
        }
        Server.run(Server.command(readVariables(folder.resolve("operator/operator.env")), Server.binary(),
                "cluster", "bootstrap", "--no-pause", "--max-lease", maxLease.toSeconds() + "s"));
        return readVariables(folder.resolve("client/client.env"));
    }

    /** The client port is 100 below. Both lie below the ports that the system gives to connections. */
    @SuppressWarnings("try")
    private static int freePeerPort(int seat) {
        InetAddress loopback = InetAddress.getLoopbackAddress();
        while (true) {
            int port = 15_000 + 4000 * seat + ThreadLocalRandom.current().nextInt(3000);
            try (var peer = new ServerSocket(port, 1, loopback);
                    var client = new ServerSocket(port - 100, 1, loopback)) {
                return port;
            } catch (IOException e) {
                // It is in use.
            }
        }
    }

    private static Map<String, String> readVariables(Path file) throws IOException {
        Map<String, String> variables = new HashMap<>();
        for (String line : Files.readAllLines(file)) {
            if (line.startsWith("TICKETING_")) {
                String[] parts = line.split("=", 2);
                variables.put(parts[0], parts[1].replace("/etc/ticketing", file.getParent().toString()));
            }
        }
        return variables;
    }
}
