/* produce_api.h - Produce. producing.h shows the way of a batch. */
#ifndef BROKER_API_DATA_PRODUCE_API_H
#define BROKER_API_DATA_PRODUCE_API_H

#include "broker/front/api/common/api_common.h"
#include "broker/front/api/data/refusals.h"
#include "common/compress.h"

struct id_checks;
struct produced;
struct producing;
struct validator;

enum { REVIEWERS_MAX = 2 }; /* Batches that a loop gives to the background threads at a time. */

struct produce_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct api_common *common;
    struct server *server;
    struct quorum *quorum;
    struct replicas *replicas;
    struct astray_producers *astray; /* NULL on a data loop, and so is `quorum`. */

    struct list reviews;            /* Batches that wait for a helper, in api/data/produce_review.c... */
    int reviewing;                  /* ...and how many of them have one. */
    size_t review_most;             /* Batches that unfold to more bytes need one. */
    struct codec_spare codec_spare; /* For the others. */
    struct refusals refusals;
    struct validator *validator; /* See produce_validation.h; NULL: this loop has not needed one. */
    struct id_checks *id_checks; /* NULL on a data loop. */
};

static inline struct produce_api *produce_api_of(const struct request *request)
{
    return api_common_of(request)->families.produce;
}

void handle_produce(struct produce_api *api, struct request *request);

void produce_init(struct produce_api *api);
void produce_free(struct produce_api *api);

void produce_api_check(const struct produce_api *api); /* Its invariants; see node_check(). */

#endif
