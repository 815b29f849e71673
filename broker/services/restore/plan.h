/*
 * plan.h - from the checkpoints in a store to the plan of a restore, and from a plan to a node's logs.
 *
 *   plan.c             the order of the steps
 *   restore_source.c   the clusters in the store, and their checkpoints
 * (broker/services/checkpoint/checkpoint.h) restore_cut.c      the cut and each partition's segments
 * (broker/services/restore/cut.h) restore_groups.c   the group offsets restore_shares.c   the share groups
 *   restore_missing.c  what the store lacks, in words
 *   restore_schemas.c  the schema registry
 *   restore_tables.c   Iceberg tables
 *   restore_image.c    the new cluster's metadata
 *   restore_guards.c   the protection that listeners, users and ACLs had
 *   restore_history.c  what has happened since the last plan
 *   restore_format.c   the plan's bytes
 *   past*.c            the cluster as of --at (broker/services/restore/past.h)
 *   topic_options.c    --topic-config and --ignore-topic
 *   addresses.c        whether this node has an address of the source
 *   expiry.c           the records that retention is about to delete
 *   logs.c             a node's logs
 *   notes.c            errors of the store, and times, in words
 *
 * `cairn restore`, `cairn backup verify` and the simulator run this. It only reads the store, and prints
 * nothing. A function that returns false has added a refusal to `findings`.
 *
 * THREAD: it blocks on the store, so it runs in a command.
 */
#ifndef BROKER_RESTORE_PLAN_H
#define BROKER_RESTORE_PLAN_H

#include "broker/core/cluster/import_plan.h"
#include "broker/services/restore/cut.h"

#define RESTORE_MISSING CUT_MISSING /* Begins each difference that is about a lost object. */
#define OFFSETS_TOPIC BACKUP_OFFSETS_TOPIC

struct restore_source {             /* One generation of one cluster. */
    char cluster[TIER_CLUSTER_MAX]; /* As keys spell it. */
    uint64_t generation;
    struct checkpoint_set set;
    struct findings findings;  /* Damaged objects, as differences. */
    struct buf key_problem;    /* With set.lacks_key. */
    int32_t other_copies;      /* Of the chosen one: its cluster's generations that it does not continue. */
    struct restore_past *past; /* Of the chosen one in a restore to a time; otherwise NULL. */
};

typedef VEC(struct restore_source) source_list;

struct restore_history { /* Since the plan was made. */
    bool started;        /* Its cluster has written any object, even if only a claim. */
    bool took_part;      /* This node has used it, or was in its cluster. */
    bool awaited;        /* By a checkpoint of its cluster, this broker has not registered yet... */
    bool registered;     /* ...or it has. Generations may differ in that. */
    bool stale;          /* Its cluster or its source has gone on for long. */
    bool is_outlived;    /* Its source has gone on, and then stopped. */
    int64_t missed_ms;   /* For how long its source has gone on; 0: it has not. */
};

struct restore_time { /* --at. All zero: it is not given. */
    bool is_set;
    int64_t at_ms;
    bool is_relative;     /* It was given as a duration... */
    int64_t ago_ms;       /* ...of this length. */
    bool restores_access; /* --restore-access */
};

struct restore_plan {
    uint64_t generation, source_generation;
    int64_t made_ms, cut_ms;
    int32_t leader_epoch;          /* Of the abort markers that are appended; partitions begin above it. */
    struct import_plan metadata;   /* With what differs from the source. */
    struct tier_checkpoint locals; /* What goes into local logs: the tails, and the group offsets. */
    bool has_gaps;     /* A partition has several entries in `locals`, one after another: see tier_runs. */
    bool has_backups;  /* The same holds for those that are backed up, which are copied whole. */
    bool is_shut_down; /* These two as in struct cut, and only with backups. */
    producer_list committing;
    struct tier_checkpoint schemas; /* What goes into _schemas, if its kind is CHECKPOINT_SCHEMAS. */
    struct restore_time time;
    VEC(struct tier_end) ends; /* With a time: one for each of locals.partitions. */
    struct buf bytes;          /* All of it, encoded. */
};

struct topic_change { /* One --topic-config. */
    const char *topic, *key, *value;
};

