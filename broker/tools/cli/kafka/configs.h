/*
 * configs.h - the parts of `kafka-configs`: whose settings, and which.
 */
#ifndef BROKER_CLI_KAFKA_CONFIGS_H
#define BROKER_CLI_KAFKA_CONFIGS_H

#include "broker/tools/cli/kafka/admin.h"

struct config_owner {
    const char *type; /* As in --entity-type: "topics", "users" ... */
    const char *name; /* "": the default of all; NULL: all that there are. */
};

struct config_command {
    struct admin admin;
    struct config_owner owners[2]; /* Two for the clients of a user. */
    int owner_count;
    struct config_change *changes;
    int32_t change_count;
};

/* It went wrong where Kafka's command prints all its arguments. */
_Noreturn void configs_fail(const struct config_command *command, int16_t error, struct str message);

/* configs_quotas.c: for users, clients and ips. */
void quotas_describe(struct config_command *command);
void quotas_alter(struct config_command *command);

/* configs_users.c: the passwords of users. */
bool users_is_password(struct str name); /* Such as SCRAM-SHA-256. */
void users_describe(struct config_command *command);
void users_alter(struct config_command *command);

#endif
