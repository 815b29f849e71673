/*
 * checkpoint.h - the objects from which `cairn restore` rebuilds a cluster. docs/reference/formats.md has the
 * format.
 *
 *     CLUSTER/GENERATION/checkpoints/BROKER/SEQUENCE-ID.metadata   the image, by one broker
 *     CLUSTER/GENERATION/checkpoints/BROKER/SEQUENCE-ID.state      the broker's partitions and group offsets
 *     CLUSTER/GENERATION/checkpoints/BROKER/SEQUENCE-ID.schemas    the schema registry
 *     CLUSTER/GENERATION/checkpoints/BROKER/SEQUENCE-ID.renewal    those are still current
 *
 * None is ever overwritten. PURE.
 */
#ifndef BROKER_CHECKPOINT_CHECKPOINT_H
#define BROKER_CHECKPOINT_CHECKPOINT_H

#include "broker/base/metadata/image.h"
#include "common/backup_state.h"
#include "common/cursor.h"
#include "common/store.h"
#include "common/tier_state.h"
#include "common/vec.h"

enum checkpoint_kind {
    CHECKPOINT_METADATA,
    CHECKPOINT_STATE,
    CHECKPOINT_RENEWAL,
    CHECKPOINT_SCHEMAS,
    CHECKPOINT_KINDS
};
enum { CHECKPOINT_BYTES_MAX = 1 << 30, CHECKPOINT_HEADER_BYTES = 39 };
enum { CHECKPOINT_ENCRYPTED_VERSION = 4 }; /* Of metadata; see encryption.h. */
#define COVERED_UNTIL_STAMP INT64_C(-1)

struct checkpoint_name {
    enum checkpoint_kind kind;
    int32_t broker_id;
    int64_t sequence;
    uint64_t id;
};

struct checkpoint_stamp {    /* Times are since 1970. */
    int64_t confirmed_ms;    /* The broker had all metadata that was committed before this time... */
    int64_t metadata_offset; /* ...and it ends here. */
    int64_t written_ms;      /* When the content was collected. */
    int64_t interval_ms;     /* remote.log.upload.interval.ms */
};

struct checkpoint_topic { /* One that is tiered or backed up. */
    struct uuid id;
    int32_t partition_count;
};

struct checkpoint_partition {
    struct uuid topic_id;
    int32_t index;
    /*
     * All records that were committed before this time are in `state`, and so is the end marker of each
     * transaction among them. 0: no such time is known. COVERED_UNTIL_STAMP: the stamp's confirmed_ms.
     */
    int64_t covered_ms;
    struct tier_state state;
};

struct checkpoint_backup { /* A partition that is backed up. */
    struct uuid topic_id;
    int32_t index;
    int64_t covered_ms; /* As in struct checkpoint_partition. */
    struct backup_state state;
};

#define CLOSING_TXN_TOPIC "__transaction_state"

struct checkpoint_tail { /* What a broker had of a partition when it stopped: see closing.h. */
    struct uuid topic_id;
    int32_t index;
    int32_t last_epoch; /* Of its last batch; -1: none. */
    int64_t start, end;
    bool is_whole_log;          /* The segments replace the backup, which the log did not continue. */
    struct tier_state segments; /* From the end of the backup or the remote segments on. */
    struct cursor committing;   /* Of CLOSING_TXN_TOPIC: int64 producer ids whose commit is decided. */
};

struct checkpoint_offset {
    struct str group, metadata;
    struct uuid topic_id;
    int32_t index;
    int64_t offset;
    bool transactional;
};

struct checkpoint_groups { /* All offsets in one partition of __consumer_offsets. */
    int32_t index, leader_epoch;
    VEC(struct checkpoint_offset) offsets;
};

struct tier_checkpoint { /* All zero: an empty one. Texts are borrowed. */
    enum checkpoint_kind kind;
    struct checkpoint_stamp stamp;
    struct image *image;                 /* Of CHECKPOINT_METADATA. */
    bool omits_secrets, is_encrypted;    /* How the image is encoded: see secrets.h. */
    VEC(struct checkpoint_topic) topics; /* These lists are of CHECKPOINT_STATE. */
    VEC(struct checkpoint_partition) partitions;
    VEC(struct checkpoint_groups) groups;
    VEC(struct checkpoint_backup) backups;
    bool is_closing; /* The last state of the process with this broker epoch. Only it has tails. */
    int64_t broker_epoch;
    VEC(struct checkpoint_tail) tails;
    VEC(struct checkpoint_groups)
    shares; /* Share groups' start offsets, by partition of their state topic. */
    /*
     * The ids of the objects that are current as of the stamp; 0: none. A renewal names any kind. Metadata
     * and state name the schemas, since they advance the cut even if their round ends before its renewal.
     */
    uint64_t renews[CHECKPOINT_KINDS];
    struct uuid schemas_topic; /* These two are of CHECKPOINT_SCHEMAS: the id of _schemas, */
    struct cursor schemas;     /* and its records. */
    struct image *leaders;     /* Of a closing that goes without metadata: see leaders.c. NULL: none. */
};

/* The time for which an entry's covered_ms stands. */
static inline int64_t checkpoint_covered_ms(const struct tier_checkpoint *checkpoint, int64_t covered_ms)
{
    return covered_ms == COVERED_UNTIL_STAMP ? checkpoint->stamp.confirmed_ms : covered_ms;
}

/* "CLUSTER/GENERATION/checkpoints/" */
void checkpoint_prefix(const char *cluster_id, uint64_t generation, char prefix[STORE_KEY_MAX]);
void checkpoint_key(const char *prefix, const struct checkpoint_name *name, char key[STORE_KEY_MAX]);
bool checkpoint_key_parse(const char *prefix, const char *key, struct checkpoint_name *name);

/*
 * An even id names the stamp of its round, so that the bytes of another checkpoint do not pass for this one.
 * Earlier releases wrote odd ones, which fit any stamp.
 */
uint64_t checkpoint_make_id(const struct checkpoint_stamp *stamp, uint32_t random);
bool checkpoint_id_fits(uint64_t id, const struct checkpoint_stamp *stamp);

void checkpoint_encode(const struct tier_checkpoint *checkpoint, struct buf *out); /* Appends. */
/* ERR_CORRUPT. ERR_UNSUPPORTED: a later format. Texts point into `data`. Free the checkpoint in any case. */
NODISCARD enum err checkpoint_decode(const uint8_t *data, size_t size, struct tier_checkpoint *checkpoint);
/* Of a header alone, whatever its version. false: it is none. */
bool checkpoint_read_stamp(const struct buf *bytes, struct checkpoint_stamp *stamp);
/* Do two encoded ones differ in their stamps alone? */
bool checkpoint_same_content(const struct buf *a, const struct buf *b);
void checkpoint_free(struct tier_checkpoint *checkpoint);

/* The records in `schemas`. None is a tombstone. */
void checkpoint_put_schema_record(struct buf *out, struct str key, struct str value);
bool checkpoint_next_schema_record(struct cursor *in, struct str *key, struct str *value);

/* ---- whole objects; these block ---- */

NODISCARD enum err checkpoint_put(struct store *store, const char *key, const struct buf *bytes,
                                  struct buf *why);
/* Replaces `bytes`. ERR_CORRUPT: it is larger than CHECKPOINT_BYTES_MAX, or empty. */
NODISCARD enum err checkpoint_get(struct store *store, const struct store_object *object, struct buf *bytes,
                                  struct buf *why);

/* ---- leaders.c ---- */

/* The caller frees the result. Its topics are named by their ids. */
struct image *leaders_extract(const struct image *image);

#endif
