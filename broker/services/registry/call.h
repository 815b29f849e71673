/*
 * call.h - one call of Confluent's REST API: its route, its authorization, its rules and its response.
 *
 * The HTTP listener and the SchemaRegistry request both end here. A call does no I/O. Each step tells its
 * owner what it needs next, and the owner takes another step once that is done. The state may have changed
 * or been replaced between two steps, so a call keeps no pointer into it and checks again what it has seen.
 *
 * A long list is written in several steps, with REGISTRY_WORK between them. A step with `may_decide` may
 * return REGISTRY_WORK, and needs `may_decide` again afterwards.
 *
 * PURE. THREAD: the control loop, except for registry_call_work().
 */
#ifndef BROKER_REGISTRY_CALL_H
#define BROKER_REGISTRY_CALL_H

#include "broker/base/acl/acl.h"
#include "broker/services/registry/id_gaps.h"
#include "broker/services/registry/state.h"
#include "common/arena.h"

#define REGISTRY_CONTENT_TYPE "application/vnd.schemaregistry.v1+json"

/* A call with this method and no path only writes the repairs that precede every change. */
#define REGISTRY_REPAIR "REPAIR"

enum {
    REGISTRY_BODY_MAX = 4 * 1024 * 1024,      /* Bytes of a request's body. */
    REGISTRY_RESPONSE_MAX = 32 * 1024 * 1024, /* Bytes of a response's body. */
    REGISTRY_BATCH_RECORDS_MAX = 1000,
    REGISTRY_BATCH_SIZE_MAX = 1000000, /* Of keys and values, so that the default max.message.bytes fits. */
};

struct registry_right {
    enum acl_operation operation;
    enum acl_resource resource; /* ACL_TOPIC or ACL_CLUSTER. */
    struct str name;
    bool is_filter; /* A denial only hides an entry of a list, so it is not audited. */
};

/* Whoever asks. `allows` is called only during a step, and is never NULL. */
struct registry_caller {
    bool (*allows)(void *context, const struct registry_right *right);
    void *context;
};

struct registry_request {
    struct str method, path, query, body; /* The path and the query are still percent-encoded. */
    struct registry_caller caller;
};

struct registry_response {
    int status;      /* Of HTTP. */
    struct buf body; /* JSON. That of an error has error_code and message. */
};

void registry_response_fail(struct registry_response *response, int error_code, const char *format, ...)
    PRINTF(3, 4);

/* What the owner knows at one step. */
struct registry_moment {
    const struct registry_state *state;
    bool is_current; /* The state has all that was acknowledged before the call began. */
    bool may_decide; /* This node leads _schemas, the state has all of the log, and no other call decides. */
    struct id_gap gap;
    struct str default_level;  /* schema.compatibility.level. Empty: BACKWARD. */
    const char *why_read_only; /* Not NULL: changes are refused with this reason. */
    int64_t wall_ms;
};

enum registry_step {
    REGISTRY_RESPOND,  /* The response is ready. */
    REGISTRY_CATCH_UP, /* Step again with `is_current`. */
    REGISTRY_WORK,     /* Run registry_call_work() in a job, and step again. */
    REGISTRY_DECIDE,   /* It is an authorized change: step again with `may_decide`, or forward it. */
    REGISTRY_APPEND,   /* Append its records as one batch. The response is valid once they are committed. */

    /* The same for one part of a large change. Step again with `may_decide` once it is in the state. */
    REGISTRY_APPEND_PART,
};

/* Returns the memory of the state beyond which calls may add nothing. */
int64_t registry_bytes_max(void);

struct registry_call;

struct registry_call *registry_call_new(const struct registry_request *request); /* It copies the texts. */
void registry_call_free(struct registry_call *call);

enum registry_step registry_call_step(struct registry_call *call, const struct registry_moment *moment);
void registry_call_work(struct registry_call *call); /* On any thread. It reads only what the call owns. */

const struct registry_request *registry_call_request(const struct registry_call *call);
struct registry_response *registry_call_response(struct registry_call *call);
const struct registry_record *registry_call_records(const struct registry_call *call, size_t *count);

/* For the audit log: the name of the change, such as "RegisterSchema", or NULL for a read; and its subject.
 */
const char *registry_call_change(const struct registry_call *call, struct str *subject);

/* ---- references.c ---- */

/*
 * Points the schema at a list in the arena that is sorted by subject and version, and has no repeats. Two
 * names for one version keep their order, as on Confluent, because the GUID covers the list.
 */
void references_normalize(struct registry_schema *schema, struct arena *arena);

/* Whether both have the same references, in whatever order and however often. */
bool references_are_same_set(const struct registry_schema *a, const struct registry_schema *b);

#endif
