package org.apache.kafka.common.utils;

/** Kafka 4.4 has moved this class. MirrorMaker of 4.3.0 looks for it here. */
public class Exit {
    public static void exit(int status) {
        org.apache.kafka.common.utils.internals.Exit.exit(status);
    }

    public static void addShutdownHook(String name, Runnable hook) {
        org.apache.kafka.common.utils.internals.Exit.addShutdownHook(name, hook);
    }
}
