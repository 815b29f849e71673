/*
 * Two workers that take jobs from one partition, as members of a share group. work_queue.sh creates the jobs.
 *
 * A worker acknowledges each job by itself: it accepts one that is done, releases one that may succeed later, and
 * rejects one that never will. The broker counts the deliveries, and writes failed jobs to the dead-letter topic.
 */
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class WorkQueue {
    /* This is the group's share.delivery.count.limit. The example needs it only to know when to stop. */
    static final int DELIVERY_LIMIT = 3;

    /* The job's name stands in for real work and its result. */
    static AcknowledgeType attempt(String job, int delivery) {
        return switch (job) {
            case "corrupt.png" -> AcknowledgeType.REJECT;
            case "huge.png" -> AcknowledgeType.RELEASE;
            case "busy.png" -> delivery == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
            default -> AcknowledgeType.ACCEPT;
        };
    }

    static void work(String name, String servers, CountDownLatch unfinished) {
        // A worker takes one job at a time, which leaves the next to the other worker.
        Map<String, Object> config = Map.of(
            "bootstrap.servers", servers,
            "group.id", "thumbnailers",
            "client.id", name,
            "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", "record_limit",
            "max.poll.records", 1);

        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("thumbnails"));

            while (unfinished.getCount() > 0) {
                for (ConsumerRecord<String, String> job : consumer.poll(Duration.ofMillis(200))) {
                    int delivery = job.deliveryCount().orElseThrow();
                    AcknowledgeType result = attempt(job.value(), delivery);
                    System.out.println(job.value() + ": delivery " + delivery + " to " + name + ", " + result);

                    consumer.acknowledge(job, result);
                    for (var failure : consumer.commitSync().values())
                        if (failure.isPresent())
                            throw failure.get();

                    if (result != AcknowledgeType.RELEASE || delivery == DELIVERY_LIMIT)
                        unfinished.countDown();
                }
            }
        }
    }

    /* The arguments are the bootstrap servers, and the number of jobs after which the workers stop. */
    public static void main(String[] args) {
        var unfinished = new CountDownLatch(Integer.parseInt(args[1]));
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });

        for (String name : List.of("worker-1", "worker-2"))
            new Thread(() -> work(name, args[0], unfinished)).start();
    }
}
