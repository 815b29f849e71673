/*
 * quota_use.h - the use of each quota on all brokers together, for the commands and the HTTP API.
 *
 * A front end sends quota_use_request to each unfenced broker, and adds each outcome. A broker that does not
 * report leaves the sums too low, so they are unknown unless another broker has something to add. PURE.
 */
#ifndef BROKER_OPERATIONS_QUOTA_USE_H
#define BROKER_OPERATIONS_QUOTA_USE_H

#include "common/map.h"
#include "common/vec.h"
#include "messages.h"

typedef struct describe_client_quotas_response_entry quota_entry;

struct quota_use {    /* Each is NAN if it is not known. */
    double total;     /* In the quota's unit. */
    double busiest;   /* The most on one broker, which is what the quota limits. */
    double throttled; /* How many connections are paused, on average. */
};

struct quota_uses {      /* All zero at first. */
    struct map sums;     /* By entity and key. */
    VEC(int32_t) silent; /* The brokers that have not reported. */
};

extern const struct describe_client_quotas_request quota_use_request; /* For version 1. */

/* `response` is NULL if the broker has not answered. */
void quota_uses_add(struct quota_uses *uses, int32_t broker,
                    const struct describe_client_quotas_response *response);
struct quota_use quota_use_of(const struct quota_uses *uses, const quota_entry *entry, struct str key);
void quota_uses_free(struct quota_uses *uses);

#endif
