import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.LongAdder;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.params.SetParams;
import ticketing.Locks;

/**
 * Takes locks until its input ends, and answers each line with the locks and the seconds so far. Each caller is a
 * thread with a key of its own.
 */
final class Bench {
    private static final Duration WAIT = Duration.ofSeconds(5);
    private static final Duration LEASE = Duration.ofSeconds(30);
    private static final String COMPARE_AND_DELETE =
            "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";

    private static volatile boolean over;

    /** Takes and releases one lock, and throws if a reply is not the expected one. */
    private interface Caller {
        void lockOnce() throws InterruptedException;
    }

    public static void main(String[] arguments) throws IOException {
        if (arguments.length != 2 || !List.of("ticketing", "redis").contains(arguments[0])) {
            System.err.println("usage: bench ticketing|redis CALLERS");
            System.exit(64);
        }
        Locks locks = new Locks(Map.of("TICKETING_TRANSPORT", "native"));
        LongAdder count = new LongAdder();
        for (int i = 0; i < Integer.parseInt(arguments[1]); i++) {
            String key = "bench-" + ProcessHandle.current().pid() + "-" + i;
            Caller caller = arguments[0].equals("redis") ? redis(key) : () -> locks.acquire(key, WAIT, LEASE).release();
            new Thread(() -> repeat(caller, count)).start();
        }
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        long began = System.nanoTime();
        while (input.readLine() != null) {
            System.out.println(count.sum() + " " + (System.nanoTime() - began) / 1e9);
        }
        over = true;
    }

    private static void repeat(Caller caller, LongAdder count) {
        try {
            while (!over) {
                caller.lockOnce();
                count.increment();
            }
        } catch (InterruptedException | RuntimeException e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    /** Each caller has a connection of its own, which is faster than a pool. Its values are cheap to make. */
    private static Caller redis(String key) {
        Jedis jedis = new Jedis(HostAndPort.from(System.getenv("REDIS_ADDR")));
        String script = jedis.scriptLoad(COMPARE_AND_DELETE);
        SetParams ifFree = SetParams.setParams().nx().px(LEASE.toMillis());
        String prefix = UUID.randomUUID() + "-";
        long[] serial = {0};
        return () -> {
            String value = prefix + serial[0]++;
            if (!"OK".equals(jedis.set(key, value, ifFree))
                    || !Long.valueOf(1).equals(jedis.evalsha(script, 1, key, value))) {
                throw new IllegalStateException(key + ": Redis has refused the lock or its release");
            }
        };
    }
}
