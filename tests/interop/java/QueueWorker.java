/* A worker of a share group by Kafka's own consumer; see ../queue_workers.py. */
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class QueueWorker {
    private static long accepted;

    private static void work(KafkaShareConsumer<String, String> consumer, long failUntilMs) {
        var records = consumer.poll(Duration.ofSeconds(1));
        long atMs = System.currentTimeMillis();
        List<String> lines = new ArrayList<>();
        if (records.isEmpty())
            return;

        for (var record : records) {
            int delivery = record.deliveryCount().orElseThrow();
            boolean fails = atMs < failUntilMs || (record.value().startsWith("r") && delivery == 1);
            consumer.acknowledge(record, fails ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
            accepted += fails ? 0 : 1;
            if (!record.value().startsWith("q"))
                lines.add("read " + record.offset() + " " + delivery + " " + atMs + " " + record.timestamp());
        }

        var results = consumer.commitSync();
        boolean isCommitted = !results.isEmpty() && results.values().stream().noneMatch(Optional::isPresent);
        lines.forEach(line -> System.out.println(line + (isCommitted ? " 1" : " 0")));
        System.out.println("accepted " + accepted + " " + atMs);
    }

    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "group.id", args[1], "share.acknowledgement.mode", "explicit");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[2]));
            while (true)
                work(consumer, Long.parseLong(args[3]));
        }
    }
}
