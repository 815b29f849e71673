/*
 * replaced_topics.c - a group's members join again when an undeleted topic takes the place of their topic.
 *
 * A consumer keeps its position for as long as it has a partition of the same name. In the undeleted topic it
 * would skip records, and commit over the offsets that have just returned. So the coordinator removes it, as
 * after a session timeout: its commits are rejected, and it begins again at the group's offsets.
 */
#include "broker/coordinators/group/group.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/group/classic_parts.h"
#include "broker/coordinators/group/consumer.h"
#include "broker/coordinators/group/streams.h"

#define REASON "an undeleted topic has replaced one that the group reads"

static bool has_deleted_namesake(const struct image *image, const struct topic *topic)
{
    const struct topic *deleted;

    for (size_t at = 0; map_next(&image->deleted, &at, (void *)&deleted);)
        if (str_is(topic_public_name(image, deleted), topic->name))
            return true;
    return false;
}

/* What it is assigned goes by ids, and may no longer show the name. */
static bool may_read(const struct consumer_member *member, const struct topic *topic)
{
    for (size_t i = 0; i < member->names.count; i++)
        if (strcmp(member->names.items[i], topic->name) == 0)
            return true;
    return member->regex && *member->regex;
}

static void remove_consumers(struct group *group, const struct topic *topic)
{
    struct consumer_member *member;
    bool has_removed = false;

    for (size_t at = 0; map_next(&group->consumer->members, &at, (void *)&member);)
        if (may_read(member, topic)) {
            consumer_remove(member);
            has_removed = true;
        }
    if (!has_removed)
        return;

    group_note_rebalance(group, REASON " topic=%s", topic->name);
    consumer_after_leave(group);
}

static void remove_all(struct group *group, const struct topic *topic)
{
    struct streams_member *thread;
    struct classic_member *member;

    if (group->streams) {
        for (size_t at = 0; map_next(&group->streams->members, &at, (void *)&thread);)
            streams_remove(thread, REASON);
        return;
    }

    group_note_rebalance(group, REASON " topic=%s", topic->name);
    for (size_t at = 0; map_next(&group->classic.members, &at, (void *)&member);)
        classic_remove(member, KE_UNKNOWN_MEMBER_ID);
    classic_after_leave(group);
}

/* A share group has its state by the topic's id, and its members have no position. */
static void remove_readers(struct group *group, const struct topic *topic)
{
    if (group->share || group_is_empty(group))
        return;
    if (group->consumer) {
        remove_consumers(group, topic);
        return;
    }

    struct read_topics read = {0};
    group_add_topics(group, &read);
    bool reads = topic_is_read(&read, str_of(topic->name));
    map_free(&read.names);
    if (reads)
        remove_all(group, topic);
}

void groups_topic_undeleted(struct coordinators *coordinators, const struct topic *topic)
{
    struct shard *shard;
    struct group *group;
    verify(!topic->is_deleted);
    if (!has_deleted_namesake(coordinators->settings->image, topic))
        return;

    for (size_t at = 0; map_next(&coordinators->shards[COORDINATOR_GROUP], &at, (void *)&shard);) {
        struct groups *groups = shard->state;

        for (size_t g = 0; !shard->loading && !shard->lost && map_next(&groups->by_id, &g, (void *)&group);) {
            remove_readers(group, topic);
            coordinator_write(shard);
        }
    }
}
