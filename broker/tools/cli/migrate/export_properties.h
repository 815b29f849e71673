/*
 * export_properties.h - the server.properties with which Apache Kafka behaves as this Cairn node did.
 *
 * Cairn has defaults where Kafka requires a value, and accepts spellings that Kafka rejects, so the file is
 * written from the parsed configs and not copied. A reference to a config provider stays a reference: its
 * secret is never written.
 */
#ifndef BROKER_CLI_MIGRATE_EXPORT_PROPERTIES_H
#define BROKER_CLI_MIGRATE_EXPORT_PROPERTIES_H

#include "broker/core/cluster/import_findings.h"
#include "broker/tools/cli/migrate/export_state.h"
#include "common/providers.h"

struct export_properties {
    /* Set by the caller. */
    const struct config *config;
    const struct draft *written; /* The lines of the file and the variables, with their references. */
    const struct listeners *listeners;
    const struct export_state *state;
    struct findings *findings;

    struct map lines; /* Key -> const char *, in the order of the new file. */
    struct arena arena;
};

/* Fills in all but the directories. */
void export_properties_build(struct export_properties *properties);
void export_properties_print(const struct export_properties *properties, struct buf *out);
void export_properties_free(struct export_properties *properties);

const char *export_property(const struct export_properties *properties, const char *key); /* NULL: not set. */
/* Copies `value`. NULL removes the key. */
void export_property_set(struct export_properties *properties, const char *key, const char *value);

/* export_security.c: JAAS lines for each SASL mechanism, and the types of key and trust stores. */
void export_security(struct export_properties *properties);

#endif
