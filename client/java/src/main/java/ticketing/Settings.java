package ticketing;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Supplier;

/** What the client needs to connect. {@code tls} is null for plaintext. {@code isDefault}: no server is named. */
record Settings(List<String> addresses, boolean isDefault, byte[] name, Supplier<byte[]> secret, Supplier<Tls> tls) {
    /** Throws an IllegalArgumentException that names the wrong variable. */
    static Settings read(Environment environment) {
        Variables.checkMisspelled(environment);
        String list = environment.value(Variables.ADDRS);
        List<String> addresses = about(Variables.ADDRS, () -> Address.parseList(list.isEmpty() ? "127.0.0.1" : list));
        return new Settings(
                addresses, list.isEmpty(), name(environment), Secret.read(environment), Tls.read(environment));
    }

    /** Reads something, and puts its name before any complaint about it. */
    static <T> T about(String what, Supplier<T> read) {
        try {
            return read.get();
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(what + ": " + e.getMessage());
        }
    }

    private static byte[] name(Environment environment) {
        String name = Text.trim(environment.raw("TICKETING_NAME"));
        byte[] bytes = (name.isEmpty() ? defaultName(environment) : name).getBytes(StandardCharsets.UTF_8);
        if (bytes.length > Handshake.MAX_NAME_BYTES || Text.hasControl(name)) {
            throw new IllegalArgumentException("TICKETING_NAME: use at most 64 bytes, and no control characters");
        }
        return bytes;
    }

    /** Returns program@host[pid]. The program is the main class or the jar. */
    private static String defaultName(Environment environment) {
        String command = System.getProperty("sun.java.command", "java").split(" ", 2)[0];
        String program = command.replaceFirst(command.endsWith(".jar") ? ".*/" : ".*\\.", "");
        String pid = "[" + ProcessHandle.current().pid() + "]";
        String name = (program + "@" + hostName(environment)).replaceAll("[^!-~]", "?");
        return name.substring(0, Math.min(name.length(), Handshake.MAX_NAME_BYTES - pid.length())) + pid;
    }

    /** InetAddress.getLocalHost would ask a name server, which can take seconds. */
    private static String hostName(Environment environment) {
        try {
            return Files.readAllLines(Path.of("/proc/sys/kernel/hostname")).get(0);
        } catch (IOException e) {
            return environment.variables().getOrDefault("HOSTNAME", environment.raw("COMPUTERNAME"));
        }
    }
}
