/*
 * java_options.h - the system properties that Kafka's JVM would have with the same environment variables.
 *
 * WHY. Part of a Kafka broker's security is set by -DNAME=VALUE in KAFKA_OPTS, or in another variable that
 * Kafka's scripts or the JVM read: the JAAS file, krb5.conf and the default truststore.
 *
 * PURE. Files of options (@FILE, -XX:VMOptionsFile=FILE) come in through `world`.
 */
#ifndef COMMON_JAVA_OPTIONS_H
#define COMMON_JAVA_OPTIONS_H

#include "common/providers.h"

struct java_options { /* Set the first two, and zero the rest. */
    const struct provider_world *world;
    struct arena *arena;    /* It holds the values. */
    struct map properties;  /* Name -> const char *. The caller frees the map. */
    const char *unreadable; /* A file of options that could not be read. NULL: there is none. */
    int file_count;
};

/* `environment` is "NAME=VALUE", then NULL. */
void java_options_read(struct java_options *options, char *const *environment);
const char *environment_variable(char *const *environment, const char *name); /* NULL: it is not set. */

#endif
