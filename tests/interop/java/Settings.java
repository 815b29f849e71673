import org.apache.kafka.common.config.ConfigDef;

/** Every setting of Kafka's broker, also those that it does not document: NAME=DEFAULT, a line each. */
public class Settings {
    public static void main(String[] args) {
        for (ConfigDef.ConfigKey key : kafka.server.KafkaConfig.configDef().configKeys().values()) {
            boolean has = key.hasDefault() && key.defaultValue != null;
            System.out.println(key.name + "=" + (has ? ConfigDef.convertToString(key.defaultValue, key.type) : ""));
        }
    }
}
