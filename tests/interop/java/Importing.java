/* Clients that stay connected while their cluster is replaced; see test_import.py. */
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;

public class Importing {
    private static final int PARTITIONS = 3;
    private static final Duration SHORT = Duration.ofMillis(100);
    private static final AtomicLong SENT = new AtomicLong(), ACKNOWLEDGED = new AtomicLong();
    private static volatile boolean producing = true, consuming = true;
    private static volatile Throwable failure;

    private interface Work {
        void run() throws Exception;
    }

    private static Thread start(Work work) {
        Thread thread = new Thread(() -> {
            try {
                work.run();
            } catch (Throwable e) {
                failure = e;
            }
        });
        thread.start();
        return thread;
    }

    /** Record N goes to partition N % PARTITIONS, and must get the offset N / PARTITIONS. */
    private static void produce(String servers) throws Exception {
        try (Producer<String, String> producer = Clients.producer(servers, "enable.idempotence", true, "delivery.timeout.ms", 600000, "max.block.ms", 600000)) {
            while (producing) {
                long number = SENT.getAndIncrement();
                producer.send(new ProducerRecord<>("live", (int) (number % PARTITIONS), null, Long.toString(number)), (where, error) -> {
                    if (error != null || where.hasOffset() && where.offset() != number / PARTITIONS)
                        failure = new AssertionError("record " + number + " is at " + where, error);
                    ACKNOWLEDGED.incrementAndGet();
                });
                Thread.sleep(10);
            }
        }
    }

    /** Every record once and in order. It commits as it goes, and never resets its position after the first assignment. */
    private static void consume(String servers, String protocol, AtomicLong count) {
        Map<Integer, Long> next = new HashMap<>();
        try (Consumer<String, String> consumer = Clients.consumer(servers, "group.id", "live-" + protocol, "group.protocol", protocol, "enable.auto.commit", true,
                                                                  "auto.commit.interval.ms", 100)) {
            consumer.subscribe(List.of("live"));
            while (consuming)
                for (var record : consumer.poll(SHORT)) {
                    long wanted = next.getOrDefault(record.partition(), (long) record.partition());
                    Clients.check(Long.parseLong(record.value()) == wanted, "%s consumer: got %s instead of %d", protocol, record.value(), wanted);
                    next.put(record.partition(), wanted + PARTITIONS);
                    count.incrementAndGet();
                }
        }
    }

    private static void await(List<AtomicLong> counts, long least) throws Exception {
        while (failure == null && counts.stream().anyMatch(count -> count.get() < least))
            Thread.sleep(20);
        if (failure != null)
            throw new AssertionError(failure);
    }

    /** Obeys the lines of its input, and echoes each when it is done. */
    private static void stay(String servers, List<String> protocols) throws Exception {
        List<AtomicLong> counts = new ArrayList<>(List.of(ACKNOWLEDGED));
        List<Thread> consumers = new ArrayList<>();
        for (String protocol : protocols) {
            AtomicLong count = new AtomicLong();
            counts.add(count);
            consumers.add(start(() -> consume(servers, protocol, count)));
        }
        Thread producer = start(() -> produce(servers));
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        try (Producer<String, String> transactional = Clients.producer(servers, "transactional.id", "staying", "transaction.timeout.ms", 900000, "max.block.ms", 180000)) {
            transactional.initTransactions();
            for (String line; (line = lines.readLine()) != null; System.out.println(line)) {
                if (line.startsWith("begin"))
                    transactional.beginTransaction();
                if (line.startsWith("begin") || line.startsWith("commit"))
                    transactional.send(new ProducerRecord<>("live-txn", line)).get();
                if (line.startsWith("commit"))
                    transactional.commitTransaction();
                await(counts, SENT.get() + 50);
            }
            producing = false;
            producer.join();
            await(counts, SENT.get());
        } finally {
            producing = consuming = false;
        }
        for (Thread consumer : consumers)
            consumer.join();
        await(counts, SENT.get());
        System.out.println("records " + SENT.get());
    }

    /** Subscribes by a pattern that the broker resolves, commits, and closes. */
    private static void pattern(String servers) {
        try (Consumer<String, String> consumer = Clients.consumer(servers, "group.id", "by-pattern", "group.protocol", "consumer", "group.instance.id", "one")) {
            consumer.subscribe(new SubscriptionPattern("pla.*"));
            while (consumer.poll(SHORT).isEmpty())
                continue;
            consumer.commitSync();
        }
    }

    public static void main(String[] args) throws Exception {
        if (args[0].equals("pattern"))
            pattern(args[1]);
        else
            stay(args[1], List.of(args).subList(2, args.length));
    }
}
