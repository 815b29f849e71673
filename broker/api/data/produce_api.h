/* produce_api.h - Produce. producing.h shows the way of a batch. */
#ifndef BROKER_API_DATA_PRODUCE_API_H
#define BROKER_API_DATA_PRODUCE_API_H

#include "broker/api/common/api_common.h"
#include "broker/api/data/refusals.h"
#include "broker/replica/shards.h"
#include "common/compress.h"

struct produced;
struct producing;

struct line { /* Batches that wait for the next round of the shards, in api/data/produce_line.c. */
    struct list batches;
    size_t bytes;       /* That they come to at worst, unpacked. */
    size_t shard_bytes; /* So many for each shard are enough for a round. */
};

struct produce_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct api_common *common;
    struct server *server;
    struct quorum *quorum;
    struct replicas *replicas;
    struct astray_producers *astray;

    struct line line;
    struct list reviews; /* Batches that wait for a helper, in api/data/produce_review.c... */
    int reviewing;       /* ...and how many of them have one. */
    size_t review_most;  /* Batches that unfold to more bytes need one. */
    struct codec_spare codec_spares[SHARDS_MAX]; /* For the others. */
    struct refusals refusals;
    /* How the review returns a batch to the line, which is above it; set by line_init(). */
    void (*line_join)(struct produced *produced);
    void (*line_call_back)(struct producing *producing);
};

static inline struct produce_api *produce_api_of(const struct request *request)
{
    return api_common_of(request)->families.produce;
}

void handle_produce(struct produce_api *api, struct request *request);

void produce_init(struct produce_api *api);
void line_settle(struct produce_api *api);
void line_free(struct produce_api *api);    /* When there are no connections any more. */
void produce_free(struct produce_api *api); /* After line_free(). */

void produce_api_check(const struct produce_api *api); /* Its invariants; see node_check(). */

#endif
