import java.util.Map;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.DynamicConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/** What Kafka says of each setting, a line each: broker|topic NAME SCOPE TYPE SENSITIVE. */
public class Scopes {
    static void print(String of, ConfigDef.ConfigKey key, String scope) {
        System.out.println(String.join(" ", of, key.name, scope, key.type.name(), "" + key.type.isSensitive()));
    }

    public static void main(String[] args) {
        Map<String, String> modes = DynamicBrokerConfig.dynamicConfigUpdateModes();
        for (ConfigDef.ConfigKey key : KafkaConfig.configDef().configKeys().values())
            print("broker", key, modes.getOrDefault(key.name, "read-only"));
        for (ConfigDef.ConfigKey key : DynamicConfig.Broker.configKeys().values())
            if (!KafkaConfig.configDef().names().contains(key.name)) // No file can have these.
                print("broker", key, "cluster-wide");
        for (ConfigDef.ConfigKey key : LogConfig.configKeys().values())
            print("topic", key, "per-topic");
    }
}
