import java.util.function.Supplier;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts a container with a Java module, prints its address, and removes it when standard input ends. */
public class Start {
    static void serve(GenericContainer<?> container, Supplier<String> address) throws Exception {
        try (container) {
            container.start();
            System.out.println(address.get().replace("PLAINTEXT://", "") + " " + container.getContainerId());
            System.in.readAllBytes();
        }
    }

    @SuppressWarnings("deprecation")
    public static void main(String[] args) throws Exception {
        var confluent = DockerImageName.parse("cairn-testcontainers:8.0.0").asCompatibleSubstituteFor("confluentinc/cp-kafka");
        if (args[0].equals("apache")) {
            var kafka = new KafkaContainer(DockerImageName.parse("cairn-testcontainers:8.0.0").asCompatibleSubstituteFor("apache/kafka"));
            serve(kafka, kafka::getBootstrapServers);
        } else if (args[0].equals("confluent")) {
            var kafka = new ConfluentKafkaContainer(confluent);
            serve(kafka, kafka::getBootstrapServers);
        } else {
            var kafka = new org.testcontainers.containers.KafkaContainer(confluent);
            serve(args[0].equals("deprecated-kraft") ? kafka.withKraft() : kafka, kafka::getBootstrapServers);
        }
    }
}
