/*
 * registry.h - a broker's part in the schema registry.
 *
 * Every broker follows the committed records of _schemas and answers reads from its own state. The leader of
 * that partition decides one change at a time, and the others forward changes to it. parts.h has the details.
 *
 * A broker answers calls if it has schema.registry.listeners, or if _schemas has schema.registry.managed. It
 * also follows the topic after a registry_catch_up(). Otherwise it opens no connection and sets no timer.
 *
 * OWNER: struct node. THREAD: the control loop.
 */
#ifndef BROKER_REGISTRY_REGISTRY_H
#define BROKER_REGISTRY_REGISTRY_H

#include "broker/services/registry/call.h"
#include "common/uuid.h"

struct mirrors;
struct registry;
struct registry_task;

enum { REGISTRY_TIMEOUT_MS = 12000 }; /* Of a call or a catch-up. Some clients give up after 15 s. */

struct registry_parts {
    struct runtime *runtime;
    struct cluster_view *view;
    struct peers *peers;
    struct replicas *replicas;
    struct quorum *quorum;
    struct mirrors *mirrors;
    const char *(*creation_refusal)(struct mirrors *mirrors, struct str topic); /* See mirror/names.h. */
};

struct registry *registry_new(const struct registry_parts *parts);
void registry_settle(struct registry *registry); /* After the quorum and the replicas, in each iteration. */
void registry_close(struct registry *registry);  /* All tasks fail, and their callbacks are called. */
void registry_free(struct registry *registry);   /* After channel_free(). */
void registry_check(const struct registry *registry); /* Its invariants; see node_check(). */

struct registry_outcome {
    struct registry_response *response; /* The callback may take its body. */
    const char *change; /* See registry_call_change(). It is NULL too if nothing can have been written. */
    struct str subject;
    int64_t offset;     /* The end of what this broker has appended for it; -1: nothing. */
    bool is_not_leader; /* A forwarded call has come to the wrong broker, and has no response. */
};

typedef void registry_done(void *context, const struct registry_outcome *outcome);

/*
 * Runs a call. done() is called once, within REGISTRY_TIMEOUT_MS. NULL: it has been called already, as for
 * each read that the state can answer at once.
 */
struct registry_task *registry_submit(struct registry *registry, const struct registry_request *request,
                                      registry_done *done, void *context);

struct registry_submission {
    const struct registry_request *request;
    int64_t timeout_ms;   /* It is capped at REGISTRY_TIMEOUT_MS. */
    bool is_forwarded;    /* Another broker has sent it, so it is not forwarded again. */
    struct uuid topic_id; /* Of _schemas, as that broker knows it. */
    registry_done *done;
    void *context;
};

struct registry_task *registry_submit_as(struct registry *registry,
                                         const struct registry_submission *submission);

/*
 * done() is called when the state has all that was acknowledged before this call, or with false when that
 * cannot be achieved in time. It is never called before this function returns.
 */
struct registry_task *registry_catch_up(struct registry *registry,
                                        void (*done)(void *context, bool is_current), void *context);

/* Neither done() nor the caller's allows() is called afterwards. A change may still take effect. */
void registry_cancel(struct registry_task *task);

/* Valid until the next event. It is empty if there is no _schemas. */
const struct registry_state *registry_state_of(const struct registry *registry);

/* It grows whenever the state is replaced by an empty one. */
uint64_t registry_generation(const struct registry *registry);

enum registry_result { REGISTRY_SUCCESS, REGISTRY_CLIENT_ERROR, REGISTRY_SERVER_ERROR, REGISTRY_RESULTS };

struct registry_status {
    bool is_following;
    bool is_loaded;          /* The state has reached the end of the topic since it was last replaced. */
    int64_t next_offset;     /* All records below it are in the state. */
    int64_t skipped_records; /* That could not be read, or gave an id a second schema. */
    int64_t waiting_calls;
    bool is_read_only;
    int64_t bytes_max;               /* The limit of the state's memory. */
    int64_t calls[REGISTRY_RESULTS]; /* The calls of clients that this broker has answered. */
};

struct registry_status registry_status_of(const struct registry *registry);

#endif