struct restore_options { /* Each is the flag of that name. */
    const char *from;    /* NULL: it is not given. */
    bool after_gaps, latest_cut, allow_weaker_security, allow_incomplete, drill;
    struct restore_time time;
    struct map ignored_topics; /* By their names. */
    VEC(struct topic_change) topic_configs;
};

struct restore_owner { /* The node whose own backup is checked. All zero: any backup will do. */
    const char *cluster_id;
    VEC(struct uuid) directories; /* Its log directories, if it is a broker. */
};

struct restore {
    struct store *store;
    const struct config *config;
    const char *file; /* That the config is from, for messages. */
    int32_t node_id;
    struct roles roles;
    struct voters_record *voters;
    bool names_no_quorum; /* Its file does not, so this node is the only one of those voters. */
    VEC(int32_t) brokers; /* Of --brokers. */
    int64_t now_ms;
    uint64_t generation;      /* A random one, for a new plan. 0: it derives from what the plan is made of. */
    uint64_t last_generation; /* Of the last plan for these voters; 0: there is none. */
    struct restore_options options;
    bool only_verifies; /* It is part of `cairn backup verify`. */
    struct restore_owner owner;
    struct findings *findings;

    /* The result, which is all zero at first: */
    struct arena arena;
    finding_list warnings;    /* They live in the arena. */
    struct findings accepted; /* Its differences are those of restore_accept_gap(). */
    struct restore_plan plan; /* metadata.image NULL: there is none. */
    int64_t tail_count, tail_bytes, aborted;
    bool is_incomplete;      /* --allow-incomplete would lift a refusal. */
    bool has_older_access;   /* It takes --allow-weaker-security too, as the newest metadata is damaged. */
    const char *damaged_key; /* The object whose download has failed its checks; NULL: none. */
};

/* A plan in the making. */
struct restore_draft {
    const struct restore_source *source;
    struct image *image; /* Becomes the new cluster's. */
    struct findings findings;
    struct cut cut; /* Its `set` is NULL until restore_cut_make(). The plan borrows texts from it. */
    struct restore_plan plan;
    struct buf schemas; /* The records of plan.schemas. */
    bool adds_registry; /* No checkpoint has _schemas: see restore_schemas_add_topic(). */
};

/* ---- plan.c ---- */
/* Chooses the source and the cut, and only reads. Both are zero at first; free both in any case. */
bool restore_draft_make(struct restore *restore, struct restore_source *source, struct restore_draft *draft);
void restore_draft_free(struct restore_draft *draft);
/* Completes the draft, sets restore->plan, and checks its protection. */
bool restore_plan_make(struct restore *restore, struct restore_draft *draft);
void restore_free(struct restore *restore);

/* ---- topic_options.c ---- */
bool restore_topics_check(struct restore *restore, const struct image *source);
void restore_topics_change(const struct restore *restore, struct restore_draft *draft);
bool restore_topics_fit_plan(const struct restore *restore); /* Does `plan` have all that the options ask? */

/* ---- addresses.c ---- */
void restore_addresses_note(struct restore *restore, const struct image *source, struct image *image);
bool restore_addresses_check_drill(struct restore *restore); /* By those that are noted in `plan`. */
bool restore_addresses_are_shared(struct restore *restore, const struct image *source);

/* ---- expiry.c ---- */
void restore_warn_of_expiry(struct restore *restore); /* By `plan`, and this node's defaults. */

/* ---- logs.c ---- */
/*
 * Writes this broker's replicas of `plan`, as after a clean shutdown. The log directories are empty, or have
 * what an interrupted call with the same plan and directories has written.
 */
bool restore_logs_write(struct restore *restore, struct disk *disk, const char *const *dirs, size_t count);

/* ---- notes.c ---- */
/* Adds a refusal for an error of the store, and returns false. Empties `why`. */
bool restore_store_failed(struct restore *restore, enum err err, struct buf *why);
/* Adds a refusal if there is an error. */
bool restore_check_write(struct restore *restore, enum err err, const char *path);
/* The text of a note that says what a restore lacks, without its prefix; NULL: it is another note. */
const char *restore_gap_of(const char *note);
/* With --allow-incomplete it adds the text to `accepted`, and returns true. Otherwise it adds a refusal. */
bool restore_accept_gap(struct restore *restore, struct str text);
/* For an access that has failed. Sets `damaged_key` if an object's content was at fault. */
void restore_note_damage(struct restore *restore, const struct tier_access *access);
void restore_warn(struct restore *restore, struct str text);
enum { TIME_TEXT = 32 };
const char *restore_time_print(int64_t ms, char text[TIME_TEXT]);

