/*
 * controller_check.c - the invariants of the active controller; see node_check().
 */
#include "broker/core/controller/controller.h"

#include "common/bugs.h"

static void check_brokers(const struct controller *controller)
{
    const struct image *image = controller->image;
    const struct image_broker *broker;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        verify(broker->info.epoch < image->next_offset);
        verify(!broker->info.fenced || !broker->info.in_shutdown);

        /* A broker without a session would never be fenced. */
        const struct live_broker *live = map_get_int(&controller->live, broker->info.id);
        verify(live != NULL);
        verify(live->id == broker->info.id);
        verify(live->fenced_offset < image->next_offset);
        verify((live->logs.count > 0) == (live->told != NULL));
        verify(implies(live->mute, live->logs.count == 0));
    }
}

/* Returns the brokers of `list` as one bit for each position among the replicas. */
static unsigned check_subset(const struct id_list *list, const struct id_list *replicas)
{
    unsigned positions = 0;

    for (int32_t i = 0; i < list->count; i++) {
        int32_t at = 0;
        while (at < replicas->count && replicas->ids[at] != list->ids[i])
            at++;

        verify(at < replicas->count);
        verify(!(positions & 1u << at));
        positions |= 1u << at;
    }
    return positions;
}

static void check_partition(const struct image *image, const struct meta_partition *partition)
{
    const struct id_list *replicas = &partition->replicas;
    unsigned isr = check_subset(&partition->isr, replicas);

    verify(check_subset(replicas, replicas) != 0);
    verify(!(isr & check_subset(&partition->eligible, replicas)));
    verify(!(check_subset(&partition->adding, replicas) & check_subset(&partition->removing, replicas)));
    verify(implies(partition->move_reason || partition->former_count,
                   partition->adding.count || partition->removing.count));
    verify(partition->leader_epoch >= 0);
    verify(partition->partition_epoch >= 0);
    if (partition->leader < 0)
        return;

    verify(ids_has(&partition->isr, partition->leader));
    verify(!(isr & check_subset(&partition->blank, replicas)));
    if (!has_bug(BUG_FENCED_LEAD) && !has_bug(BUG_REGISTERED_OVER) && !has_bug(BUG_REFUSED_TAKEN))
        verify(image_broker_alive(image, partition->leader));
}

static void check_topics(const struct controller *controller)
{
    const struct image *image = controller->image;
    const struct topic *topic;
    int64_t partition_count = 0;

    verify(image->topics.count == image->topics_by_id.count);
    for (size_t at = 0; map_next(&image->topics, &at, &topic);) {
        verify(image_topic_by_id(image, topic->id) == topic);
        verify(topic->partition_count > 0);
        partition_count += topic->partition_count;

        for (int32_t i = 0; i < topic->partition_count; i++) {
            verify(topic->partitions[i].index == i);
            verify(uuid_eq(topic->partitions[i].topic_id, topic->id));
            check_partition(image, &topic->partitions[i]);
        }
    }
    verify(partition_count == image->partition_count);
}

/* The index that finds colliding topic names counts each topic once. */
static void check_name_index(const struct controller *controller)
{
    const void *count;
    size_t sum = 0;

    for (size_t at = 0; map_next(&controller->looks, &at, &count);)
        sum += (uintptr_t)count;
    verify(sum == controller->image->topics.count);
}

void controller_check(const struct controller *controller)
{
    verify(controller->settings.image == controller->image);

    /* The next operation inherits no records, rights or quota from the last one. */
    verify(controller->decided.count == 0);
    verify(controller->asker.may == NULL);
    verify(controller->observer.decided == NULL);
    verify(controller->allowance.rate == NULL);

    check_brokers(controller);
    check_topics(controller);
    check_name_index(controller);
}
