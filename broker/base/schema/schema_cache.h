/*
 * schema_cache.h - decodes and encodes records by the registry's schemas, for the commands and the HTTP API.
 *
 * When it lacks a schema, a function returns SCHEMA_WANTED. The front end then sends the SchemaRegistry
 * request "GET schema_cache_wanted()", passes the response to schema_cache_put(), and calls the function
 * again. A refusal is remembered like a schema, so each one is asked for once.
 *
 * PURE. Decoding and encoding parse schemas, so a node calls them in a job. One thread uses a cache at a
 * time.
 */
#ifndef BROKER_OPERATIONS_SCHEMA_CACHE_H
#define BROKER_OPERATIONS_SCHEMA_CACHE_H

#include "broker/base/schema/schema.h"
#include "broker/base/schema/schema_id.h"

/* A cache that holds more than this forgets everything when a record names a schema that it lacks. */
enum { SCHEMA_CACHE_ENTRIES_MAX = 4096, SCHEMA_CACHE_BYTES_MAX = 16 * 1024 * 1024 };

struct schema_cache;

struct schema_cache *schema_cache_new(void);
void schema_cache_free(struct schema_cache *cache); /* It may be NULL. */

enum schema_outcome {
    SCHEMA_DONE,
    SCHEMA_WANTED,
    SCHEMA_ABSENT, /* The key or value is null, or names no schema. */
    SCHEMA_FAILED, /* `why` has the reason. */
};

struct str schema_cache_wanted(const struct schema_cache *cache); /* A path with its query. */

/* `status` is that of HTTP. If there was no response it is 0, and `body` says why. */
void schema_cache_put(struct schema_cache *cache, int status, struct str body);

struct schema_field {
    struct str topic;
    bool is_key;
    struct str data;   /* The key or the value. */
    struct str header; /* The value of the last SCHEMA_KEY_HEADER or SCHEMA_VALUE_HEADER, or null. */
};

bool schema_field_id(const struct schema_field *field, struct schema_id *id); /* false: SCHEMA_ABSENT. */

struct schema_found {
    const struct schema *schema; /* It lives until the cache is asked for another. NULL: there is none. */
    int32_t id;                  /* Also of one that a GUID names. -1: the registry has not said. */
};

/* For schema_visit(). `why` has to be empty. */
enum schema_outcome schema_cache_find(struct schema_cache *cache, const struct schema_field *field,
                                      struct schema_found *found, struct buf *why);
/* What follows the field's id. It lives until the next call. */
struct str schema_cache_payload(struct schema_cache *cache, const struct schema_field *field,
                                const struct schema_id *id);

/* Each call empties it first. The caller frees it by schema_result_free(). */
struct schema_result {
    struct buf data; /* JSON after decoding; the key or value, with its schema id, after encoding. */
    struct buf why;
    struct buf message;         /* After decoding Protobuf: the full name of the record's message. */
    struct buf context_subject; /* After decoding by an id of another context than the default one. */
    enum schema_type type;
    int32_t id; /* -1 if it is unknown, as when the record has a GUID. */
};

void schema_result_free(struct schema_result *result);

enum schema_outcome schema_cache_decode(struct schema_cache *cache, const struct schema_field *field,
                                        struct schema_result *result);

struct schema_choice {
    struct str subject;
    int32_t version; /* -1: the latest when it was first asked for. */
};

enum schema_outcome schema_cache_choose(struct schema_cache *cache, const struct schema_choice *choice,
                                        struct schema_found *found, struct buf *why);
enum schema_outcome schema_cache_encode(struct schema_cache *cache, const struct schema_choice *choice,
                                        const struct schema_input *input, struct schema_result *result);

/* Appends one segment of a path, such as a subject, percent-encoded. */
void schema_put_segment(struct buf *target, struct str segment);

#endif