/* ---- restore_source.c ---- */
bool restore_source_list(struct restore *restore, source_list *sources); /* It sets only their names. */
/* Its name is set. If no key opens its metadata, that is no refusal yet: see set.lacks_key. */
bool restore_source_load(struct restore *restore, struct restore_source *source);
bool restore_source_refuse_key(struct restore *restore, const struct restore_source *source); /* false. */
bool restore_source_choose(struct restore *restore, struct restore_source *source);
/* Do cluster.id and --from allow it? */
bool restore_source_is_wanted(const struct restore *restore, const char *cluster_id, uint64_t generation);
/* Is it that generation, or has it inherited that one? */
bool restore_source_continues(const struct restore_source *source, uint64_t generation);
void restore_source_free(struct restore_source *source);

/* ---- restore_history.c ---- */
bool restore_history_read(struct restore *restore, struct restore_history *history); /* It needs `plan`. */

/* ---- restore_cut.c ---- */
bool restore_cut_make(struct restore *restore, struct restore_draft *draft); /* Sets cut_ms and `locals`. */

/* ---- restore_groups.c ---- */
bool restore_groups_choose(struct restore *restore, struct restore_draft *draft); /* The cut's last step. */

/* ---- restore_missing.c ---- */
struct restored_partition {
    const char *topic;
    struct tier_place place;
    int64_t expired_ms; /* Segments from before this time are past retention.ms. */
};

void restore_missing_segments(struct findings *findings, const struct restored_partition *partition,
                              const struct tier_cut *cut);
void restore_missing_checkpoints(struct findings *findings, const struct restore_source *source);

/* ---- restore_schemas.c ---- */
/* Adds _schemas to the source's metadata if it may have been created after that, and then returns true. */
bool restore_schemas_add_topic(const struct restore *restore, struct restore_source *source);
/* The schemas that the last state of a broker in sync names, if the whole cluster was shut down; or NULL. */
const struct tier_checkpoint *restore_schemas_find_final(const struct checkpoint_set *set,
                                                         const struct cut *cut, struct uuid topic_id);
void restore_schemas_choose(struct restore_draft *draft); /* After the cut. Sets plan.schemas. */

/* ---- restore_tables.c ---- */
void restore_tables_renew(const struct restore *restore, struct restore_draft *draft);

/* ---- restore_image.c ---- */
void restore_image_set(struct image *image, int32_t type, const char *name, const char *key,
                       const char *value);
bool restore_image_make(struct restore *restore, struct restore_draft *draft); /* After the cut. */

/* ---- restore_guards.c; all need `plan` ---- */
bool restore_guards_check(struct restore *restore);
/* For the brokers that the plan leaves out, whose dynamic configs only `source` has. */
bool restore_guards_check_dropped(struct restore *restore, const struct image *source);
/* For the newest metadata checkpoints, if earlier ones are used in their place. */
bool restore_guards_check_damaged(struct restore *restore, const struct checkpoint_set *set);

/* ---- restore_format.c ---- */
void restore_plan_encode(const struct restore_plan *plan, struct buf *out); /* `out` is empty. */
/* From plan->bytes. ERR_CORRUPT. ERR_UNSUPPORTED: a later format. Free the plan in any case. */
NODISCARD enum err restore_plan_decode(struct restore_plan *plan);
/* Where the restored cluster's backup time begins. After a jump of the clock it is before `made_ms`. */
int64_t restore_plan_begin_ms(const struct restore_plan *plan);
void restore_plan_free(struct restore_plan *plan);

/* ---- restore_secrets.c ---- */

void restore_secrets_name(struct restore_draft *draft); /* With the commands that set them again. */
/* Can the nodes connect to each other without them? `dynamic` is this broker's configs in the plan. */
bool restore_secrets_check(struct restore *restore, const struct map *dynamic);

#endif
