package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import ticketing.shedlock.TicketingLockProvider;

/** Restarts all instances of a Spring application whose task has a long lockAtLeastFor. */
@Timeout(120)
class SpringRestartTest {
    private static final Duration LEASE = Duration.ofSeconds(5);

    private final AtomicInteger runs = new AtomicInteger();

    @EnableScheduling
    @EnableSchedulerLock(defaultLockAtMostFor = "8h")
    static class Scheduling {}

    static class Report {
        private final AtomicInteger runs;

        Report(AtomicInteger runs) {
            this.runs = runs;
        }

        @Scheduled(fixedDelay = 50)
        @SchedulerLock(name = "billing/report", lockAtLeastFor = "7h")
        public void send() {
            runs.incrementAndGet();
        }
    }

    @Test
    void theTaskDoesNotRunAgain(@TempDir Path folder) throws Exception {
        try (var cluster = new Cluster()) {
            Map<String, String> settings = cluster.start(folder.resolve("cluster"), LEASE);
            runTwoInstances(settings);
            assertEquals(1, runs.get());
            Thread.sleep(LEASE.plusSeconds(1)); // A lead would have expired by now.
            runTwoInstances(settings);
            assertEquals(1, runs.get());
        }
    }

    /** Stops the instances when each has asked for the lock twice, so that its first turn has ended. */
    @SuppressWarnings("try")
    private void runTwoInstances(Map<String, String> settings) throws InterruptedException {
        var firstAsks = new Semaphore(0);
        var secondAsks = new Semaphore(0);
        try (var first = start(settings, firstAsks); var second = start(settings, secondAsks)) {
            firstAsks.acquire(2);
            secondAsks.acquire(2);
        }
    }

    private AnnotationConfigApplicationContext start(Map<String, String> settings, Semaphore asks) {
        var context = new AnnotationConfigApplicationContext();
        context.register(Scheduling.class);
        context.registerBean(Locks.class, () -> new Locks(settings));
        context.registerBean(CountingProvider.class,
                () -> new CountingProvider(new TicketingLockProvider(context.getBean(Locks.class)), asks));
        context.registerBean(Report.class, () -> new Report(runs));
        context.refresh();
        return context;
    }

    private record CountingProvider(TicketingLockProvider provider, Semaphore asks)
            implements LockProvider, AutoCloseable {
        @Override
        public Optional<SimpleLock> lock(LockConfiguration configuration) {
            Optional<SimpleLock> lock = provider.lock(configuration);
            asks.release();
            return lock;
        }

        @Override
        public void close() {
            provider.close();
        }
    }
}
