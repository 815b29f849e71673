/*
 * topic_backup.h - which objects hold one topic as it was at a time, for `cairn backup read`.
 *
 *   topic_search.c   the topic among the kept checkpoints, which also have deleted ones
 *   topic_names.c    which topic had the name at the time
 *   topic_backup.c   its window, and each partition's segments
 *
 * THE WINDOW ends where the uploads of the topic are complete. It begins remote.backup.delete.delay.ms before
 * the last checkpoint, since the objects of earlier checkpoints may be deleted at any moment.
 *
 * A function that returns false has added a refusal to the restore's findings.
 * THREAD: it blocks on the store, so it runs in a command.
 */
#ifndef BROKER_RESTORE_TOPIC_BACKUP_H
#define BROKER_RESTORE_TOPIC_BACKUP_H

#include "broker/services/restore/plan.h"
#include "storage/tier_committed.h"

struct topic_backup {
    struct restore *restore;
    const struct restore_source *source;
    const char *name;
    const struct uuid *id; /* NULL: the only topic of that name, at that time if there is one. */
    int64_t at_ms;         /* INT64_MAX: all that the store has. */
    int64_t end_offset;    /* INT64_MAX: the same. */

    /* The result of topic_backup_find(): */
    const struct topic *topic;
    struct tier_checkpoint earlier; /* The last metadata with the topic, unless the newest has it. */
    struct cut cut;                 /* By the metadata that has the topic. */
};

typedef VEC(struct uuid) topic_id_list;

/* Adds the topics that had the name at the time. There are several if the checkpoints leave that open. */
bool topic_names_find(const struct topic_backup *backup, topic_id_list *ids);

bool topic_backup_find(struct topic_backup *backup);
/* Fills `range`, whose runs the caller frees in any case. All their objects were in the store's listing. */
bool topic_backup_plan(struct topic_backup *backup, int32_t index, struct tier_range *range);
void topic_backup_free(struct topic_backup *backup);

int64_t topic_backup_window_start_ms(const struct topic_backup *backup); /* The same for all topics. */
int64_t topic_backup_window_end_ms(const struct topic_backup *backup, int32_t index);

#endif
