/*
 * client_txn.h - records of a topic that are committed together: readers of committed records see all or
 * none.
 *
 * Each partition is named to the coordinator before the first record of a transaction goes there, as clients
 * do it for clusters of any age. Whatever cannot be mended ends the command with a message.
 */
#ifndef BROKER_CLIENT_CLIENT_TXN_H
#define BROKER_CLIENT_CLIENT_TXN_H

#include "broker/tools/client/client.h"

struct client_txn {
    struct client *client;
    const char *id, *topic;
    int32_t coordinator; /* -1: to be looked for. */
    int64_t producer_id;
    int16_t producer_epoch;
    VEC(int32_t) partitions; /* Of the one that is open. */
};

/* Ends what an earlier producer of the same id left open. */
void client_txn_init(struct client_txn *txn, struct client *client, const char *id, const char *topic);
void client_txn_add(struct client_txn *txn,
                    int32_t partition);         /* Before each record; most times nothing is to be done. */
void client_txn_commit(struct client_txn *txn); /* All that was written is acknowledged. */
void client_txn_free(struct client_txn *txn);

#endif
