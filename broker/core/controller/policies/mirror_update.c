/* mirror_update.c - UpdateMirror: leader epochs, notes and the steps of a promotion; see mirrors.h. */
#include "broker/core/controller/policies/mirrors.h"

#include <stdio.h>

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/stale_note.h"
#include "broker/core/controller/policies/backups.h"
#include "protocol/kafka_error.h"

enum { CLUSTER_ID_MAX = 256 };

/* A topic of this mirror that is not promoted; NULL: there is none with this id. */
static const struct topic *find_topic(const struct controller *controller, struct str mirror, struct uuid id,
                                      struct mirrored_topic *mirrored)
{
    const struct topic *topic = image_topic_by_id(controller->image, id);
    if (!topic)
        return NULL;
    *mirrored = image_mirrored_topic(controller->image, str_of(topic->name));
    return str_is(mirror, mirrored->mirror) && !mirrored->promoted_epoch ? topic : NULL;
}

static void set_epoch(struct controller *controller, struct uuid topic_id, int32_t index, int32_t epoch)
{
    struct meta_partition next = image_topic_by_id(controller->image, topic_id)->partitions[index];
    verify(epoch > next.leader_epoch);
    next.leader_epoch = epoch;
    next.partition_epoch++;
    controller_decide(controller, &(struct meta_record){.type = META_PARTITION, .partition = next});
}

/* Adds the sender to those replicas that are done, and forgets brokers that have restarted or are none. */
static struct stale_note add_done(const struct image *image, const struct stale_note *stored,
                                  const struct id_list *replicas, int32_t sender)
{
    struct stale_note next = *stored;
    next.done_count = 0;
    for (int32_t i = 0; i < replicas->count; i++)
        if (replicas->ids[i] == sender || stale_note_is_done(stored, image, replicas->ids[i]))
            next.done[next.done_count++] = image_broker(image, replicas->ids[i])->epoch;
    return next;
}

static void take_stale(struct controller *controller, struct str topic,
                       const struct meta_partition *partition, int32_t sender, struct stale_note note)
{
    struct stale_note stored = stale_note_of(controller->image, topic.data, partition->index);
    if (note.done_count && note.end == stored.end)
        note = add_done(controller->image, &stored, &partition->replicas, sender);
    else if (note.done_count || !note.end || note.end == stored.end || sender != partition->leader)
        return;

    /* Without the level the leader waits, and lists that as its problem. */
    if (!controller_supports_level(controller, CAIRN_SAFEGUARDS, NULL))
        return;
    controller_raise_level(controller, CAIRN_SAFEGUARDS);

    struct arena arena = {0};
    char key[MIRROR_NOTE_KEY];
    bool all_done = note.done_count == partition->replicas.count;
    controller_update_config(controller, RESOURCE_MIRROR_TOPIC, topic,
                             mirror_note_key(NOTE_STALE, partition->index, key),
                             all_done ? STR_NULL : stale_note_print(&note, &arena));
    if (all_done)
        controller_update_config(
            controller, RESOURCE_MIRROR_TOPIC, topic, mirror_note_key(NOTE_RECOPIED, partition->index, key),
            arena_printf(&arena, "%lld-%lld", (long long)note.first, (long long)note.last));
    arena_free(&arena);
}

static void take_report(struct controller *controller, const struct update_mirror_request *request,
                        const struct update_mirror_request_partition *report)
{
    struct mirrored_topic mirrored;
    const struct topic *topic = find_topic(controller, request->name, report->topic_id, &mirrored);
    const struct meta_partition *partition = topic_partition(topic, report->index);
    if (!partition)
        return;
    for (int32_t i = 0; i < report->notes.count && i < NOTE_KINDS; i++) {
        const struct update_mirror_request_note *note = &report->notes.items[i];
        char key[MIRROR_NOTE_KEY];
        if (note->kind == NOTE_STALE) {
            take_stale(controller, str_of(topic->name), partition, request->broker_id,
                       stale_note_parse(note->text));
            continue;
        }
        /* What is missing is found by the broker that drives the promotion, and all else by the leader. */
        if (note->kind >= 0 && note->kind < NOTE_KINDS && note->text.size <= MIRROR_NOTE_MAX &&
            (partition->leader == request->broker_id || note->kind == NOTE_MISSING))
            controller_update_config(controller, RESOURCE_MIRROR_TOPIC, str_of(topic->name),
                                     mirror_note_key((enum mirror_note)note->kind, report->index, key),
                                     note->text);
    }
    if (!mirrored.detached_epoch && report->min_leader_epoch > partition->leader_epoch &&
        report->min_leader_epoch <= MIRROR_EPOCH_MAX + MIRROR_EPOCH_MAX / 2)
        set_epoch(controller, report->topic_id, report->index, report->min_leader_epoch);
}

