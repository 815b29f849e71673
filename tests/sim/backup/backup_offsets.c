/*
 * backup_offsets.c - V5: the restored group offsets against all that were committed; see backup.h.
 *
 *   V5  a group gets its last offsets from before the cut, and those of a transaction exactly if that stays
 *       committed; the new __consumer_offsets has them, up to each partition's restored end
 */
#include "broker/coordinators/coordinator/coordinator.h"
#include "messages.h"
#include "protocol/record_iter.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/excuses.h"
#include "tests/sim/tier/store.h"

#include <stdio.h>

struct str backup_commits_name(struct arena *arena, struct str group, struct uuid topic_id, int32_t index)
{
    char id[UUID_TEXT];
    return arena_printf(arena, "%.*s %s %d", STR_ARG(group), uuid_print(topic_id, id), index);
}

/* A record replaces the one under the same name, unless that offset has moved to its topic's new name. */
static void note_commit(struct noted_log *noted, const struct record *record, struct arena *arena)
{
    if (get_be16(record->key.data) > offset_commit_key_message.max_version)
        return;

    const struct offset_commit_key *key = coordinator_decode(&offset_commit_key_message, record->key, arena);
    const struct offset_commit_value *value =
        record->value.size > 0 ? coordinator_decode(&offset_commit_value_message, record->value, arena)
                               : NULL;
    struct str name =
        arena_printf(arena, "%.*s %.*s %d", STR_ARG(key->group), STR_ARG(key->topic), key->partition);
    struct noted_commits *former = map_remove_str(&noted->named_commits, name);
    if (former && str_is(key->topic, former->topic) && !(value && uuid_eq(value->topic_id, former->topic_id)))
        vec_push(&former->all,
                 ((struct noted_commit){noted->batches.count, -1, UUID_ZERO, record->timestamp}));
    if (!value)
        return;

    struct str id = backup_commits_name(arena, key->group, value->topic_id, key->partition);
    struct noted_commits *commits = map_get_str(&noted->commits, id);
    if (!commits) {
        commits = mem_zalloc(sizeof *commits);
        commits->topic_id = value->topic_id;
        commits->index = key->partition;
        map_put_str(&noted->commits, id, commits);
    }

    snprintf(commits->topic, sizeof commits->topic, "%.*s", STR_ARG(key->topic));
    map_put_str(&noted->named_commits, name, commits);
    vec_push(&commits->all, ((struct noted_commit){noted->batches.count, value->offset, value->topic_id,
                                                   record->timestamp}));
}

void backup_note_commits(struct noted_log *noted, const struct record_batch *batch)
{
    struct arena arena = {0};
    struct record_iter iter;
    struct record record;

    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record))
        note_commit(noted, &record, &arena);
    record_iter_free(&iter);
    arena_free(&arena);
}

/* -1 also if it is of a partition that is not restored. */
static int64_t offset_in_restore(const struct restored_log *log, const struct noted_commits *commits,
                                 size_t i)
{
    const struct noted_commit *commit = &commits->all.items[i];
    const struct topic *topic = image_topic_by_id(log->restoring->cut->settings.image, commits->topic_id);
    return topic_partition(topic, commits->index) ? commit->offset : -1;
}

/* A commit outside transactions that was under way at the cut may be restored or not. */
static void check_offset(const struct restored_log *log, struct str name, const struct noted_commits *commits,
                         int64_t restored)
{
    const struct world *world = log->restoring->world;
    int64_t cut_ms = log->restoring->cut->cut_ms;
    int64_t expected = -1;

    for (size_t i = commits->all.count; i-- > 0;) {
        size_t index = commits->all.items[i].batch;
        const struct noted_batch *batch = &log->noted->batches.items[index];
        bool is_transactional = batch->producer_id >= 0;
        bool is_late = !is_transactional && commits->all.items[i].timestamp >= cut_ms;
        bool is_due = batch->at_ms + world->plan.skew_ms < log->restoring->due_ms;
        if ((is_late && !is_due) || !backup_batch_counts(log, index))
            continue;

        if (offset_in_restore(log, commits, i) == restored)
            return;
        if (is_transactional || is_due) {
            expected = offset_in_restore(log, commits, i);
            break;
        }
    }

    if (restored != expected)
        world_fail(world, "V5", "the offset of \"%.*s\" is restored as %lld, and was %lld at the cut",
                   STR_ARG(name), (long long)restored, (long long)expected);
}

struct written_offsets {
    struct restoring *restoring;
    const struct map *at_cut; /* "GROUP TOPIC PARTITION" -> struct checkpoint_offset */
    size_t count;
};

/* The new log has each offset of the cut, or the end of the restored partition if that is lower. */
static void check_written(void *context, const struct record *record)
{
    struct written_offsets *self = context;
    struct arena *arena = &self->restoring->arena;
    if (get_be16(record->key.data) > offset_commit_key_message.max_version)
        return;

    const struct offset_commit_key *key = coordinator_decode(&offset_commit_key_message, record->key, arena);
    const struct offset_commit_value *value =
        coordinator_decode(&offset_commit_value_message, record->value, arena);
    struct str name = backup_commits_name(arena, key->group, value->topic_id, key->partition);
    const struct checkpoint_offset *at_cut = map_get_str(self->at_cut, name);
    const struct cut_partition *known =
        cut_partition_of(self->restoring->cut, value->topic_id, key->partition);
    int64_t end = known ? known->end : 0;

    if (!at_cut || value->offset != (at_cut->offset < end ? at_cut->offset : end))
        world_fail(self->restoring->world, "V5", "\"%.*s\" is written as %lld, which is not the cut's offset",
                   STR_ARG(name), (long long)value->offset);
    self->count++;
}

void backup_check_offsets(const struct restored_log *log)
{
    struct restoring *self = log->restoring;
    struct checkpoint_groups groups = {0};
    struct map restored = {0};
    struct buf why = {0};
    if (excused(log->end < log->known->end, "V5: the backup has offsets that are not known to be committed"))
        return; /* It has records that are not known to be committed. */

    if (cut_group_offsets(self->cut, store_direct(self->world), log->place.index, &groups, &why))
        world_fail(self->world, "V5", "%s cannot be replayed: %.*s", log->history->name, WHY_ARG(why));
    for (size_t i = 0; i < groups.offsets.count; i++) {
        struct checkpoint_offset *offset = &groups.offsets.items[i];
        struct str name = backup_commits_name(&self->arena, offset->group, offset->topic_id, offset->index);
        if (!map_get_str(&log->noted->commits, name))
            world_fail(self->world, "V5", "\"%.*s\" gets an offset, and never committed one", STR_ARG(name));
        map_put_str(&restored, name, offset);
    }

    const struct noted_commits *commits;
    struct str name;
    for (size_t at = 0; map_next_key(&log->noted->commits, &at, &name, &commits);) {
        const struct checkpoint_offset *offset = map_get_str(&restored, name);
        check_offset(log, name, commits, offset ? offset->offset : -1);
    }

    struct written_offsets written = {.restoring = self, .at_cut = &restored};
    backup_disk_each_record(self, log->place, check_written, &written);
    if (written.count != restored.count)
        world_fail(self->world, "V5", "%s gets %zu of the cut's %zu offsets", log->history->name,
                   written.count, restored.count);

    map_free(&restored);
    vec_free(&groups.offsets);
    buf_free(&why);
}
