/*
 * checkpoint_writer.h - one broker's checkpoints in the store: which it has written, and which it deletes.
 *
 * THREAD: the functions block on the store, so they run in a job, which has the writer to itself.
 */
#ifndef BROKER_CHECKPOINT_CHECKPOINT_WRITER_H
#define BROKER_CHECKPOINT_CHECKPOINT_WRITER_H

#include "broker/services/checkpoint/changes.h"

struct registry_snapshot;

struct schemas_revision { /* The registry is unchanged while both are. */
    uint64_t generation;
    int64_t next_offset;
};

struct round_mark { /* All rounds up to this sequence had ended by this time. */
    int64_t sequence, ms;
};

struct round_history {
    VEC(struct round_mark) marks; /* Oldest first. */
    int64_t passed_sequence;      /* That of the last mark that was dropped. */
};

struct point_proof { /* The rounds between the last restore point and this one. */
    int64_t cut_ms;
    int64_t first_sequence, last_sequence;
};

struct checkpoint_writer {
    struct store *store;
    char prefix[STORE_KEY_MAX];
    int32_t broker_id;

    bool listed;                       /* `names` has all that are in the store. */
    VEC(struct checkpoint_name) names; /* Oldest first. */
    int64_t sequence;                  /* The highest so far. */
    struct buf last_state;             /* The newest state object that was written or found. */
    int32_t last_fresh_epoch;          /* Of the last round that wrote a state. */
    int64_t last_metadata_offset;
    struct schemas_revision last_schemas_revision;
    struct checkpoint_name last[CHECKPOINT_KINDS]; /* That this process has written; id 0: none. */
    struct buf why;                                /* Of the last error. */

    struct round_history delayed;    /* The rounds within the delay, by the monotonic clock. */
    struct round_history unexamined; /* Those since the restore point was found, by the wall clock. */
    struct point_proof proof;
    VEC(int64_t) deletions; /* The sequences of the latest rounds that followed the deletion of a topic. */
    struct checkpoint_changes changes;
    int64_t held_sequence; /* The objects before it stay while the metadata has holds; 0: it has none. */
    int encrypted_count;   /* Metadata objects that this process has written with its key. */
};

struct checkpoint_round {
    struct checkpoint_stamp stamp;
    uint64_t id;         /* For the names; not 0. */
    struct buf state;    /* Encoded. */
    bool prunes;         /* Old objects may be deleted. */
    bool has_holds;      /* See metadata/store_holds.h. */
    bool is_written;     /* The result: its objects are in the store, even if the deletion has failed. */
    bool has_metadata;   /* This broker is the one to write it... */
    struct image *image; /* ...and this is it; NULL: the last one is still current. */

    int64_t now_ms;             /* Monotonic. */
    int64_t delay_ms;           /* For how long a replaced object stays. */
    int64_t moved_ms;           /* The oldest move that still has a hold; 0: it is not known. */
    int64_t hold_ms;            /* For how long a hold lasts. */
    int64_t point_ms;           /* The cut of the restore point... */
    int64_t examined_ms;        /* ...which was last examined at this time or later. */
    int32_t fresh_epoch;        /* Of the metadata. It rises when a topic is deleted. */
    const char *encryption_key; /* For the metadata; NULL: it is written in clear text. */

    uint64_t schemas_id;               /* The object that has the registry as of the stamp; 0: none has. */
    struct registry_snapshot *schemas; /* Its content, if this round is to write it. */
    struct schemas_revision schemas_revision;
    struct uuid schemas_topic;
};

/* Lists the broker's objects, and loads its newest state object, if one is intact, into `last_state`. */
NODISCARD enum err checkpoint_writer_open(struct checkpoint_writer *writer);
/* Does the next round need an image with this end offset? Does not block. */
bool checkpoint_writer_wants_image(const struct checkpoint_writer *writer, int64_t metadata_offset);
/* May one of the broker's newest metadata objects be in clear text, or have a former key? */
bool checkpoint_writer_keeps_former_key(const struct checkpoint_writer *writer);
bool checkpoint_writer_wants_schemas(const struct checkpoint_writer *writer,
                                     struct schemas_revision revision);
/* Writes what has changed, renews the rest, and then deletes old objects. */
NODISCARD enum err checkpoint_writer_write(struct checkpoint_writer *writer, struct checkpoint_round *round);
void checkpoint_writer_free(struct checkpoint_writer *writer);

#endif
