/*
 * export_shares.c - finds share group records that still wait for their dead-letter topic.
 *
 * WHY. Kafka 4.3 loads the state ARCHIVING but never ends it, so such a share partition would stop once its
 * limit of in-flight records is reached. Kafka 4.4 with share.version 2 continues it.
 */
#include "broker/tools/cli/migrate/export_log.h"

#include "broker/coordinators/share/ledger.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/migrate/export_configs.h"
#include "common/sort.h"
#include "messages.h"
#include "storage/plog.h"

#include <stdio.h>
#include <stdlib.h>

typedef VEC(int64_t) segment_bases;

static void add_segment(void *context, const char *name)
{
    segment_bases *bases = context;
    if (segment_name_offset(name) >= 0 && text_ends_with(name, ".log"))
        vec_push(bases, segment_name_offset(name));
}

static struct ledger *state_of(struct map *states, struct share_id id)
{
    uint8_t key[SHARE_KEY_MAX];
    size_t size = share_map_key(id, key);
    struct ledger *state = map_get(states, key, size);
    if (state)
        return state;
    state = mem_zalloc(sizeof *state);
    *state =
        (struct ledger){.group = mem_copy_str(id.group), .topic_id = id.topic_id, .partition = id.partition};
    map_put(states, key, size, state);
    return state;
}

/* As the share coordinator does, but only the start offset and the batches. */
static void replay(struct map *states, const struct record *record, struct arena *arena)
{
    const struct share_snapshot_key *whole =
        coordinator_decode(&share_snapshot_key_message, record->key, arena);
    const struct share_update_key *part = coordinator_decode(&share_update_key_message, record->key, arena);
    bool has_value = record->value.size >= 0;
    const struct share_snapshot_value *snapshot =
        whole && has_value ? coordinator_decode(&share_snapshot_value_message, record->value, arena) : NULL;
    const struct share_update_value *update =
        part && has_value ? coordinator_decode(&share_update_value_message, record->value, arena) : NULL;
    if (whole && (snapshot || !has_value)) {
        struct ledger *state =
            state_of(states, (struct share_id){whole->group_id, whole->topic_id, whole->partition});
        state->batches.count = 0;
        state->start = snapshot ? snapshot->start_offset : INT64_MAX;
        if (snapshot)
            share_merge(&state->batches, state->start, (const void *)snapshot->state_batches.items,
                        (size_t)snapshot->state_batches.count);
    } else if (update) {
        struct ledger *state =
            state_of(states, (struct share_id){part->group_id, part->topic_id, part->partition});
        state->start = update->start_offset >= 0 ? update->start_offset : state->start;
        share_merge(&state->batches, state->start, (const void *)update->state_batches.items,
                    (size_t)update->state_batches.count);
    }
}

/* It stops at a corrupt batch, which is for export_log_convert() to truncate or to reject. */
static void replay_segment(struct map *states, const struct buf *bytes)
{
    struct record_batch batch;
    for (size_t at = 0;
         at < bytes->size && !batch_view(bytes->data + at, bytes->size - at, &batch) && batch_crc_ok(&batch);
         at += (size_t)batch.size) {
        struct record_iter iter;
        struct record record;
        enum err err = record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX);
        while (!err && !(batch.attributes & BATCH_CONTROL) && record_next(&iter, &record)) {
            struct arena arena = coordinator_arena(&record, &batch);
            replay(states, &record, &arena);
            arena_free(&arena);
        }
        record_iter_free(&iter);
    }
}

static void review_state(const struct image *image, const struct ledger *state, struct findings *findings)
{
    const struct topic *topic = image_topic_by_id(image, state->topic_id);
    for (size_t i = 0; topic && i < state->batches.count; i++)
        if (state->batches.items[i].state == SHARE_ARCHIVING) {
            findings_refuse(
                findings,
                "offset %lld of %s-%d waits for the dead-letter topic of share group %s, and Kafka "
                "continues that only from 4.4 on, with share.version 2. Start Cairn and run a consumer of "
                "that group until the "
                "record is written, or reset the group's offsets",
                (long long)state->batches.items[i].first, topic->name, state->partition, state->group);
            return;
        }
}

void export_shares_review(const struct image *image, const char *dir, struct findings *findings)
{
    segment_bases bases = {0};
    struct map states = {0};
    struct ledger *state;
    if (export_is_for_4_4(image) && image_feature(image, "share.version") >= 2)
        return;

    enum err err = shell_disk.ops->list(&shell_disk, dir, add_segment, &bases);
    if (bases.count)
        qsort(bases.items, bases.count, sizeof *bases.items, sort_by_int64);
    for (size_t i = 0; !err && i < bases.count; i++) {
        char path[SEGMENT_PATH_MAX];
        struct buf bytes = {0};
        snprintf(path, sizeof path, "%s/%020lld.log", dir, (long long)bases.items[i]);
        err = plog_read_file(&shell_disk, path, &bytes);
        if (!err)
            replay_segment(&states, &bytes);
        buf_free(&bytes);
    }
    if (err)
        findings_refuse(findings, "cannot read the share group state in %s: %s", dir, err_text(err));
    for (size_t at = 0; map_next(&states, &at, &state);) {
        if (!err)
            review_state(image, state, findings);
        vec_free(&state->batches);
        mem_free(state->group);
        mem_free(state);
    }
    map_free(&states);
    vec_free(&bases);
}