static void set_number(struct controller *controller, struct str topic, struct str key, int32_t number)
{
    char text[NUMBER_TEXT];
    controller_set_config(controller, RESOURCE_MIRROR_TOPIC, topic, key,
                          (struct str){text, snprintf(text, sizeof text, "%d", number)});
}

/* The key is decided before the partitions, so that a replica knows what its new leader epoch means. */
static void begin_phase(struct controller *controller, const struct topic *topic, struct str key)
{
    struct uuid id = topic->id;
    int32_t count = topic->partition_count, epoch = 1;
    for (int32_t i = 0; i < count; i++)
        if (topic->partitions[i].leader_epoch >= epoch)
            epoch = topic->partitions[i].leader_epoch + 1;
    set_number(controller, str_of(topic->name), key, epoch);
    for (int32_t i = 0; i < count; i++)
        set_epoch(controller, id, i, epoch);
}

static void detach(struct controller *controller, struct str mirror, struct uuid id)
{
    struct mirrored_topic mirrored;
    const struct topic *topic = find_topic(controller, mirror, id, &mirrored);
    if (topic && mirrored.promoting && !mirrored.detached_epoch)
        begin_phase(controller, topic, STR(MIRRORED_KEY_DETACHED));
}

static void open_topic(struct controller *controller, struct str mirror, struct uuid id)
{
    struct mirrored_topic mirrored;
    const struct topic *topic = find_topic(controller, mirror, id, &mirrored);
    if (!topic || !mirrored.detached_epoch)
        return;
    log_event(controller->logger, LOG_INFO, "mirror", "promoted a mirrored topic; it accepts producers",
              "mirror=%.*s topic=%s forced=%s", STR_ARG(mirror), topic->name,
              mirrored.forced ? "true" : "false");
    set_number(controller, str_of(topic->name), STR(MIRRORED_KEY_PARTITIONS), topic->partition_count);
    begin_phase(controller, topic, STR(MIRRORED_KEY_PROMOTED));
    controller_review_cut_role(controller, str_of(image_topic_by_id(controller->image, id)->name),
                               CUT_ROLE_NONE);
}

/* The first cluster that answers is the source for good. false: this is another one. */
static bool bind_source(struct controller *controller, const struct update_mirror_request *request)
{
    const char *bound = image_config(controller->image, RESOURCE_MIRROR, request->name, MIRROR_KEY_CLUSTER);
    if (request->source_cluster_id.size < 0)
        return true;
    if (bound || request->source_cluster_id.size > CLUSTER_ID_MAX)
        return str_is(request->source_cluster_id, bound);
    controller_set_config(controller, RESOURCE_MIRROR, request->name, STR(MIRROR_KEY_CLUSTER),
                          request->source_cluster_id);
    return true;
}

void controller_update_mirror(struct controller *controller, const struct update_mirror_request *request,
                              struct arena *arena, struct update_mirror_response *response)
{
    const struct meta_broker *broker = image_broker(controller->image, request->broker_id);
    const struct config_set *mirror = image_mirror(controller->image, request->name);
    if (!broker || broker->epoch != request->broker_epoch)
        response->error_code = KE_STALE_BROKER_EPOCH;
    else if (!mirror || !uuid_eq(mirror_id(mirror), request->mirror_id))
        response->error_code = KE_RESOURCE_NOT_FOUND;
    else if (!bind_source(controller, request))
        response->error_code = KE_INCONSISTENT_CLUSTER_ID;
    if (response->error_code)
        return;
    controller_sync_mirror(controller, request, arena, response);
    /* What does not fit into this batch is sent again. */
    for (int32_t i = 0; i < request->partitions.count && !controller_is_full(controller); i++)
        take_report(controller, request, &request->partitions.items[i]);
    for (int32_t i = 0; i < request->detach.count && !controller_is_full(controller); i++)
        detach(controller, request->name, request->detach.items[i]);
    for (int32_t i = 0; i < request->open.count && !controller_is_full(controller); i++)
        open_topic(controller, request->name, request->open.items[i]);
    response->metadata_offset = controller->image->next_offset;
}
