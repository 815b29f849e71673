/* Clients that stay connected while their cluster is replaced; see test_import.py. */
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

public class Importing {
    private static final int PARTITIONS = 3;
    private static final Duration SHORT = Duration.ofMillis(100);

    // Not static: the tests share a JVM, and each run begins afresh.
    private final AtomicLong sent = new AtomicLong(), completed = new AtomicLong();
    private volatile boolean producing = true, consuming = true;
    private volatile Throwable failure;

    private interface Work {
        void run() throws Exception;
    }

    private Thread start(Work work) {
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
    private void produce(String servers) throws Exception {
        try (Producer<String, String> producer = Clients.producer(servers, "enable.idempotence", true, "delivery.timeout.ms", 600000, "max.block.ms", 600000)) {
            while (producing) {
                long number = sent.getAndIncrement();
                producer.send(new ProducerRecord<>("live", (int) (number % PARTITIONS), null, Long.toString(number)), (where, error) -> {
                    if (error != null || where.hasOffset() && where.offset() != number / PARTITIONS)
                        failure = new AssertionError("record " + number + " is at " + where, error);
                    completed.incrementAndGet();
                });
                Thread.sleep(30);
            }
        }
    }

    /**
     * Every record once and in order. After any outage of all brokers the client rejoins its group and would resume at its last commit,
     * so it checks that no acknowledged commit is lost, and then resumes where it was.
     */
    private void consume(String servers, String protocol, AtomicLong count) {
        Map<Integer, Long> next = new HashMap<>(), acknowledged = new HashMap<>();
        try (Consumer<String, String> consumer = Clients.consumer(servers, "group.id", "live-" + protocol, "group.protocol", protocol,
                                                                  "default.api.timeout.ms", 600000, "max.poll.interval.ms", 600000)) {
            consumer.subscribe(List.of("live"), new ConsumerRebalanceListener() {
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    Map<TopicPartition, OffsetAndMetadata> stored = consumer.committed(Set.copyOf(partitions));
                    for (TopicPartition partition : partitions) {
                        long offset = stored.get(partition) == null ? 0 : stored.get(partition).offset(), position = next.getOrDefault(partition.partition(), 0L);
                        Clients.check(offset >= acknowledged.getOrDefault(partition.partition(), 0L) && offset <= position,
                                      "%s consumer: %s has the committed offset %d; acknowledged were %s", protocol, partition, offset, acknowledged);
                        consumer.seek(partition, position);
                    }
                }
            });
            while (consuming) {
                var records = consumer.poll(SHORT);
                for (var record : records) {
                    long wanted = next.getOrDefault(record.partition(), 0L) * PARTITIONS + record.partition();
                    Clients.check(Long.parseLong(record.value()) == wanted, "%s consumer: got %s instead of %d", protocol, record.value(), wanted);
                    next.merge(record.partition(), 1L, Long::sum);
                    count.incrementAndGet();
                }
                if (!records.isEmpty())
                    consumer.commitAsync(records.nextOffsets(), (offsets, error) -> {
                        if (error == null)
                            offsets.forEach((partition, offset) -> acknowledged.put(partition.partition(), offset.offset()));
                    });
            }
        }
    }

    private void await(List<AtomicLong> counts, long least) throws Exception {
        while (failure == null && counts.stream().anyMatch(count -> count.get() < least))
            Thread.sleep(20);
        if (failure != null)
            throw new AssertionError(failure);
    }

    /** Obeys the lines of its input, and echoes each when it is done. */
    private void stay(String servers, List<String> protocols) throws Exception {
        List<AtomicLong> counts = new ArrayList<>(List.of(completed));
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
                await(counts, sent.get() + 50);
            }
            producing = false;
            producer.join();
            await(counts, sent.get());
        } finally {
            producing = consuming = false;
        }
        for (Thread consumer : consumers)
            consumer.join();
        await(counts, sent.get());
        System.out.println("records " + sent.get());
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
            new Importing().stay(args[1], List.of(args).subList(2, args.length));
    }
}
