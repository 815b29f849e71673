/*
 * past.h - the cluster as it was at an earlier time, for `cairn restore --at`; see plan.h.
 *
 *   past.c          the window, and the metadata checkpoints around the time
 *   past_image.c    the metadata: what is taken from then, and what from the newest checkpoint
 *   past_access.c   users, ACLs and delegation tokens
 *   past_records.c  each partition's segments, by the rule of `cairn backup read` (topic_backup.h)
 *   past_schemas.c  the schema registry
 *
 * THE METADATA is that of the last checkpoint before the time, so it never has a later mistake. A topic or
 * partition that was created between the two could hold a part of a transaction. It is added from the next
 * checkpoints if it has records from before the time.
 *
 * The result replaces the newest metadata in the source's set, and the other steps of a restore go by it.
 *
 * A function that returns false has added a refusal to the restore's findings.
 * THREAD: it blocks on the store, so it runs in a command.
 */
#ifndef BROKER_RESTORE_PAST_H
#define BROKER_RESTORE_PAST_H

#include "broker/services/restore/topic_backup.h"

struct registry_state;

struct restore_past {
    struct restore *restore;
    int64_t at_ms;
    struct findings *notes;
    struct restore_source loaded; /* The source with its newest metadata. It owns nothing. */

    /*
     * One for each metadata checkpoint that is used, newest first: the newest of all, those up to the first
     * after the time, and the last before it. Their name and topic are set for each partition in turn.
     */
    VEC(struct topic_backup) backups;
    struct tier_checkpoint metadata; /* The result, with the stamp of the last before the time. */

    struct loaded_checkpoint schemas;       /* The last before the time; all zero: there is none. */
    struct loaded_checkpoint later_schemas; /* The next, unless the first was still current at the time. */
    const struct tier_checkpoint *final_schemas; /* Of a shutdown, if those two may lack ids; or NULL. */
};

static inline const struct image *past_image_of(const struct topic_backup *backup)
{
    return backup->cut.settings.image;
}

/* ---- past.c ---- */
/* Sets source->past, and replaces source->set.metadata. The source must not move afterwards. */
bool past_find(struct restore *restore, struct restore_source *source);
void past_free(struct restore_past *past); /* It may be NULL. */

/* ---- past_image.c ---- */
void past_image_make(struct restore_past *past); /* Sets past->metadata. */

/* ---- past_access.c ---- */
bool past_access_choose(struct restore_past *past); /* Changes past->metadata. */

/* ---- past_records.c ---- */
enum past_records { PAST_NO_RECORDS, PAST_RECORDS, PAST_UNKNOWN };

/* Did the partitions from `first` on have records at the time? It adds no refusal. */
enum past_records past_find_records(struct restore_past *past, const struct topic_backup *backup,
                                    const struct topic *topic, int32_t first);
/* Do the uploads of all its partitions reach the time? The topic is one of past->metadata. */
bool past_is_covered(struct restore_past *past, const struct topic *topic);
/* In place of cut_plan(), for a cut of past->metadata. */
bool past_plan_cut(struct restore_past *past, struct cut *cut);

/* ---- past_schemas.c ---- */
bool past_schemas_find(struct restore_past *past); /* After past_image_make(). */
/* Fills the empty state. Its contexts get the highest ids that any checkpoint has. */
void past_schemas_load(const struct restore_past *past, struct registry_state *state,
                       struct findings *findings);

#endif
