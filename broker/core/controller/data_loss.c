/*
 * data_loss.c - the unclean election that an operator asks for: which replica leads, and what is lost by it.
 *
 * PURE.
 */
#include "broker/core/controller/controller.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/tiers.h"
#include "common/minmax.h"

const char *data_loss_obstacle(const struct controller *controller, const struct meta_partition *partition)
{
    bool has_blank = false, has_able = false, has_absent = false, has_unreported = false;

    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t id = partition->replicas.ids[i];
        bool is_blank = ids_has(&partition->blank, id),
             is_up = controller_can_lead(controller, partition, id);
        has_blank |= is_blank && is_up;
        has_able |= !is_blank && is_up;
        has_absent |= !is_blank && !is_up && image_broker(controller->image, id);
        has_unreported |= is_up && !controller_reported_log(controller, partition, id);
    }

    if (has_blank && has_absent && !has_able)
        return "Eligible topic partition leaders are not available: only blank replicas are online, and "
               "another "
               "replica may have the records. Start its broker, or unregister it if it is lost.";
    if (has_blank && has_unreported && image_checks_nodes(controller->image))
        return "Eligible topic partition leaders are not available yet: a broker has not reported its log. "
               "Try "
               "again in a few seconds.";
    return NULL;
}

int32_t data_loss_best_replica(const struct controller *controller, const struct meta_partition *partition,
                               int32_t first)
{
    int32_t best = first;
    if (data_loss_obstacle(controller, partition))
        return -1;

    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t id = partition->replicas.ids[i];
        if (!controller_can_lead(controller, partition, id))
            continue;

        const idle_log *log = controller_reported_log(controller, partition, id);
        const idle_log *best_log = controller_reported_log(controller, partition, best);
        if (best < 0 || (log && best_log && controller_log_is_better(log, best_log)))
            best = id;
    }
    return best;
}

static int64_t known_committed(const struct controller *controller, const struct meta_partition *partition)
{
    int64_t end = 0;
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        const idle_log *log = controller_reported_log(controller, partition, partition->replicas.ids[i]);
        if (log && log->high_watermark > end)
            end = log->high_watermark;
    }
    return end;
}

struct str data_loss_describe(const struct controller *controller, const struct meta_partition *before,
                              int32_t leader, struct arena *arena)
{
    const idle_log *log = controller_reported_log(controller, before, leader);
    if (!log)
        return arena_printf(arena, "Broker %d leads. The records that its log lacks are lost.%s", leader,
                            meta_damaged(before) == leader
                                ? " Its log ends at the corruption; `cairn doctor` names the later segments, "
                                  "which it sets aside."
                                : "");

    /* A leader continues a tiered topic after its last remote segment. */
    struct str topic = str_of(image_topic_by_id(controller->image, before->topic_id)->name);
    struct tier_state tier = image_tier_state(controller->image, topic, before->index);
    struct backup_state backup = image_backup_state(controller->image, topic, before->index);
    long long end = max_of(log->end_offset, tier.head.end);
    long long committed = known_committed(controller, before), backed_up = backup_stable_end(&backup);

    struct str text =
        arena_printf(arena, "Broker %d leads. Any records from offset %lld on are lost.", leader, end);
    if (committed > end)
        text = arena_printf(arena, "%.*s At least those up to offset %lld were committed.", STR_ARG(text),
                            committed - 1);
    if (backed_up > end)
        text = arena_printf(arena, "%.*s The backup has them up to offset %lld, and will drop them too.",
                            STR_ARG(text), backed_up - 1);
    if (topic_is_registry_managed(controller->image, topic))
        text =
            arena_printf(arena, "%.*s Records with the ids of lost schemas cannot be read.", STR_ARG(text));
    return text;
}
