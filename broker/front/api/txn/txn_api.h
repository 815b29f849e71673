/* txn_api.h - producer ids and transactions. */
#ifndef BROKER_API_TXN_TXN_API_H
#define BROKER_API_TXN_TXN_API_H

#include "broker/front/api/common/api_common.h"

struct txn_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct api_common *common;
    struct quorum *quorum;
    struct replicas *replicas;
    struct coordinators *coordinators;

    struct list listings; /* Who asks for transactions by a pattern, in api/txn/txn_list.c. */
    struct list id_waits; /* Producers without an id, in api/txn/producer_ids.c. */
    bool fetching_ids;
    int64_t producer_id, producer_id_end; /* The rest of a block. */
};

static inline struct txn_api *txn_api_of(const struct request *request)
{
    return api_common_of(request)->families.txn;
}

void handle_init_producer_id(struct txn_api *api, struct request *request);
void handle_add_partitions_to_txn(struct txn_api *api, struct request *request);
void handle_add_offsets_to_txn(struct txn_api *api, struct request *request);
void handle_end_txn(struct txn_api *api, struct request *request);
void handle_write_txn_markers(struct txn_api *api, struct request *request);
void handle_describe_transactions(struct txn_api *api, struct request *request);
void handle_list_transactions(struct txn_api *api, struct request *request);

void handle_init_transactional_id(struct request *request);

void producer_ids_init(struct txn_api *api);
void producer_ids_fail(struct txn_api *api); /* Those that wait get none. */
/* Gives an id to a producer when one is at hand; otherwise `ready` is called later. */
void take_producer_id(struct txn_api *api, void (*ready)(void *context, int64_t id), void *context);

void listings_init(struct txn_api *api);
void listings_settle(struct txn_api *api);
void listings_free(struct txn_api *api);

void txn_api_check(const struct txn_api *api); /* Its invariants; see node_check(). */

#endif
