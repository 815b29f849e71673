/* mirror_merge.c - see mirror_merge.h. */
#include "broker/front/diagnosis/mirror_merge.h"

#include "common/sort.h"
#include "protocol/kafka_error.h"

#include <stdlib.h>

enum { PARTITIONS_SHOWN_MAX = 1 << 24 };

static int compare_topics(const void *a, const void *b)
{
    return str_cmp(((const struct describe_mirrors_response_topic *)a)->name,
                   ((const struct describe_mirrors_response_topic *)b)->name);
}

static int compare_mirrors(const void *a, const void *b)
{
    return str_cmp(((const struct viewed_mirror *)a)->about->name,
                   ((const struct viewed_mirror *)b)->about->name);
}

static int compare_partitions(const void *a, const void *b)
{
    const struct viewed_partition *first = a, *second = b;
    int order = compare_topics(first->topic, second->topic);
    return order ? order : (first->index > second->index) - (first->index < second->index);
}

static void choose_about(struct mirror_view *view, int32_t broker,
                         const struct describe_mirrors_response_mirror *about)
{
    struct viewed_mirror *mirror = NULL;
    for (size_t i = 0; i < view->mirrors.count && !mirror; i++)
        if (str_eq(view->mirrors.items[i].about->name, about->name))
            mirror = &view->mirrors.items[i];
    if (!mirror)
        mirror = vec_add(&view->mirrors);
    if (!mirror->about || about->sync_broker_id == broker)
        *mirror = (struct viewed_mirror){.about = about, .from_sync_broker = about->sync_broker_id == broker};
}

static bool list_partitions(struct viewed_mirror *mirror, struct arena *arena)
{
    const struct describe_mirrors_response_mirror *about = mirror->about;
    int64_t count = 0;
    if (about->topics.count > 1)
        qsort(about->topics.items, (size_t)about->topics.count, sizeof *about->topics.items, compare_topics);
    for (int32_t t = 0; t < about->topics.count; t++) {
        count += about->topics.items[t].partition_count;
        if (about->topics.items[t].partition_count < 0 || count > PARTITIONS_SHOWN_MAX)
            return false;
    }
    mirror->partitions = arena_alloc(arena, ((size_t)count + 1) * sizeof *mirror->partitions);
    for (int32_t t = 0; t < about->topics.count; t++)
        for (int32_t p = 0; p < about->topics.items[t].partition_count; p++)
            mirror->partitions[mirror->partition_count++] =
                (struct viewed_partition){.topic = &about->topics.items[t], .index = p, .leader = -1};
    return true;
}

/* During a leader change two brokers may report a partition. The higher leader epoch counts. */
static void take_statuses(struct viewed_mirror *mirror, int32_t broker,
                          const struct describe_mirrors_response_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct describe_mirrors_response_partition *status = &topic->partitions.items[i];
        struct viewed_partition key = {.topic = topic, .index = status->index};
        struct viewed_partition *partition = sort_find(
            &key, mirror->partitions, (size_t)mirror->partition_count, sizeof key, compare_partitions);
        if (partition && uuid_eq(partition->topic->topic_id, topic->topic_id) &&
            (!partition->status || partition->status->leader_epoch < status->leader_epoch)) {
            partition->status = status;
            partition->leader = broker;
        }
    }
}

static void merge(struct viewed_mirror *mirror, const struct mirror_response *response)
{
    for (int32_t m = 0; m < response->body->mirrors.count; m++) {
        const struct describe_mirrors_response_mirror *same = &response->body->mirrors.items[m];
        if (!str_eq(same->name, mirror->about->name))
            continue;
        for (int32_t t = 0; t < same->topics.count; t++)
            take_statuses(mirror, response->broker, &same->topics.items[t]);
    }
}

