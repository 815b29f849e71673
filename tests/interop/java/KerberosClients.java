import java.io.FileReader;
import java.io.Reader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.TreeSet;
import java.util.concurrent.ExecutionException;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The arguments are pairs of an action and a client's properties file. Prints a line for each: its result, or the class of
 * its exception. It needs a JVM of its own, since Java reads krb5.conf once.
 */
public class KerberosClients {
    private static String list(Properties config) throws Exception {
        try (Admin admin = Admin.create(config)) {
            return String.join(" ", new TreeSet<>(admin.listTopics().names().get()));
        }
    }

    private static String produce(Properties config) throws Exception {
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int partition = 0; partition < 3; partition++) {
                producer.send(new ProducerRecord<>("t", partition, null, "java" + partition)).get();
            }
            return "produced";
        }
    }

    private static String consume(Properties config) {
        TreeSet<String> values = new TreeSet<>();
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("t"));
            while (values.size() < 4) {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
            }
        }
        return String.join(" ", values);
    }

    public static void main(String[] args) throws Exception {
        for (int i = 0; i < args.length; i += 2) {
            Properties config = new Properties();
            try (Reader file = new FileReader(args[i + 1])) {
                config.load(file);
            }
            try {
                System.out.println(switch (args[i]) {
                    case "list" -> list(config);
                    case "produce" -> produce(config);
                    default -> consume(config);
                });
            } catch (ExecutionException e) {
                System.out.println(e.getCause().getClass().getSimpleName());
            } catch (RuntimeException e) {
                System.out.println(e.getClass().getSimpleName());
            }
        }
    }
}
