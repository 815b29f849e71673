package org.apache.kafka.common.utils;

/** Kafka 4.4 has moved this class. The connectors of 4.3.0 look for it here. */
public class AppInfoParser {
    public static String getVersion() {
        return org.apache.kafka.common.utils.internals.AppInfoParser.getVersion();
    }
}
