import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The ordinary application of `make bench W=apps`: a producer of keyed JSON and three groups of one consumer.
 * All settings but TLS, lz4 and auto.offset.reset have their defaults.
 *
 * The only argument is the CA file. Input and output are those of clients.c, with the broker's address as a third
 * word on each line, so that one warm JVM serves all brokers. An interval ends when each group has all its records.
 */
public final class App {
    private static final String TOPIC = "app-0";
    private static final int GROUPS = 3, KEYS = 100_000, TIMEOUT_S = 120;

    private final KafkaProducer<String, String> producer;
    private final List<Thread> consumers = new ArrayList<>();
    private final Semaphore consumed = new Semaphore(0);
    private final Queue<Long> latenciesUs = new ConcurrentLinkedQueue<>();
    private final Random random = new Random(1);
    private volatile long produced;
    private volatile boolean finished;

    private App(String address, String caFile) {
        Map<String, Object> common = Map.of("bootstrap.servers", address, "security.protocol", "SSL",
                "ssl.truststore.type", "PEM", "ssl.truststore.location", caFile);

        var settings = new HashMap<>(common);
        settings.put("compression.type", "lz4");
        producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());

        for (int i = 0; i < GROUPS; i++) {
            String group = "app-group-" + i;
            consumers.add(new Thread(() -> consume(common, group), group));
        }
        consumers.forEach(Thread::start);
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private void consume(Map<String, Object> common, String group) {
        var settings = new HashMap<>(common);
        settings.put("group.id", group);
        settings.put("auto.offset.reset", "earliest");

        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            long count = 0;
            consumer.subscribe(List.of(TOPIC));
            while (!finished) {
                var records = consumer.poll(Duration.ofMillis(500));
                for (var record : records)
                    latenciesUs.add((System.nanoTime() - sentNs(record.value())) / 1000);
                count += records.count();
                consumed.release(records.count());
            }

            consumer.commitSync();
            long committed = consumer.committed(consumer.assignment()).values().stream().mapToLong(at -> at.offset()).sum();
            if (count != produced || committed != produced)
                throw new IllegalStateException(group + " read " + count + " and committed " + committed + " of " + produced + " records");
        }
    }

    private static long sentNs(String value) {
        return Long.parseLong(value, value.indexOf(':') + 1, value.indexOf(','), 10);
    }

    private void send() {
        String key = "customer-" + random.nextInt(KEYS);
        String value = "{\"sent\":" + System.nanoTime() + ",\"customer\":\"" + key + "\",\"order\":" + random.nextLong()
                + ",\"status\":\"confirmed\",\"currency\":\"EUR\",\"items\":[{\"article\":" + random.nextInt(KEYS)
                + ",\"quantity\":1},{\"article\":" + random.nextInt(KEYS) + ",\"quantity\":2}]}";

        producer.send(new ProducerRecord<>(TOPIC, key, value), (metadata, error) -> {
            if (error != null)
                fail(error);
        });
    }

    private static long cpuNs() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
    }

    private void run(long durationMs, long rate) throws InterruptedException {
        long cpuNs = cpuNs(), beginNs = System.nanoTime();
        int count = 0;

        latenciesUs.clear();
        for (long elapsedNs = 0; elapsedNs < durationMs * 1_000_000; elapsedNs = System.nanoTime() - beginNs) {
            if (count <= elapsedNs * rate / 1_000_000_000) {
                send();
                count++;
            } else {
                LockSupport.parkNanos(1_000_000);
            }
        }

        produced += count;
        if (!consumed.tryAcquire(GROUPS * count, TIMEOUT_S, TimeUnit.SECONDS))
            throw new IllegalStateException("the groups read " + consumed.availablePermits() + " of " + GROUPS * count + " records");

        System.out.printf(Locale.ROOT, "{\"seconds\": %f, \"cpu_s\": %f, \"units\": %d, \"latencies_us\": %s}%n",
                (System.nanoTime() - beginNs) / 1e9, (cpuNs() - cpuNs) / 1e9, count, latenciesUs);
    }

    public static void main(String[] arguments) throws Exception {
        var apps = new HashMap<String, App>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));

        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ");
            App app = apps.computeIfAbsent(words[2], address -> new App(address, arguments[0]));
            app.run(Long.parseLong(words[0]), Long.parseLong(words[1]));
        }

        apps.values().forEach(app -> app.finished = true);
        for (App app : apps.values()) {
            app.producer.close();
            for (Thread consumer : app.consumers)
                consumer.join();
        }
    }
}
