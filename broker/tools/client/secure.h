/*
 * secure.h - how commands connect, by the settings that Kafka's clients have for it: security.protocol,
 * ssl.*, sasl.mechanism and sasl.jaas.config; or by those of librdkafka.h.
 *
 * A command has one way to connect. It is chosen before the first client opens.
 */
#ifndef BROKER_CLIENT_SECURE_H
#define BROKER_CLIENT_SECURE_H

#include <stdbool.h>

struct client;
struct draft;

bool secure_knows(const char *name);
bool secure_is_provider_key(const char *name); /* config.providers, and the keys below it. */
/*
 * providers_expand(), where a failure ends the command. `draft` holds the providers' keys and only those
 * configs that the command uses: the others may refer to secrets that it cannot read.
 */
void secure_expand(struct draft *draft);

/* Is this a setting that is meant here? A value that makes no sense ends the command. */
bool secure_take(const char *name, const char *value);
void secure_read(const char *path); /* A properties file. */
/* Ends the command if keys or passwords are missing. */
void secure_apply(struct client *client);

/* The key of a client's file, unless it may be part of a secret. */
const char *secure_key_to_show(const char *name, const char *value);

#endif
