/*
 * rest.h - the HTTP API under /v1/: how a route's handler reads a request, asks brokers, and responds.
 *
 * WHY. A handler turns an HTTP request into Kafka requests, and sends them as the principal that has logged
 * in (rest_links.h). So any broker answers for the whole cluster, and ACLs, quotas and the audit log are
 * those of Kafka's protocol. What a handler takes from this node's metadata instead, it checks by rest_may().
 *
 * LIFE. A handler is a chain of steps. Each ends the call with a response, or names the next step by
 * rest_then(). The first response wins: later ones, rest_ask() and rest_then() then do nothing, so a step can
 * read all of its input before it looks at `ended`. No step runs after the client has gone.
 *
 * OWNER: struct admin. THREAD: the control loop. SPEC: openapi/, docs/applications/http-api.md.
 */
#ifndef BROKER_HTTP_REST_H
#define BROKER_HTTP_REST_H

#include "broker/base/acl/acl.h"
#include "broker/front/http/json_out.h"
#include "broker/front/http/rest_links.h"
#include "protocol/kafka_error.h"

struct admin;
struct doc;
struct json_t;
struct rest_call;
struct rest_route;

enum {
    REST_ANY_BROKER = -2,
    REST_PARAMS_MAX = 2,
    REST_TIMEOUT_MS = 15000,
    REST_MEMORY_MAX = 64 * 1024 * 1024, /* Of the brokers' responses to one call. */
};

/* The only route whose response is a stream. */
#define REST_TAIL_PATH "/v1/topics/{topic}/records/tail"

/* The only route whose handler parses the body itself, by rest_read_doc(). */
#define REST_RECORDS_PATH "/v1/topics/{topic}/records"

/* ---- for the HTTP server ---- */

struct rest {
    struct admin *admin;
    struct rest_links links;
    struct list calls, ended;
    int64_t pause_end_ms; /* No large body is parsed before. */
};

struct rest_request {       /* Borrowed for rest_dispatch(). */
    struct str method;      /* "GET" also for HEAD. */
    struct str path, query; /* As they were sent; the latter without its question mark. */
    struct str body;        /* JSON, or empty. Borrowed until the call ends. */
    struct str user, host;  /* The principal's name without its type, and the client's address. */
    struct user_groups groups;
};

/* Where a response goes. After reply() or end(), the client is not used again. */
struct rest_client {
    /* Takes the body's memory. */
    void (*reply)(struct rest_client *client, int status, const char *type, struct buf *body);
    /* A part of a response with status 200 and no length. Takes its memory. */
    void (*stream)(struct rest_client *client, const char *type, struct buf *part);
    size_t (*unsent)(const struct rest_client *client); /* Bytes that the client has not taken yet. */
    void (*end)(struct rest_client *client);            /* Of a stream. */
    char allow[48];                                     /* Set for status 405: the header Allow. */
    struct rest_call *call;                             /* NULL: there is none, or it has ended. */
};

void rest_init(struct rest *rest, struct admin *admin);
void rest_free(struct rest *rest);
void rest_settle(struct rest *rest); /* At the end of each iteration. */
void rest_check(const struct rest *rest);
bool rest_is_supported_by(const struct meta_broker *broker); /* Does it know the private requests? */
bool rest_has_path(const struct rest_route *const *tables, struct str path); /* With any method. */
/* The path is one that it has. Responds before it returns, or later. */
void rest_dispatch(struct rest *rest, struct rest_client *client, const struct rest_request *request);
void rest_client_gone(struct rest_client *client); /* Cancels its call, if there is one. */
/* Appends the body of an error response. */
void rest_put_error(struct buf *out, const char *code, struct str message);

/* ---- for handlers ---- */

typedef void rest_step(struct rest_call *call);

struct rest_route {     /* A table of them ends with a NULL method; see routes/rest_routes.h. */
    const char *method; /* "GET" */
    const char *path;   /* "/v1/topics/{topic}/configs" */
    rest_step *handler;
};

struct rest_answer {
    int32_t broker;
    enum err err;   /* As of struct call. ERR_MISSING: there is no such broker, or it is fenced. */
    void *response; /* Lives in the call's arena. NULL with an error. */
};

struct rest_call {
    struct list link; /* First: in rest->calls or rest->ended. */
    struct rest *rest;
    struct admin *admin;
    struct arena arena; /* Holds all of the texts here. */
    struct str user, host, query;
    struct user_groups groups;          /* Those of `user`. */
    struct str params[REST_PARAMS_MAX]; /* Of the path, decoded; fit for a Kafka request. */
    struct json_t *body;                /* An object. NULL: the request has no body. */
    struct json_out out;                /* For rest_reply(). */
    void *state;                        /* The handler's, in the arena. */
    int64_t timeout_ms;                 /* For the next rest_ask(). */
    bool ended;
    rest_step *on_free; /* Frees what the handler holds outside the arena. May be NULL. */

    /* Private. */
    struct rest_client *client;
    struct map links; /* Broker id -> struct rest_link */
    struct arena answers;
    struct str body_text;
    rest_step *handler;
    int waiting;
    rest_step *next;
    struct timer timer;
    bool streams;
    bool reads_doc;
    bool only_reads; /* By its route. */
    bool is_for_catalog;
};

/*
 * An unfenced broker that supports this cairn.version (0: any), or -1. An older one would close the
 * connection. This node is preferred, since it is known to be there.
 */