bool mirror_view_merge(struct mirror_view *view, const struct mirror_response *responses, size_t count)
{
    for (size_t r = 0; r < count; r++) {
        const struct describe_mirrors_response *body = responses[r].body;
        if (body->error_code && body->error_code != KE_RESOURCE_NOT_FOUND)
            view->error = body->error_code;
        if (r == 0 || body->metadata_offset < view->metadata_offset)
            view->metadata_offset = body->metadata_offset;
        for (int32_t m = 0; m < body->mirrors.count; m++)
            choose_about(view, responses[r].broker, &body->mirrors.items[m]);
    }
    view->responses = (int32_t)count;
    if (view->mirrors.count > 1)
        qsort(view->mirrors.items, view->mirrors.count, sizeof *view->mirrors.items, compare_mirrors);
    for (size_t i = 0; i < view->mirrors.count; i++) {
        if (!list_partitions(&view->mirrors.items[i], &view->arena))
            return false;
        for (size_t r = 0; r < count; r++)
            merge(&view->mirrors.items[i], &responses[r]);
    }
    return true;
}

void mirror_view_free(struct mirror_view *view)
{
    arena_free(&view->arena);
    vec_free(&view->mirrors);
    *view = (struct mirror_view){0};
}

/* ---- reading it ---- */

struct str viewed_setting(const struct viewed_mirror *mirror, const char *name)
{
    for (int32_t i = 0; i < mirror->about->configs.count; i++)
        if (str_is(mirror->about->configs.items[i].name, name))
            return mirror->about->configs.items[i].value;
    return STR_NULL;
}

bool viewed_is_promoted(const struct viewed_partition *partition)
{
    return str_is(partition->topic->state, mirror_state_name(MIRROR_STOPPED));
}

bool viewed_has_lag(const struct viewed_partition *partition)
{
    return !viewed_is_promoted(partition) && partition->status && partition->status->lag_records >= 0;
}

struct str viewed_state(const struct viewed_partition *partition)
{
    if (viewed_is_promoted(partition))
        return partition->topic->state;
    return partition->status ? partition->status->state : STR("UNKNOWN");
}

struct str viewed_problem(const struct viewed_partition *partition)
{
    if (viewed_is_promoted(partition))
        return STR_NULL;
    return partition->status ? partition->status->problem
                             : STR("it has no leader here, or its leader does not respond");
}

struct mirror_totals viewed_totals(const struct viewed_mirror *mirror)
{
    struct mirror_totals totals = {0};
    for (int32_t i = 0; i < mirror->partition_count; i++) {
        const struct viewed_partition *partition = &mirror->partitions[i];
        if (viewed_is_promoted(partition))
            continue;
        totals.unknown += !viewed_has_lag(partition);
        totals.failed += str_is(viewed_state(partition), mirror_state_name(MIRROR_FAILED));
        totals.troubled += viewed_problem(partition).size > 0;
        if (!viewed_has_lag(partition))
            continue;
        if (__builtin_add_overflow(totals.lag_records, partition->status->lag_records, &totals.lag_records))
            totals.lag_records = INT64_MAX;
        if (partition->status->lag_ms > totals.lag_ms)
            totals.lag_ms = partition->status->lag_ms;
    }
    return totals;
}

struct str mirror_note_explain(const struct describe_mirrors_response_note *note, struct arena *arena)
{
    static const struct {
        const char *before, *after;
    } words[NOTE_KINDS] = {
        [NOTE_FAILED] = {"copying has stopped: ", ""},
        [NOTE_GAP] = {"offsets ", " were deleted at the source before they were copied"},
        [NOTE_TRUNCATED] = {"offsets ", " were removed here, because the source had lost them"},
        [NOTE_RECOPIED] =
            {"offsets ",
             " were read from the source again, because tombstones or markers may have been missed"},
        [NOTE_STALE] = {"offsets ", " may have keys that the source has deleted: the mirror was more than "
                                    "delete.retention.ms behind"},
        [NOTE_ABORTED] = {"the promotion aborted open transactions (producer id@first offset): ",
                          ". If the source committed one, other partitions may have its records"},
        [NOTE_MISSING] = {"offsets ", " are missing: the source had them, and they were not copied before "
                                      "the promotion; it may have compacted some"}};
    for (int kind = 0; kind < NOTE_KINDS; kind++)
        if (str_is(note->kind, mirror_note_name((enum mirror_note)kind)))
            return arena_printf(arena, "%s%.*s%s", words[kind].before, STR_ARG(note->text),
                                words[kind].after);
    return arena_printf(arena, "%.*s: %.*s", STR_ARG(note->kind), STR_ARG(note->text));
}
