/*
 * decoding.h - finds out how each record's value and key are decoded, and evolves the columns for them.
 *
 * A value names its schema by the wire format. Otherwise, if it is JSON, its schema is the one that Connect's
 * JsonConverter has put beside it, or else the latest JSON Schema of the subject TOPIC-value.
 *
 * Only an upsert table decodes keys. A key of any type may begin like the wire format, so that counts only if
 * the subject TOPIC-key exists. A JSON object without any schema has the types of its own members.
 *
 * PURE: a node calls it in a job.
 */
#ifndef BROKER_TABLE_DECODING_H
#define BROKER_TABLE_DECODING_H

#include "broker/base/schema/schema_cache.h"
#include "broker/services/table/format/rows.h"
#include "broker/services/table/format/state.h"
#include "common/map.h"

struct part_decoder { /* For keys, or for values. */
    bool is_key;
    struct schema_cache *cache;
    struct arena json_arena; /* Of the present record. */

    /* What the last record has used. `last_bound` is NULL once the columns have changed. */
    struct buf last_name; /* It tells that schema from all others. */
    const struct bound_schema *last_bound;
    struct schema_id last_id;
    struct schema_found last_found; /* Of that id. Without a schema, it has to be looked up. */
    struct buf connect_head; /* JsonConverter's text up to the payload, if `last_name` is its schema's. */

    bool knows_subject, has_subject;
    struct schema_found latest; /* Of the subject, if that is a JSON Schema. */
};

struct decoding {
    /* The owner sets these. */
    struct columns *columns; /* The owner replaces and frees them. */
    struct str topic;
    enum table_mode mode;
    bool is_typed; /* The cluster has CAIRN_JOURNAL. Below that, JSON without the wire format is text. */
    bool lacks_registry; /* No schema is asked for. */

    struct schema_cache *wanting; /* After DECODING_WANTS_SCHEMA. */
    struct columns *next_columns; /* After DECODING_EVOLVES or DECODING_CONVERTS. The owner takes them. */

    /* Private. */
    struct part_decoder value, key;
    struct arena binding_arena;
    struct map bindings; /* A schema's name -> struct bound_schema. */
    struct buf name, why, key_why, text;
};

enum decoding_result {
    DECODING_READY,
    DECODING_WANTS_SCHEMA, /* Give the cache what it wants, and call again. */
    DECODING_EVOLVES,      /* Call decoding_take_columns(), and call again. */
    DECODING_CONVERTS,     /* The table's files have to be converted first. */
};

/* Fills in the row, whose record is set. What it points to lives until the next call. */
enum decoding_result decoding_prepare(struct decoding *decoding, struct row *row);

/* Frees the columns, and puts the next ones in their place. */
void decoding_take_columns(struct decoding *decoding);
void decoding_free(struct decoding *decoding);

#endif
