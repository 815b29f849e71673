/*
 * split.h - a request for coordinators on other event loops than its connection.
 *
 * Each loop gets a request with its own ids, by a local call with the client's identity. The results are put
 * together in the order of the request. The loops are called one after the other, so the limit on the size of
 * a response holds for the whole of it. The client's next request waits. A call that takes a minute closes
 * the connection.
 *
 * A loop that hangs is not called. Its ids get NOT_COORDINATOR and a listing COORDINATOR_LOAD_IN_PROGRESS,
 * both of which clients retry.
 */
#ifndef BROKER_API_SPLIT_H
#define BROKER_API_SPLIT_H

#include "broker/coordinators/coordinator/owners.h"
#include "broker/coordinators/share/letter.h"
#include "broker/front/api/common/api_common.h"

struct split_shape { /* Names of arrays, as the schema has them. */
    enum coordinator_type type;
    const char *items;      /* Of the request. NULL: it is a listing. */
    const char *results;    /* Of the response: one for each item, or any number for a listing. */
    const char *partitions; /* Of the request: indexes in the coordinators' topic. NULL: it has none. */
    /* NULL: each item begins with its id. */
    int (*loop_of)(const struct coordinators *coordinators, const void *body, const void *item);
    void (*finish)(struct request *request, void *response); /* Before it is sent. May be NULL. */
};

/* `owner`, or the caller's loop if that is NO_COORDINATOR or hangs. */
int split_target(const struct api_common *common, int owner);

/* false: the caller's loop has to handle all of it. */
bool request_split(struct request *request, const struct split_shape *shape);
bool request_pass_on(struct request *request, int owner); /* The same for a request with one id. */

/* ---- split_share_state.c ---- */

/* The loop of its only partition; NO_COORDINATOR also if it has several. */
int share_state_loop(const struct coordinators *coordinators, const struct share_question *body);
bool share_state_split(struct request *request); /* See request_split(). */

#endif
