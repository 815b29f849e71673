/*
 * state.h - all that a commit says of a table, and the keys of its objects.
 *
 * struct table_state is in protocol/schema/tables.schema. It is stored as a version of two bytes, the
 * message, and a CRC-32C. The version is 1 unless the mode is TABLE_APPENDS, so that release 1.2.0 refuses
 * what it would misread. Iceberg's files are made from it, and are never read again.
 *
 * Each attempt at a commit has a SEQUENCE number, one above the last commit's, and a random NONCE. Both are
 * in the key of every object that it writes, so no object is ever replaced. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_STATE_H
#define BROKER_TABLE_FORMAT_STATE_H

#include "common/buf.h"
#include "common/table_mode.h"
#include "common/vec.h"
#include "messages.h"

enum { STATE_SIZE_MAX = 64 * 1024 * 1024, STATE_GAPS_MAX = 100, STATE_EPOCHS_MAX = 8 };
enum { FILE_ROWS_MAX = 1 << 20 }; /* Of an upsert table. */
enum { KEY_DEPTH_MAX = 10, KEY_PART_COUNT_MAX = 4 * FILE_ROWS_MAX };

enum object_kind {
    OBJECT_DATA,          /* data/SEQUENCE-NONCE-NUMBER.parquet */
    OBJECT_MANIFEST,      /* manifests/SEQUENCE-NONCE-NUMBER.avro */
    OBJECT_MANIFEST_LIST, /* manifests/SEQUENCE-NONCE-0.list.avro */
    OBJECT_FILE_LIST,     /* state/SEQUENCE-NONCE-NUMBER.files, the files of a full manifest */
    OBJECT_STATE,         /* state/SEQUENCE-NONCE-0.state */
    OBJECT_METADATA,      /* metadata/SEQUENCE-NONCE-0.metadata.json */
    OBJECT_DELETES,       /* data/SEQUENCE-NONCE-NUMBER.deletes.parquet */
    OBJECT_KEYS,          /* state/SEQUENCE-NONCE-NUMBER.keys, a part of the key index */
    OBJECT_KINDS,
};

struct object_name {
    enum object_kind kind;
    int64_t sequence, nonce;
    int32_t number;
};

struct object_key { /* Below the table's location. */
    char text[80];
};

struct object_key object_key_of(struct object_name name);
bool object_name_parse(const char *key, struct object_name *name); /* false: no table has such a key. */

static inline struct object_name object_of_file(const struct table_state_file *file)
{
    return (struct object_name){OBJECT_DATA, file->sequence, file->nonce, file->number};
}

static inline struct object_name object_of_manifest(const struct table_state_manifest *manifest,
                                                    enum object_kind kind)
{
    return (struct object_name){kind, manifest->sequence, manifest->nonce, manifest->number};
}

static inline struct object_name object_of_deletes(const struct table_state_delete *deletes)
{
    return (struct object_name){OBJECT_DELETES, deletes->sequence, deletes->nonce, deletes->number};
}

static inline struct object_name object_of_keys(const struct table_state_key_part *part)
{
    return (struct object_name){OBJECT_KEYS, part->sequence, part->nonce, part->number};
}

static inline bool state_has_upserts(const struct table_state *state)
{
    return state->mode >= TABLE_UPSERTS;
}

static inline bool state_is_converting(const struct table_state *state)
{
    return state->converts_since > 0;
}

int64_t file_deleted_rows(const struct table_state_file *file);

typedef VEC(struct table_state_file) file_list;

/* What a commit takes out of the table. */
struct removals {
    file_list files;
    file_list deletes; /* Data files, each with only those of its delete files that go. */
};

/* The data file goes, and its delete files with it. */
void removals_add_file(struct removals *removals, const struct table_state_file *file);

/* These numbers are stored. */
enum table_operation { TABLE_APPEND, TABLE_REPLACE, TABLE_DELETE, TABLE_OVERWRITE, TABLE_OPERATIONS };
enum gap_reason { GAP_DELETED, GAP_TRUNCATED, GAP_UNREADABLE, GAP_REASONS };

const char *gap_reason_name(int reason);

void state_encode(const struct table_state *state, struct buf *out);
/* NULL: it is damaged, or not that of `name`. The result points into `bytes`. */
struct table_state *state_decode(struct bytes bytes, struct object_name name, struct arena *arena);

/* Returns a new last item of one of the state's arrays, all zero. The array's old memory does not change. */
#define state_add(arena, array)                                                                  \
    ((array)->items = state_grow(arena, (array)->items, (array)->count, sizeof *(array)->items), \
     &(array)->items[(array)->count++])
void *state_grow(struct arena *arena, const void *items, int32_t count, size_t item_size);

void state_add_gap(struct table_state *state, struct arena *arena, const struct table_state_gap *gap);

/* Moves a position forward, past records of this leader epoch. */
void position_advance(struct table_state_position *position, struct arena *arena, int64_t offset,
                      int32_t epoch);
/* Returns where the first epoch after this one begins, or the position's offset. */
int64_t position_end_of_epoch(const struct table_state_position *position, int32_t epoch);
/* Moves it back. Its epoch becomes that of the batch before `offset`, or `epoch` if that is earlier. */
void position_rewind(struct table_state_position *position, int64_t offset, int32_t epoch);

struct table_totals {
    int64_t rows, files, bytes; /* The rows include the deleted ones, and the bytes the delete files. */
    int64_t deleted_rows, delete_files;
};

struct table_totals state_totals(const struct table_state *state);

/* Describes a manifest of the state's `files`, written by its commit, but for its number and its sizes. */
struct table_state_manifest state_describe_manifest(const struct table_state *state);

#endif
