/*
 * checkpoint.h - the two files by which `kafka-storage format` says how a cluster begins.
 *
 * Both are snapshots in Kafka's form, and Kafka's own brokers can read them as well.
 */
#ifndef BROKER_CLI_KAFKA_CHECKPOINT_H
#define BROKER_CLI_KAFKA_CHECKPOINT_H

#include "broker/base/net/listeners.h"
#include "broker/base/sasl/sasl.h"
#include "broker/tools/cli/kafka/releases.h"
#include "common/buf.h"
#include "common/uuid.h"

struct first_voter {
    struct quorum_server place;
    struct uuid directory;
};

struct first_voters {
    VEC(struct first_voter) items;
};

struct first_user {
    struct str name;
    enum sasl_mechanism mechanism;
    struct scram_credential credential;
};

struct first_users {
    VEC(struct first_user) items;
};

/* bootstrap.checkpoint: levels of features, and users. */
void checkpoint_bootstrap(const struct feature_level *levels, size_t count, const struct first_users *users,
                          struct buf *out);
/* The first snapshot of the metadata: who is in the quorum. `listener` is the one of controllers. */
void checkpoint_voters(const struct first_voters *voters, const char *listener, struct buf *out);

#endif
