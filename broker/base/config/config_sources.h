/*
 * config_sources.h - configs that do not come from server.properties: environment variables, the secrets
 * and defaults of container images, and the JAAS file that Java's options name.
 *
 * WHY. A compose file that was written for Kafka's image has to run unchanged. That image turns variables
 * into lines of a properties file and leaves the rest to the JVM; these files do the same in memory.
 *
 * PURE. Files come in through `world`, variables through `environment`. No warning or error repeats the
 * value of a password. SPEC: KIP-975, docs/start/containers.md.
 */
#ifndef BROKER_CONFIG_CONFIG_SOURCES_H
#define BROKER_CONFIG_CONFIG_SOURCES_H

#include "broker/base/sasl/sasl.h"
#include "common/providers.h"

/* A store's password as it was written, where reading it as a properties value changed it. */
struct raw_password {
    const char *name, *value, *variable;
};

struct config_sources { /* Set the first two, and zero the rest. */
    const struct provider_world *world;
    char *const *environment; /* "NAME=VALUE", then NULL. */
    struct arena arena;
    VEC(const char *) warnings; /* For the log, which does not exist yet. */
    VEC(struct raw_password) raw_passwords;
};

const char *sources_variable(const struct config_sources *sources, const char *name); /* NULL: not set. */
bool sources_has_file(struct config_sources *sources, const char *path);
void sources_warn(struct config_sources *sources, struct str text);
void sources_free(struct config_sources *sources);

/* ---- config_variables.c ---- */

/* Adds KAFKA_* and CLUSTER_ID to `draft`, which holds the files that they override. */
NODISCARD enum err variables_read(struct config_sources *sources, struct draft *draft, struct buf *why);

/* ---- config_image.c ---- */

/*
 * Completes `config`, which was made of `given`, with the lines of the image's own file that do not
 * contradict it.
 */
NODISCARD enum err image_defaults_apply(struct config_sources *sources, const struct draft *defaults,
                                        const struct draft *given, struct config *config, struct buf *why);

/* ---- config_jaas.c ---- */

/* Gives each SASL mechanism of each listener that has no sasl.jaas.config its entry of the JAAS file. */
NODISCARD enum err jaas_configure_node(struct config_sources *sources, struct config *config,
                                       struct buf *why);
/* Sets sasl.jaas.config from the entry KafkaClient, if there is a JAAS file. */
NODISCARD enum err jaas_configure_client(struct config_sources *sources, enum sasl_mechanism mechanism,
                                         struct config *config, struct buf *why);
/* The krb5.conf that Java's options name; NULL: none. Warns of Kerberos properties that have no effect. */
const char *jaas_kerberos_config(struct config_sources *sources);

#endif
