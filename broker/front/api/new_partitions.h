/*
 * new_partitions.h - a client's request waits here for a partition that this broker is about to have.
 *
 * WHY. Metadata names the leader of a new partition as soon as one broker has applied its record. The leader
 * may still be creating the log (replica/backlog.h), or may get the record a moment later. An error would
 * fail a client that does not retry.
 *
 *     UNKNOWN --the record is applied--> CREATING --the log exists--> the request is dispatched
 *
 * Later requests on the connection wait too, so each wait is bounded, and is short unless the log is being
 * created and the request has no other partition to serve. After a wait in vain, as for a deleted topic,
 * requests for that topic do not wait for some seconds. Followers never wait.
 *
 * OWNER: struct apis, by value. THREAD: any loop.
 */
#ifndef BROKER_API_NEW_PARTITIONS_H
#define BROKER_API_NEW_PARTITIONS_H

#include "broker/front/api/common/api_common.h"

enum { VAIN_WAITS_MAX = 64 };

struct vain_wait {
    uint32_t hash;    /* Of the topic and of what it lacked. It chooses the entry. */
    int64_t until_ms; /* Until then no request waits for the same again. */
};

struct new_partitions {
    struct vain_wait vain_waits[VAIN_WAITS_MAX];
};

/* For a decoded request. true: it waits, and resume() gets it later. */
bool request_awaits_partitions(struct new_partitions *self, struct request *request,
                               void (*resume)(struct request *request));

#endif
