package ticketing;

import java.io.BufferedReader;
import java.io.File;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** One process of {@code ticketing pipe}, and the thread that reads its lines. */
final class Child {
    /** From this exit code on, a process has died of a signal, and the next one may fare better. */
    private static final int KILLED = 128;
    /** Its ID is no number, unlike that of any other request. */
    private static final String FEATURES_REQUEST = "features f";

    private final Process process;
    private final Writer input;
    private final Thread reader;
    private final CompletableFuture<Refusal> features = new CompletableFuture<>();
    private final Refusal tooOld;
    private boolean askedForFeatures;

    /** {@code onExit} gets null if the process had greeted, and else why it did not start. */
    Child(String program, Map<String, String> settings, Background background, Consumer<String> onLine,
            BiConsumer<Child, Refusal> onExit) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(locate(program), "pipe");
        builder.redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.environment().putAll(settings);
        process = start(builder);
        tooOld = Refusal.misconfigured(program + " is too old for once, leaveToLease and the limit of a lead: "
                + "upgrade it, or set TICKETING_TRANSPORT=native");
        input = process.outputWriter(StandardCharsets.UTF_8);
        String name = "`ticketing pipe` (pid " + process.pid() + ")";
        background.log("started " + name);
        reader = background.newThread("pipe", () -> {
            Refusal failure = read(onLine);
            features.complete(failure != null ? failure : Refusal.busy(name + " has ended"));
            onExit.accept(this, failure);
            background.log(name + " has ended with exit code " + awaitExit());
        });
        reader.start();
    }

    /**
     * Searches the PATH of this process. It skips empty and relative entries: a file in the current folder may be
     * anybody's, and the child gets the secret.
     */
    static Optional<String> findInPath(String name) {
        return Arrays.stream(System.getenv().getOrDefault("PATH", "/bin:/usr/bin").split(File.pathSeparator))
                .filter(folder -> new File(folder).isAbsolute())
                .map(folder -> new File(folder, name))
                .filter(file -> file.isFile() && file.canExecute())
                .map(File::getPath)
                .findFirst();
    }

    /**
     * Asks the system whether the process still runs. A write that succeeds does not show that: a process that another
     * thread is starting may hold the other end of the pipe for a moment.
     */
    boolean isAlive() {
        return process.toHandle().isAlive();
    }

    /** Writes a line. Returns false if the process has ended without reading it. */
    boolean write(String line) {
        try {
            input.write(line + "\n");
            input.flush();
            return true;
        } catch (IOException e) {
            closeInput();
            return false;
        }
    }

    /** Asks once whether the process knows leave and limits. The result is null if it does, and else the refusal. */
    CompletableFuture<Refusal> askForFeatures() {
        if (!askedForFeatures) {
            askedForFeatures = true;
            write(FEATURES_REQUEST);
        }
        return features;
    }

    /** Has the process release its locks and end. */
    void closeInput() {
        try {
            input.close();
        } catch (IOException e) {
            // It has ended already.
        }
    }

    /** Waits for the process to end, and kills it at {@code giveUpAt}. Its locks then end with their leases. */
    void awaitEnd(long giveUpAt) {
        if (!Background.join(reader, giveUpAt)) {
            process.toHandle().destroyForcibly();
        }
    }

    /**
     * The JDK starts a thread that waits for the process, and keeps it for later ones. On Java 17 that thread inherits
     * the context class loader, and would keep the classes of an application that has been undeployed.
     */
    private static Process start(ProcessBuilder builder) throws IOException {
        Thread thread = Thread.currentThread();
        ClassLoader loader = thread.getContextClassLoader();
        thread.setContextClassLoader(null);
        try {
            return builder.start();
        } finally {
            thread.setContextClassLoader(loader);
        }
    }

    private static String locate(String program) throws IOException {
        if (program.contains(File.separator)) {
            return program;
        }
        return findInPath(program).orElseThrow(
                () -> new FileNotFoundException(Quoting.quote(program) + " is in no absolute folder of the PATH"));
    }

    private int awaitExit() {
        while (true) {
            try {
                return process.waitFor();
            } catch (InterruptedException e) {
                // Nothing but the end of the process ends this thread.
            }
        }
    }

    private Refusal read(Consumer<String> onLine) {
        boolean greeted = false;
        boolean stranger = false;
        try (BufferedReader output = process.inputReader(StandardCharsets.UTF_8)) {
            String line = output.readLine();
            greeted = "ticketing 1".equals(line);
            stranger = !greeted && line != null;
            if (stranger) {
                process.destroy(); // It is another program, and may run on.
            }
            while (greeted && (line = output.readLine()) != null) {
                if (line.startsWith("f features") || line.startsWith("- invalid \"" + FEATURES_REQUEST)) {
                    features.complete(List.of(line.split(" ")).containsAll(List.of("leave", "limit")) ? null : tooOld);
                } else {
                    onLine.accept(line);
                }
            }
        } catch (IOException | NumberFormatException | IndexOutOfBoundsException e) {
            // A broken pipe or a broken line is the same as the end of the process.
        }
        closeInput();
        if (greeted) {
            return null;
        }
        int code = awaitExit();
        String reason = "`ticketing pipe` did not start (exit code " + code + ")";
        return stranger || code < KILLED ? Refusal.misconfigured(reason) : Refusal.busy(reason);
    }
}
