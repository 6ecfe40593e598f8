package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Runs the programs of {@link Shortages} against a real server. */
@Timeout(120)
@Execution(ExecutionMode.CONCURRENT)
class ShortageTest {
    /** Root has no limit of threads, so it runs the program as a user who can still read the build's files. */
    private static final List<String> AS_A_USER = !System.getProperty("user.name").equals("root") ? List.of()
            : List.of("setpriv", "--reuid=65534", "--inh-caps=+dac_override", "--ambient-caps=+dac_override");

    @Test
    void locksAndLeadsWorkAfterEightFullHeaps() throws Exception {
        try (var server = new Server(Map.of())) {
            var program = server.program("fills-heap", "k");
            // On a busy machine, the overhead limit refuses memory even after the program has emptied its heap.
            program.command().addAll(1, List.of("-Xmx32m", "-XX:-UseGCOverheadLimit"));
            String output = Server.run(program);
            assertTrue(output.contains("standby: ticketing.LockException$Unknown"), output);
            for (int i = 0; i < 8; i++) {
                String warning = "lost the lead of k" + i + ": the client was restarted after java.lang.OutOfMemory";
                assertEquals(output.contains("lost k" + i), output.contains(warning), output);
            }
        }
    }

    @Test
    @SuppressWarnings("try")
    void aThreadThatCannotStartIsAFailedDial(@TempDir Path folder) throws Exception {
        assumeTrue(Files.isExecutable(Path.of("/usr/bin/prlimit")), "prlimit is not installed");
        Path log = folder.resolve("log");
        try (var first = new Server(Map.of())) {
            var command = first.program("lacks-threads", "k").redirectOutput(log.toFile());
            command.command().add(1, "-XX:-UsePerfData"); // It would leave a folder of that user in /tmp.
            command.command().addAll(0, AS_A_USER);
            Process program = command.start();
            try {
                awaitLine(program, log, "leading");
                String usual = prlimit(program, "--nproc", "--output=SOFT", "--noheadings").strip();
                prlimit(program, "--nproc=1:");
                first.kill();
                try (var second = new Server(Map.of("TICKETING_LISTEN", first.address))) {
                    awaitLine(program, log, "waiting for threads");
                    awaitLine(program, log, "lost the lead of k");
                    prlimit(program, "--nproc=" + usual + ":");
                    program.getOutputStream().close();
                    assertEquals(0, program.waitFor(), Files.readString(log));
                }
            } finally {
                program.destroyForcibly();
            }
        }
        String output = Files.readString(log);
        assertTrue(output.matches("(?s).*old client: \\S*Busy: [^\\n]*unable to create native thread.*"), output);
        assertTrue(output.contains("new client: ticketing.LockException$Busy: the client cannot start its"), output);
        assertFalse(output.contains("restart"), output);
    }

    private static void awaitLine(Process program, Path log, String text) throws IOException, InterruptedException {
        while (!Files.readString(log).contains(text)) {
            assertTrue(program.isAlive(), Files.readString(log));
            Thread.sleep(20);
        }
    }

    private static String prlimit(Process program, String... arguments) throws IOException, InterruptedException {
        var command = Server.command(Map.of(), "prlimit", "--pid=" + program.pid());
        command.command().addAll(0, AS_A_USER);
        command.command().addAll(List.of(arguments));
        return Server.run(command);
    }
}