int32_t rest_choose_broker(const struct admin *admin, int32_t level);
/* Sends a request as the call's principal. The answer is filled in before the next step. */
struct rest_answer *rest_ask(struct rest_call *call, int32_t broker, int16_t key, int16_t version,
                             const void *request);
/* Responds with 429 where rest_ask() would. A change checks all of its brokers before it asks any. */
void rest_require_quota(struct rest_call *call, int32_t broker);
void rest_then(struct rest_call *call, rest_step *next); /* When all requests have their answers. */
void rest_then_after(struct rest_call *call, int64_t ms,
                     rest_step *next);  /* And not before `ms` have passed. */
void rest_wake(struct rest_call *call); /* Ends the delay of rest_then_after(), if the call goes on. */
/* Its response. NULL: there is none, and the call has ended with 503 or 504. */
void *rest_require(struct rest_call *call, const struct rest_answer *answer);
/* Has a response as many results as the request had items? false: the call has ended with 503. */
bool rest_has_results(struct rest_call *call, int32_t count, int32_t expected);
void rest_forget_answers(struct rest_call *call); /* Frees all of them, in a call that goes on for long. */

/* May the principal do this? `quiet`: a denial is not logged, as for what a listing leaves out. */
bool rest_may(const struct rest_call *call, enum acl_operation operation, enum acl_resource resource,
              struct str name, bool quiet);
/* The same; false: the call has ended with 403. */
bool rest_authorize(struct rest_call *call, enum acl_operation operation, enum acl_resource resource,
                    struct str name);

int64_t rest_now(const struct rest_call *call);      /* As env_now(). */
void rest_reply(struct rest_call *call, int status); /* With call->out, which may be empty. */
void rest_fail(struct rest_call *call, int status, const char *code, const char *format, ...) PRINTF(4, 5);
/* With the status that fits a Kafka error code. `message` may be null. false: it is KE_NONE. */
bool rest_fails_with(struct rest_call *call, int16_t error, struct str message);
struct str rest_error_message(struct rest_call *call, int16_t error, struct str message); /* Never empty. */
/* Sends a server-sent event whose data is call->out, and empties that. rest_reply() ends the stream. */
void rest_send_event(struct rest_call *call, const char *name);
size_t rest_unsent(const struct rest_call *call);

/* ---- rest_body.c ---- */

void rest_start(struct rest_call *call);     /* The first step of every call. */
void rest_drop_body(struct rest_call *call); /* For a handler that has copied what it needs. */
/* The body as an object in `arena`. NULL: the call has ended with 400 or 413. */
const struct doc *rest_read_doc(struct rest_call *call, struct arena *arena);

/* ---- rest_input.c: on a wrong value the call ends with 400, and the fallback is returned ---- */

struct rest_range {
    int64_t min, max, fallback;
};

/* Decodes %XX, and + in a query. false: an escape is malformed. */
bool rest_decode(struct arena *arena, struct str text, bool is_query, struct str *decoded);
struct str rest_query_bytes(struct rest_call *call, const char *name); /* Null: it is not given. */
struct str rest_query(struct rest_call *call, const char *name); /* The same, fit for a Kafka request. */
int64_t rest_query_int(struct rest_call *call, const char *name, struct rest_range range);
bool rest_query_bool(struct rest_call *call, const char *name, bool fallback);
bool rest_parse_int(struct str text, int64_t *number); /* Decimal, and nothing else. */
/*
 * Rejects a parameter that is not in `names`, a list with commas. Returns how many there are. Every route
 * that changes something calls it: a `dryRun` or a filter that is ignored would change more than was meant.
 */
int rest_allow_parameters(struct rest_call *call, const char *names);

/* Members of `object`, which may be NULL. One that is null counts as not given. */
struct json_t *rest_member(struct rest_call *call, const struct json_t *object, const char *name,
                           bool required);
struct str rest_member_str(struct rest_call *call, const struct json_t *object, const char *name,
                           bool required);
int64_t rest_member_int(struct rest_call *call, const struct json_t *object, const char *name,
                        struct rest_range range);
bool rest_member_bool(struct rest_call *call, const struct json_t *object, const char *name, bool fallback);
/* With 1 to `max` items. NULL: it is not given, or wrong. */
struct json_t *rest_member_array(struct rest_call *call, const struct json_t *object, const char *name,
                                 size_t max);
struct str rest_key(struct rest_call *call, void *iterator); /* Of json_object_iter(). */
/* A string or a number by itself; `name` is for the error. Texts are fit for a Kafka request. */
struct str rest_value_str(struct rest_call *call, const struct json_t *value, const char *name);
int64_t rest_value_int(struct rest_call *call, const struct json_t *value, const char *name,
                       struct rest_range range);
/* Rejects a member that is not in `names`, a list with commas, and a value that is no object. */
void rest_allow_members(struct rest_call *call, struct json_t *object, const char *names);

/* ---- between rest.c, rest_reply.c and rest_paths.c ---- */

struct rest_client *rest_end(struct rest_call *call); /* Returns the client that it had. */
/* NULL: none has both; `allow` (may be NULL) then lists the methods of the path. */
const struct rest_route *rest_find_route(const struct rest_route *const *tables, struct str method,
                                         struct str path, struct str params[REST_PARAMS_MAX],
                                         struct buf *allow);

#endif
