/* status.c - how far each mirrored partition is, and DescribeMirrors; see mirrors.h. */
#include "broker/services/mirror/copy.h"

#include <stdlib.h>

#include "broker/base/metadata/levels.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { SILENT_MS = 3 * POLL_MS }; /* Without a response for so long, the source may be ahead. */

static const char *compaction_problem(const struct mirror_copy *copy)
{
    const struct image *image = copy->mirror->mirrors->view->image;
    if (copy->notes[NOTE_STALE] && image_feature(image, CAIRN_FEATURE) < CAIRN_SAFEGUARDS)
        return "tombstones may have been missed, and copying goes on when cairn.version is 4; upgrade all "
               "nodes";
    if (copy->txn_hangs)
        return "a transaction that has ended at the source is open here, because its marker was never "
               "copied. Delete "
               "the topic here to copy it again; a promotion aborts the transaction";
    if (copy->stale_end)
        return "it may have keys that the source has deleted, until each of its replicas has read the source "
               "again; "
               "start or reassign those that are offline";
    return NULL;
}

static const char *problem_of(const struct mirror_copy *copy, const struct mirrored_topic *topic)
{
    const struct partition *partition = copy->partition;
    const char *failure = mirrored_note(topic, NOTE_FAILED, partition->index);
    if (failure || copy->notes[NOTE_FAILED])
        return failure ? failure : copy->notes[NOTE_FAILED];
    if (!isr_suffices(&partition->isr))
        return "fewer replicas than min.insync.replicas are in sync here";
    if (partition->dir->full)
        return "the log directory here is full";
    if ((copy->cut == CUT_OPEN_TXNS || copy->awaits_all) &&
        partition->state.isr.count < partition->state.replicas.count)
        return "the source has compacted records that were not copied, and copying waits for all replicas; "
               "start or "
               "reassign those that are offline";
    if (partition->mirror.phase != PHASE_COPYING)
        return NULL;
    return copy->problem ? copy->problem : compaction_problem(copy);
}

bool mirror_status(const struct mirrors *mirrors, const struct partition *partition,
                   struct copy_status *status)
{
    const struct mirror_copy *copy = partition->mirror.copy;
    if (!copy || !partition->log)
        return false;
    const struct plog *log = partition->log;
    struct mirrored_topic topic = image_mirrored_topic(mirrors->view->image, str_of(partition->topic));
    int64_t now = env_now(mirrors->runtime->env);
    int64_t records_end = copy_is_at_final_gap(copy) ? log->end_offset : copy->source_end;
    int64_t behind = records_end - partition->isr.high_watermark;
    bool copying = partition->mirror.phase == PHASE_COPYING;
    /* `resume` undoes only a failure that the metadata has. */
    bool recorded = mirrored_note(&topic, NOTE_FAILED, partition->index) != NULL;
    bool failed = recorded || copy->notes[NOTE_FAILED];
    bool current = copy->source_end >= 0 && log->end_offset >= records_end && !failed &&
                   now - copy->heard_ms < SILENT_MS;
    *status = (struct copy_status){
        .state = recorded && copying ? MIRROR_FAILED : mirrored_state(mirrors->view->image, &topic),
        .problem = problem_of(copy, &topic),
        .source_end = copy->source_end,
        .lag_records = copy->source_end < 0 ? -1 : max_of(behind, 0),
        .lag_ms = current || !copying ? 0 : now - copy->caught_up_ms,
        .verified = copy->step == STEP_FETCH && !copy_is_stopped(copy) && !copy->stale_end,
        .settled = partition->isr.high_watermark == log->end_offset &&
                   (!log->producers.open.count || has_bug(BUG_SOURCE_TXN_OPEN))};
    for (int kind = 0; kind < NOTE_KINDS; kind++)
        status->settled &= !copy->notes[kind];
    return true;
}

/* ---- without a pause ---- */

static void publish_lag(const struct partition *partition, const struct copy_status *status)
{
    struct published_lag *lag = &partition->mirror.copy->lag;
    lag->records = status->lag_records;
    lag->ms = status->lag_ms;
    lag->has_problem = status->problem != NULL;
    lag->at_ms = env_now(partition->replicas->env) + 1;
}

