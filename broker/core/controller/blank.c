/* blank.c - which directory holds each replica, and which replicas are blank; see directories.h. */
#include "broker/base/metadata/large.h"
#include "broker/core/controller/directories.h"

#include "common/bugs.h"

#include <stdio.h>

static struct replica_directory range_of(const struct meta_broker *broker)
{
    struct replica_directory range = {0};
    for (int32_t i = 0; i < broker->directory_count; i++)
        range = directory_widen(range, broker->directory_numbers[i]);
    return range;
}

static bool has_directory(const struct meta_broker *broker, struct replica_directory directory)
{
    for (int32_t i = 0; i < broker->directory_count; i++)
        if (directory_may_be(directory, broker->directory_numbers[i]))
            return true;
    return false;
}

/* ---- a registration ---- */

/* A replica that was never reported may have records all the same, in the directory that is missing. */
static bool review_replica(struct controller *controller, struct meta_partition *next,
                           const struct meta_broker *broker, const struct directory_change *change)
{
    struct replica_directory directory = replica_directory_of(next, broker->id);
    bool is_blank = ids_has(&next->blank, broker->id);
    bool takes_range =
        !directory_is_recorded(directory) && !is_blank && directory_is_recorded(change->before);
    if (takes_range) {
        directory = change->before;
        directory.is_presumed = true;
        replica_directory_set(next, broker->id, directory);
    }

    if (is_blank || !directory_is_recorded(directory) || has_directory(broker, directory))
        return takes_range;
    controller_note_blank(controller, next, broker->id);
    return true;
}

void directories_review_replicas(struct controller *controller, int32_t broker_id,
                                 const struct directory_change *change)
{
    const struct meta_broker *broker = image_broker(controller->image, broker_id);
    const struct topic *topic;
    int64_t blank = 0, offline = 0;
    char example[TOPIC_NAME_MAX + sizeof "-2147483647"] = "";
    if (!change->is_known || has_bug(BUG_ANY_DIRECTORY_COUNTS))
        return;

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            if (!ids_has(&topic_scan(topic, i)->replicas, broker_id))
                continue;
            struct meta_partition next = topic->partitions[i];
            if (!review_replica(controller, &next, broker, change))
                continue;

            controller_settle(controller, topic, &next, ELECT_NEEDED);
            topic = image_topic_by_id(controller->image, next.topic_id);
            if (!ids_has(&next.blank, broker_id))
                continue;

            if (blank++ == 0 || (next.leader < 0 && offline == 0))
                snprintf(example, sizeof example, "%s-%d", topic->name, i);
            offline += next.leader < 0;
        }

    if (blank)
        log_event(
            controller->logger, LOG_WARN, "controller",
            "a broker lacks the log directories of some replicas, which are blank until they have caught "
            "up or their directory returns; `cairn doctor` says what to do for offline partitions",
            "broker=%d like=%s replicas=%lld offline=%lld", broker_id, example, (long long)blank,
            (long long)offline);
}

/* ---- AssignReplicasToDirs ---- */

bool directories_handle(const struct controller *controller, int32_t broker_id, struct uuid directory)
{
    if (uuid_eq(directory, DIRECTORY_UNASSIGN) || uuid_eq(directory, DIRECTORY_MOVING))
        return true;
    return image_checks_nodes(controller->image) &&
           (uuid_eq(directory, DIRECTORY_BLANK) ||
            broker_directory_number(image_broker(controller->image, broker_id), directory));
}

/* The broker has a durable log of the replica in that directory. */
static void take_directory(struct controller *controller, struct meta_partition *next, int32_t broker_id,
                           uint16_t number)
{
    struct replica_directory recorded = replica_directory_of(next, broker_id);
    struct replica_directory exact = directory_widen((struct replica_directory){0}, number);
    if (directory_is_recorded(recorded) && !directory_may_be(recorded, number)) {
        controller_note_blank(controller, next, broker_id);
        return;
    }

    exact.is_filling =
        ids_has(&next->blank, broker_id) && (recorded.is_filling || !directory_is_recorded(recorded));
    if (!exact.is_filling)
        ids_remove(&next->blank, broker_id);
    replica_directory_set(next, broker_id, exact);
}

/* Only a leader can stand in for what the replica had. Until there is one, its directory may still return. */
static void unassign(struct meta_partition *next, int32_t broker_id)
{
    if (next->leader < 0 || !ids_has(&next->blank, broker_id))
        return;

    ids_remove(&next->last_eligible, broker_id);
    replica_directory_set(next, broker_id, (struct replica_directory){0});
}

/* Whichever directory a crash leaves the replica in, or an operator has put it into, it is recognized. */
static void allow_move(struct meta_partition *next, const struct meta_broker *broker)
{
    struct replica_directory recorded = replica_directory_of(next, broker->id), range = range_of(broker);
    if (!directory_is_recorded(recorded))
        return;

    range.is_filling = recorded.is_filling;
    replica_directory_set(next, broker->id, range);
}

void directories_assign(struct controller *controller, struct meta_partition *next, int32_t broker_id,
                        struct uuid directory)
{
    const struct meta_broker *broker = image_broker(controller->image, broker_id);
    verify(ids_has(&next->replicas, broker_id));

    if (uuid_eq(directory, DIRECTORY_BLANK))
        controller_note_blank(controller, next, broker_id);
    else if (uuid_eq(directory, DIRECTORY_UNASSIGN))
        unassign(next, broker_id);
    else if (uuid_eq(directory, DIRECTORY_MOVING))
        allow_move(next, broker);
    else
        take_directory(controller, next, broker_id, broker_directory_number(broker, directory));
}

/* ---- every change of a partition ---- */

void directories_settle(const struct meta_partition *old, struct meta_partition *next)
{
    struct meta_partition source = *next;
    source.replicas = old->replicas;
    memset(next->directories, 0, sizeof next->directories);

    for (int32_t i = 0; i < next->replicas.count; i++) {
        int32_t id = next->replicas.ids[i];
        struct replica_directory directory = replica_directory_of(&source, id);

        /* An operator has elected a blank replica: whatever it has, wherever that is, counts from here on. */
        bool is_accepted = id == next->leader && ids_has(&next->blank, id) && !directory.is_filling;
        if (next->leader >= 0 && ids_has(&next->isr, id))
            ids_remove(&next->blank, id);

        directory.is_filling = directory.is_filling && ids_has(&next->blank, id);
        if (!is_accepted)
            next->directories[i] = directory;
    }
}
