/* absent_racks.c - see absent_racks.h. */
#include "broker/core/controller/absent_racks.h"

#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/reach.h"
#include "common/marks.h"
#include "common/minmax.h"

/* ---- who is there ---- */

bool broker_is_absent(const struct image *image, const struct meta_broker *broker)
{
    return broker->fenced || broker->in_shutdown || broker->in_maintenance ||
           broker_reach(image, broker->id) == REACH_NO;
}

static bool group_has_rack(struct broker_group group, struct str rack)
{
    for (int32_t i = 0; i < group.count && rack.size >= 0; i++)
        if (str_eq(group.brokers[i]->rack, rack))
            return true;
    return false;
}

bool replicas_have_rack(const struct image *image, const struct id_list *replicas, struct str rack)
{
    for (int32_t i = 0; i < replicas->count && rack.size >= 0; i++) {
        const struct meta_broker *broker = image_broker(image, replicas->ids[i]);
        if (broker && str_eq(broker->rack, rack))
            return true;
    }
    return false;
}

struct attendance attendance_of(const struct image *image, struct arena *arena)
{
    size_t size = (image->brokers.count + 1) * sizeof(void *);
    struct attendance found = {.present.brokers = arena_alloc(arena, size),
                               .absent.brokers = arena_alloc(arena, size),
                               .absent_racks.brokers = arena_alloc(arena, size)};
    const struct image_broker *broker;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        if (broker_is_cordoned(image, &broker->info))
            continue;

        struct broker_group *group = broker_is_absent(image, &broker->info) ? &found.absent : &found.present;
        found.present_rack_count += group == &found.present && !group_has_rack(*group, broker->info.rack);
        group->brokers[group->count++] = &broker->info;
    }

    for (int32_t i = 0; i < found.absent.count; i++) {
        struct str rack = found.absent.brokers[i]->rack;
        if (rack.size >= 0 && !group_has_rack(found.present, rack) &&
            !group_has_rack(found.absent_racks, rack))
            found.absent_racks.brokers[found.absent_racks.count++] = found.absent.brokers[i];
    }
    return found;
}

/* ---- placement ---- */

static int32_t min_isr_of_next(const struct controller *controller, const struct next_topic *topic)
{
    struct str own = next_topic_config(topic, MIN_ISR_CONFIG);
    int32_t config =
        own.size > 0 ? (int32_t)config_number(own) : min_isr_config(&controller->settings, STR(""));
    return min_isr_for(config, topic->replication_factor);
}

/* A new rack comes first, and then the broker that has the fewest of the topic's new replicas. */
static void add_absent(const struct image *image, struct broker_group absent, int32_t start, int32_t *loads,
                       struct id_list *placed)
{
    int32_t best = -1;
    bool best_adds_rack = false;

    for (int32_t i = 0; i < absent.count; i++) {
        int32_t at = (start + i) % absent.count;
        const struct meta_broker *broker = absent.brokers[at];
        if (ids_has(placed, broker->id))
            continue;

        bool adds_rack = broker->rack.size >= 0 && !replicas_have_rack(image, placed, broker->rack);
        if (best < 0 || (adds_rack != best_adds_rack ? adds_rack : loads[at] < loads[best])) {
            best = at;
            best_adds_rack = adds_rack;
        }
    }

    verify(best >= 0);
    ids_add(placed, absent.brokers[best]->id);
    loads[best]++;
}

bool absent_racks_place(struct controller *controller, const struct next_topic *topic, int32_t first,
                        struct arena *arena, struct id_list *placed)
{
    struct attendance found = attendance_of(controller->image, arena);
    int32_t factor = topic->replication_factor;
    bool has_choice = found.present.count + found.absent.count > factor && factor <= REPLICAS_MAX;
    if (!found.absent_racks.count || !found.present.count || !has_choice)
        return false;

    /* Each present rack gets a replica, and writes need enough of them. */
    int32_t needed = max_of(found.present_rack_count, min_isr_of_next(controller, topic));
    int32_t wanted = max_of(needed, factor - found.absent_racks.count);
    struct placement how = {.first = first,
                            .partitions = topic->partition_count - first,
                            .replicas = min_of(wanted, found.present.count)};
    if (how.replicas >= factor)
        return false;

    how.start = (int32_t)prng_below(&controller->prng, (uint64_t)found.present.count);
    place_partitions(found.present.brokers, found.present.count, &how, placed);

    /* The search begins at a drawn broker, or the same ones would always pair up. */
    int32_t *loads = arena_zalloc(arena, (size_t)found.absent.count * sizeof *loads);
    for (int32_t i = 0; i < how.partitions; i++)
        while (placed[i].count < factor)
            add_absent(controller->image, found.absent,
                       (int32_t)prng_below(&controller->prng, (uint64_t)found.absent.count), loads,
                       &placed[i]);
    mark_reached("balancer", "a new partition gets a replica in an absent rack");
    return true;
}