void mirror_publish_lag(const struct mirrors *mirrors, const struct partition *partition)
{
    struct copy_status status;
    if (mirror_status(mirrors, partition, &status))
        publish_lag(partition, &status);
}

/* A loop that has stopped publishing has stopped copying too. */
static struct describe_mirrors_response_partition
summary_of(const struct partition *partition, const struct mirrored_topic *mirrored, struct str topic_state)
{
    enum { OUTDATED_MS = 3000 };
    const struct published_lag *lag = &partition->mirror.copy->lag;
    int64_t at_ms = lag->at_ms, age_ms = at_ms ? env_now(partition->replicas->env) - at_ms : 0;
    bool is_known = at_ms && age_ms < OUTDATED_MS;
    bool failed =
        partition->mirror.phase == PHASE_COPYING && mirrored_note(mirrored, NOTE_FAILED, partition->index);

    return (struct describe_mirrors_response_partition){
        .index = partition->index,
        .state = failed ? str_of(mirror_state_name(MIRROR_FAILED)) : topic_state,
        .problem = lag->has_problem ? STR("see `cairn mirror describe`") : STR_NULL,
        .lag_records = is_known ? lag->records : -1,
        .lag_ms = lag->ms + (is_known ? 0 : age_ms)};
}

/* ---- DescribeMirrors ---- */

static void put_notes(const struct mirrored_topic *mirrored, struct arena *arena,
                      struct describe_mirrors_response_topic *out)
{
    struct str key;
    const char *text;
    wire_array(arena, &out->notes, describe_mirrors_response_note, (int32_t)mirrored->set->values.count);
    out->notes.count = 0;
    for (size_t at = 0; map_next_key(&mirrored->set->values, &at, &key, &text);)
        for (int kind = 0; kind < NOTE_KINDS; kind++) {
            struct str name = str_of(mirror_note_name((enum mirror_note)kind));
            verify(name.data);
            if (key.size > name.size && memcmp(key.data, name.data, (size_t)name.size) == 0)
                out->notes.items[out->notes.count++] = (struct describe_mirrors_response_note){
                    (int32_t)strtol(arena_str(arena, key).data + name.size + 1, NULL, 10), name,
                    kind == NOTE_STALE ? (struct str){text, (int32_t)strcspn(text, " ")} : str_of(text)};
        }
}

/* Where the source's records end: the abort markers of a promotion come after them. */
static int64_t copied_end(const struct partition *partition, const struct mirrored_topic *mirrored)
{
    const struct plog *log = partition->log;
    for (size_t i = 0; mirrored->detached_epoch && i < log->epochs.list.count; i++)
        if (log->epochs.list.items[i].epoch >= mirrored->detached_epoch)
            return log->epochs.list.items[i].offset;
    return log->end_offset;
}

static void put_topic(const struct mirrors *mirrors, const struct topic *topic, bool pauses,
                      struct arena *arena, struct describe_mirrors_response_topic *out)
{
    struct mirrored_topic mirrored = image_mirrored_topic(mirrors->view->image, str_of(topic->name));
    out->name = str_of(topic->name);
    out->topic_id = topic->id;
    out->state = str_of(mirror_state_name(mirrored_state(mirrors->view->image, &mirrored)));
    out->partition_count = topic->partition_count;
    put_notes(&mirrored, arena, out);
    wire_array(arena, &out->partitions, describe_mirrors_response_partition, topic->partition_count);
    out->partitions.count = 0;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct partition *partition = replicas_peek(mirrors->replicas, topic->id, i);
        struct copy_status status;
        if (!partition || !partition->mirror.copy || !partition->log)
            continue;
        if (!pauses && partition->loop != CONTROL_LOOP) {
            out->partitions.items[out->partitions.count++] = summary_of(partition, &mirrored, out->state);
            continue;
        }
        if (!partition_try_pause(partition) || !mirror_status(mirrors, partition, &status))
            continue;

