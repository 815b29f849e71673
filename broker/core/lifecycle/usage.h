/*
 * usage.h - a broker reports its disks and the sizes of its replicas to the balancer.
 *
 * WHY HEARTBEATS. A controller that is not a broker may have no login for DescribeLogDirs. A heartbeat's
 * response asks for the report, so a cluster without the balancer sends none, and neither an older broker
 * nor an older controller meets anything new.
 *
 * A report is taken at one moment and sent in pages, so that no heartbeat is late on a slow link.
 *
 * OWNER: struct registration. THREAD: the control loop.
 */
#ifndef BROKER_LIFECYCLE_USAGE_H
#define BROKER_LIFECYCLE_USAGE_H

#include "common/vec.h"
#include "messages.h"

struct replicas;

struct usage_pages {
    bool is_wanted;
    int32_t first;  /* The replica that the next page begins with. */
    int64_t serial; /* Of the report, so that the pages of two are not mixed. */
    VEC(struct broker_heartbeat_request_usage_disk) disks;
    VEC(struct broker_heartbeat_request_usage_replica) replicas;
};

/* Takes the `usage_wanted` of a response, or -1 after an error. */
void usage_on_response(struct usage_pages *usage, int32_t wanted);
/* Adds the page that is wanted, if any. The request borrows it. */
void usage_put_page(struct usage_pages *usage, struct replicas *replicas,
                    struct broker_heartbeat_request *request);
void usage_free(struct usage_pages *usage);

#endif
