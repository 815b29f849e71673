/*
 * users.h - passwords of users, as `cairn user` and `kafka-configs` change them.
 */
#ifndef BROKER_CLI_USERS_H
#define BROKER_CLI_USERS_H

#include "broker/client/client.h"

struct user_change {
    struct str name, password; /* Null: he loses it. */
    int mechanism;             /* Of sasl/sasl.h: one of SCRAM. */
    int32_t rounds;
};

/* Asks for the changes. The password itself stays here. */
const struct alter_user_scram_credentials_request *
users_request(struct client *client, struct arena *arena, const struct user_change *changes, int32_t count);

#endif
