/* recovery.c - see recovery.h. */
#include "broker/base/metadata/recovery.h"

#include "broker/base/metadata/directories.h"
#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/registry_ids.h"
#include "broker/base/metadata/registry_topic.h"
#include "common/minmax.h"

#include <stdio.h>

#define NAME "recovery"
#define KEY "last"

enum { OFFSET_GAP = 1000000000, PARTITION_EPOCH_GAP = 1000, PRODUCER_ID_GAP = 1000000000 };
enum { YEAR_2026_S = 1767225600, PRODUCER_IDS_PER_S = 100000 };
enum { TEXT_MAX = 8 * 21 };

static const struct fields RECOVERY =
    FIELDS(recovery, FIELDS_LENIENT, FIELD(recovery, ms), FIELD(recovery, previous_ms),
           FIELD(recovery, kept_offset), FIELD(recovery, kept_epoch), FIELD(recovery, offset),
           FIELD(recovery, epoch), FIELD(recovery, survivor_id), FIELD(recovery, voter_id));

struct recovery image_recovery(const struct image *image)
{
    struct str text = str_of(image_config(image, RESOURCE_CONTROLLER, STR(NAME), KEY));
    struct recovery last;
    return fields_take(&RECOVERY, &text, &last) ? last : (struct recovery){0};
}

static void set_config(struct image *image, const char *name, const char *key, const char *value)
{
    image_apply(image, &(struct meta_record){
                           .type = META_CONFIG,
                           .config = {RESOURCE_CONTROLLER, str_of(name), str_of(key), str_of(value)}});
}

/* Two recoveries from the same metadata must not give the same leader epochs and producer ids. */
static int32_t seconds_of(const struct recovery_request *request)
{
    int64_t seconds = request->now_ms / 1000 - YEAR_2026_S;
    return seconds > 0 && seconds < INT32_MAX / 2 ? (int32_t)seconds : 0;
}

static int32_t next_epoch(const struct recovery_request *request, int32_t epoch)
{
    return max_of(epoch + PARTITION_EPOCH_GAP, seconds_of(request));
}

/* Returns whether one of them was in sync or eligible. */
static bool drop_lost(const struct recovery_request *request, struct meta_partition *partition)
{
    bool has_dropped = false;
    for (size_t i = 0; i < request->lost_count; i++) {
        has_dropped |= meta_counts_on(partition, request->lost_ids[i]);
        ids_remove(&partition->isr, request->lost_ids[i]);
        ids_remove(&partition->eligible, request->lost_ids[i]);
        ids_remove(&partition->last_eligible, request->lost_ids[i]);
    }
    return has_dropped;
}

bool recovery_keeps(const struct recovery_request *request, const struct meta_partition *partition)
{
    struct meta_partition rest = *partition;
    drop_lost(request, &rest);
    return rest.isr.count + rest.eligible.count + rest.last_eligible.count > 0;
}

/* The next controller elects the leaders. The unclean epoch makes a returning replica keep its records. */
static void recover_partition(struct image *image, const struct recovery_request *request,
                              struct meta_partition next)
{
    next.leader_epoch = next_epoch(request, next.leader_epoch);
    next.partition_epoch += PARTITION_EPOCH_GAP;

    if (recovery_keeps(request, &next)) {
        if (drop_lost(request, &next) && image_checks_nodes(image))
            next.unclean_epoch = next.leader_epoch;
        if (!ids_has(&next.isr, next.leader))
            next.leader = -1;
    } else {
        bool has_eligible = image_feature(image, "eligible.leader.replicas.version") > 0;
        next.leader = -1;
        while (has_eligible && next.isr.count > 0)
            ids_add(&next.eligible, next.isr.ids[--next.isr.count]);
    }
    image_apply(image, &(struct meta_record){.type = META_PARTITION, .partition = next});
}

static void record(struct image *image, const struct recovery *made)
{
    char text[TEXT_MAX];
    set_config(image, NAME, KEY, fields_text(&RECOVERY, made, text, sizeof text));
    image->next_offset = made->offset;
    image->epoch = made->epoch;

    const struct meta_partition *schemas = topic_partition(image_topic(image, STR(REGISTRY_TOPIC)), 0);
    if (!schemas || schemas->unclean_epoch != schemas->leader_epoch)
        return;

    set_config(image, REGISTRY_IDS, REGISTRY_IDS_KEY_FORK, text);
    snprintf(text, sizeof text, "%d", image_registry_id(image, REGISTRY_IDS_KEY_HIGHEST));
    set_config(image, REGISTRY_IDS, REGISTRY_IDS_KEY_FLOOR, text);
}

struct image *recovery_make_image(const struct image *old, const struct recovery_request *request)
{
    int32_t epoch = max_of(request->quorum_epoch, old->epoch);
    int64_t previous_ms = image_recovery(old).ms;
    if (epoch > INT32_MAX / 2 || old->next_offset > (INT64_MAX >> STAMP_EPOCH_SHIFT) / 2 ||
        previous_ms == INT64_MAX)
        return NULL;

    struct image *image = image_clone(old);
    image->next_producer_id += PRODUCER_ID_GAP + (int64_t)seconds_of(request) * PRODUCER_IDS_PER_S;
    image->fresh_epoch = next_epoch(request, old->fresh_epoch);

    for (size_t i = 0; i < request->lost_count; i++) {
        if (!image_broker(old, request->lost_ids[i]))
            continue;
        struct meta_record fenced = {.type = META_BROKER, .broker = *image_broker(old, request->lost_ids[i])};
        fenced.broker.fenced = true;
        fenced.broker.in_shutdown = false;
        image_apply(image, &fenced);
    }

    const struct topic *topic;
    for (size_t at = 0; map_next(&old->topics_by_id, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            recover_partition(image, request, topic->partitions[i]);

    record(image, &(struct recovery){.ms = request->now_ms > previous_ms ? request->now_ms : previous_ms + 1,
                                     .previous_ms = previous_ms,
                                     .kept_offset = old->next_offset,
                                     .kept_epoch = old->epoch,
                                     .offset = old->next_offset + OFFSET_GAP,
                                     .epoch = epoch + RECOVERY_EPOCH_GAP,
                                     .survivor_id = request->survivor_id,
                                     .voter_id = request->voter_id});
    return image;
}