        publish_lag(partition, &status);
        out->partitions.items[out->partitions.count++] = (struct describe_mirrors_response_partition){
            .index = i,
            .state = str_of(mirror_state_name(status.state)),
            .problem = str_of(status.problem),
            .leader_epoch = partition->state.leader_epoch,
            .last_epoch = epochs_last(&partition->log->epochs),
            .start_offset = partition_start_offset(partition),
            .end_offset = partition->log->end_offset,
            .high_watermark = partition->isr.high_watermark,
            .source_end_offset = status.source_end,
            .lag_records = status.lag_records,
            .lag_ms = status.lag_ms,
            .verified = status.verified,
            .settled = status.settled,
            .copied_end_offset = copied_end(partition, &mirrored)};
    }
}

/* Those that are set. A secret has a null value. */
static void put_configs(const struct config_set *set, struct arena *arena,
                        struct describe_mirrors_response_mirror *out)
{
    wire_array(arena, &out->configs, describe_mirrors_response_config, (int32_t)mirror_option_count);
    out->configs.count = 0;
    for (size_t i = 0; i < mirror_option_count; i++) {
        const struct mirror_option *option = &mirror_options[i];
        const char *value = map_get_str(&set->values, str_of(option->name));
        if (value)
            out->configs.items[out->configs.count++] = (struct describe_mirrors_response_config){
                str_of(option->name), option->secret ? STR_NULL : str_of(value)};
    }
}

static void put_mirror(const struct mirrors *mirrors, const struct config_set *set, bool pauses,
                       struct arena *arena, struct describe_mirrors_response_mirror *out)
{
    const struct image *image = mirrors->view->image;
    const struct topic *topic;
    int32_t count = 0;
    out->name = str_of(set->name);
    out->state = str_of(mirror_state_name(mirror_state(set)));
    out->source_cluster_id = str_of(map_get_str(&set->values, STR(MIRROR_KEY_CLUSTER)));
    out->sync_broker_id = mirror_sync_broker(image);
    const struct mirror *mirror = map_get_str(&mirrors->by_name, out->name);
    if (mirror && uuid_eq(mirror->id, mirror_id(set))) {
        out->synced = mirror_is_synced(mirror);
        out->problems.count = mirror_problems(mirror, arena, &out->problems.items);
    }
    put_configs(set, arena, out);
    for (size_t at = 0; image_next_mirrored(image, out->name, &at);)
        count++;
    wire_array(arena, &out->topics, describe_mirrors_response_topic, count);
    for (size_t at = 0, i = 0; (topic = image_next_mirrored(image, out->name, &at)); i++)
        put_topic(mirrors, topic, pauses, arena, &out->topics.items[i]);
}

void mirrors_summarize(struct mirrors *mirrors, struct arena *arena,
                       struct describe_mirrors_response *response)
{
    const struct image *image = mirrors->view->image;
    const struct config_set *set;
    wire_array(arena, &response->mirrors, describe_mirrors_response_mirror, (int32_t)image->mirror_count);
    response->mirrors.count = 0;
    for (size_t at = 0; (set = image_next_mirror(image, &at));)
        put_mirror(mirrors, set, false, arena, &response->mirrors.items[response->mirrors.count++]);
}

void mirrors_describe(struct mirrors *mirrors, const struct describe_mirrors_request *request,
                      struct arena *arena, struct describe_mirrors_response *response)
{
    const struct image *image = mirrors->view->image;
    const struct config_set *set;
    wire_array(arena, &response->mirrors, describe_mirrors_response_mirror, (int32_t)image->mirror_count);
    response->mirrors.count = 0;
    response->metadata_offset = mirrors->stale ? -1 : image->next_offset; /* All below it is in effect. */
    for (size_t at = 0; (set = image_next_mirror(image, &at));)
        if (request->name.size < 0 || str_is(request->name, set->name))
            put_mirror(mirrors, set, true, arena, &response->mirrors.items[response->mirrors.count++]);
    if (request->name.size >= 0 && response->mirrors.count == 0) {
        response->error_code = KE_RESOURCE_NOT_FOUND;
        response->error_message = STR("There is no mirror of this name.");
    }
}
