package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.fail;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.function.Consumer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Tests once with the shared vectors, and with what only Java has: an Error and an interrupt. */
@Timeout(60)
@Execution(ExecutionMode.CONCURRENT)
class OnceRuleTest {
    private static final String VECTORS = "client/testdata/once.json";
    private static final OnceOptions HOURLY = new OnceOptions(Duration.ofHours(1)).scheduled(Instant.EPOCH);
    private static final String KEY = "n@1970-01-01T00:00:00Z";

    private static final Consumer<Claim> GRANTED = claim -> claim.grant(1, Clock.now() + 50 * Clock.SECOND);

    private final Queue<Consumer<Claim>> answers = new ArrayDeque<>();
    private final List<String> calls = new ArrayList<>();
    @AutoClose
    private final Locks locks = new Locks(new Scripted(), new Background());

    /** Gives the answers in their order, and repeats the last one. */
    private final class Scripted implements Transport {
        @Override
        public void acquire(Claim claim, boolean blocking) {
            (answers.size() > 1 ? answers.remove() : answers.element()).accept(claim);
            claim.publish();
        }

        @Override
        public void release(Claim claim, boolean blocking) {
            if (!claim.isReleasing()) {
                claim.beginRelease(Clock.now());
                calls.add("release " + claim.terms.key());
                claim.end(Outcome.UNCONFIRMED);
                claim.publish();
            }
        }

        @Override
        public void leaveToLease(Claim claim) {
            calls.add("leave " + claim.terms.key());
        }

        @Override
        public void mark(Claim claim, Duration lease) {
            calls.add("mark " + claim.terms.key() + " " + lease);
            claim.end(Outcome.MARKED);
            claim.publish();
        }

        @Override
        public void close() {}
    }

    private static Duration duration(Vector vector, String name) {
        return Duration.ofMillis(Long.parseLong(vector.text(name)));
    }

    private static Instant instant(Vector vector, String name) {
        return Instant.EPOCH.plus(duration(vector, name));
    }

    private static void checkValidity(String list, Consumer<Vector> use) throws IOException {
        for (Vector vector : Vector.read(VECTORS, list)) {
            if (vector.text("valid").equals("true")) {
                use.accept(vector);
            } else {
                assertThrows(LockException.Invalid.class, () -> use.accept(vector), vector::toString);
            }
        }
    }

    @Test
    void vectorsOfKeys() throws IOException {
        for (Vector vector : Vector.read(VECTORS, "keys")) {
            var options = new OnceOptions(duration(vector, "round_ms"));
            Instant time = instant(vector, "time_ms");
            Instant start = vector.text("scheduled").equals("true")
                    ? options.scheduled(time).roundStart(Instant.now())
                    : options.roundStart(time);
            assertEquals(instant(vector, "start_ms"), start, vector::toString);
            assertEquals(vector.text("key"), Once.key(vector.text("name"), start));
        }
    }

    @Test
    void vectorsOfAllowedArguments() throws IOException {
        checkValidity("rounds", vector -> new OnceOptions(duration(vector, "round_ms")));
        checkValidity("windows", vector -> HOURLY.window(duration(vector, "window_ms")));
        checkValidity("scheduled_times", vector -> HOURLY.scheduled(instant(vector, "time_ms")));
        checkValidity("names", vector -> new Once(locks, vector.text("name"), HOURLY));
    }

    @Test
    void releaseOnFailureCoversAnErrorOfTheJob() {
        answers.add(GRANTED);
        var options = HOURLY.noOverlap(true).releaseOnFailure(true);
        assertThrows(StackOverflowError.class, () -> locks.once("n", options, run -> {
            calls.add("job");
            throw new StackOverflowError();
        }));
        assertEquals(List.of("leave " + KEY, "job", "release n", "release " + KEY), calls);
    }

    @Test
    void anInterruptBeforeTheJobGivesTheRoundBack() {
        answers.add(GRANTED);
        answers.add(GRANTED.andThen(claim -> Thread.currentThread().interrupt()));
        var options = HOURLY.noOverlap(true);
        assertThrows(InterruptedException.class, () -> locks.once("n", options, run -> fail("the job has run")));
        assertEquals(List.of("release n", "release " + KEY), calls.subList(calls.size() - 2, calls.size()));
    }

    @Test
    void aJobThatThrowsForAnInterruptReleasesItsRound() {
        answers.add(GRANTED);
        assertThrows(InterruptedException.class, () -> locks.once("n", HOURLY.noOverlap(true), run -> {
            throw new InterruptedException();
        }));
        assertEquals(List.of("leave " + KEY, "release n", "release " + KEY), calls);
    }
}
