/* offsets.c - committed offsets, for good or until a transaction ends; see group.h. */
#include "broker/base/metadata/rules.h"
#include "broker/coordinators/coordinator/partition_key.h"
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/mirror_marks.h"
#include "broker/coordinators/group/pending_offsets.h"
#include "broker/coordinators/group/renamed_offsets.h"
#include "broker/core/replica/wall_clock.h"
#include "common/bugs.h"
#include "common/marks.h"

/* What a transaction will commit: group id -> struct map: partition and topic -> struct group_offset. */
struct txn_offsets {
    struct map groups;
};

/* ---- the offsets of a group ---- */

static void count(const struct groups *groups, const struct group_offset *offset, int sign)
{
    enum { EXTRA = 128 }; /* Its place in a map, and what three blocks of memory cost. */
    coordinators_of(groups)->lasting_bytes[offset->pending ? LASTING_PENDING : LASTING_OFFSETS] +=
        sign * (int64_t)(sizeof *offset + EXTRA + 2 * strlen(offset->topic) + strlen(offset->metadata));
}

static void free_offset(struct groups *groups, struct group_offset *offset)
{
    if (!offset)
        return;
    if (offset->group) {
        topic_index_remove(&groups->offsets_by_name, str_of(offset->topic), &offset->by_name);
        topic_index_remove(&groups->offsets_by_id, topic_index_key(&offset->topic_id), &offset->by_id);
    }
    count(groups, offset, -1);
    mem_free(offset->topic);
    mem_free(offset->metadata);
    mem_free(offset);
}

const struct group_offset *group_committed(const struct group *group, struct str topic, int32_t partition)
{
    uint8_t key[PARTITION_KEY_MAX];
    const struct group_offset *offset = map_get(&group->offsets, key, partition_key(topic, partition, key));
    const struct topic *now =
        offset ? image_topic(coordinators_of(group->groups)->settings->image, topic) : NULL;
    bool other = now && !uuid_is_zero(offset->topic_id) && !uuid_eq(offset->topic_id, now->id);
    other |= offset && !now && renamed_offsets_hide(group, offset);
    return offset && !other ? offset : renamed_offsets_find(group, topic, partition).committed;
}

void offset_set_topic_id(struct group_offset *offset, struct uuid topic_id)
{
    struct topic_index *index = offset->group ? &offset->group->groups->offsets_by_id : NULL;
    if (uuid_eq(offset->topic_id, topic_id))
        return;

    if (index)
        topic_index_remove(index, topic_index_key(&offset->topic_id), &offset->by_id);
    offset->topic_id = topic_id;
    if (index)
        topic_index_add(index, topic_index_key(&offset->topic_id), &offset->by_id);
}

void offsets_of_topic(const struct groups *groups, const struct topic *topic, offset_list *found)
{
    topic_links links = {0};
    found->count = 0;

    topic_index_find(&groups->offsets_by_id, topic_index_key(&topic->id), &links);
    for (size_t i = 0; i < links.count; i++)
        vec_push(found, container_of(links.items[i], struct group_offset, by_id));

    topic_index_find(&groups->offsets_by_name, str_of(topic->name), &links);
    for (size_t i = 0; i < links.count; i++) {
        struct group_offset *offset = container_of(links.items[i], struct group_offset, by_name);
        if (!uuid_eq(offset->topic_id, topic->id))
            vec_push(found, offset);
    }
    vec_free(&links);
}

/* `kept` stays where it is in the map and the indexes. */
static void overwrite(const struct groups *groups, struct group_offset *kept,
                      const struct group_offset *offset)
{
    offset_set_topic_id(kept, offset->topic_id);
    count(groups, kept, -1);
    mem_free(kept->topic);
    mem_free(kept->metadata);

    struct group_offset next = *offset;
    next.by_name = kept->by_name;
    next.by_id = kept->by_id;
    *kept = next;
    count(groups, kept, 1);
}

/* Keeps the later one. Takes over what `offset` points to. */
static void keep(struct groups *groups, struct map *offsets, struct group_offset *offset)
{
    uint8_t key[PARTITION_KEY_MAX];
    size_t size = partition_key(str_of(offset->topic), offset->partition, key);
    struct group_offset *before = map_get(offsets, key, size);
    if (before && before->record > offset->record) {
        mem_free(offset->topic);
        mem_free(offset->metadata);
        return;
    }
    if (before) {
        overwrite(groups, before, offset);
        return;
    }

    struct group_offset *kept = mem_copy(offset, sizeof *offset);
    count(groups, kept, 1);
    map_put(offsets, key, size, kept);
    if (kept->group) {
        topic_index_add(&groups->offsets_by_name, str_of(kept->topic), &kept->by_name);
        topic_index_add(&groups->offsets_by_id, topic_index_key(&kept->topic_id), &kept->by_id);
    }
}

static void keep_committed(struct group *group, struct group_offset *offset)
{
    offset->group = group;
    keep(group->groups, &group->offsets, offset);
}

/* A transaction without offsets for a group neither keeps that group, nor creates it when it commits. */
static void drop_pending(struct group *group, struct txn_offsets *txn, const uint8_t *key, size_t size)
{
    struct str id = str_of(group->id);
    struct map *offsets = map_get_str(&txn->groups, id);
    if (!offsets)
        return;

    free_offset(group->groups, map_remove(offsets, key, size));
    if (offsets->count > 0)
        return;

    map_remove_str(&txn->groups, id);
    coordinators_of(group->groups)->lasting_bytes[LASTING_PENDING] -= id.size;
    map_free(offsets);
    mem_free(offsets);
}

/* With what open transactions would commit: that was written before, and compaction takes it away. */
static void drop(struct group *group, struct str topic, int32_t partition)
{
    uint8_t key[PARTITION_KEY_MAX];
    size_t size = partition_key(topic, partition, key);
    struct txn_offsets *txn;
    free_offset(group->groups, map_remove(&group->offsets, key, size));
    for (size_t at = 0; map_next(&group->groups->txns, &at, &txn);)
        drop_pending(group, txn, key, size);
}

void group_free_offsets(struct group *group)
{
    struct group_offset *offset;
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);)
        free_offset(group->groups, offset);
    map_free(&group->offsets);
}

/* ---- transactions ---- */

static void keep_for_txn(struct groups *groups, int64_t producer_id, struct str group,
                         struct group_offset *offset)
{
    struct txn_offsets *txn = map_get_int(&groups->txns, producer_id);
    if (!txn) {
        txn = mem_zalloc(sizeof *txn);
        map_put_int(&groups->txns, producer_id, txn);
    }
    struct map *offsets = map_get_str(&txn->groups, group);
    if (!offsets) {
        offsets = mem_zalloc(sizeof *offsets);
        map_put_str(&txn->groups, group, offsets);
        coordinators_of(groups)->lasting_bytes[LASTING_PENDING] += group.size;
    }
    offset->pending = offset->transactional = true;
    keep(groups, offsets, offset);
}

void offsets_on_marker(struct groups *groups, int64_t producer_id, bool commit)
{
    struct txn_offsets *txn = map_remove_int(&groups->txns, producer_id);
    struct str id;
    struct map *offsets;
    for (size_t at = 0; txn && map_next_key(&txn->groups, &at, &id, &offsets);) {
        struct group *group = commit ? group_make(groups, id) : NULL;
        struct group_offset *offset;
        for (size_t o = 0; map_next(offsets, &o, &offset);) {
            if (commit) {
                count(groups, offset, -1);
                offset->pending = false;
                if (has_bug(BUG_MARKER_DECIDES) && !groups->shard->loading)
                    offset->record = groups->shard->last_offset - 1;
                if (has_bug(BUG_LOAD_REORDERS) && groups->shard->loading)
                    offset->record = groups->shard->next_offset;
                keep_committed(group, offset);
                mem_free(offset);
            } else {
                free_offset(groups, offset);
            }
        }
        coordinators_of(groups)->lasting_bytes[LASTING_PENDING] -= id.size;
        map_free(offsets);
        mem_free(offsets);
    }
    if (txn)
        map_free(&txn->groups);
    mem_free(txn);
}

void offsets_free_txns(struct groups *groups)
{
    struct str key;
    struct txn_offsets *txn;
    for (size_t at = 0; map_next_key(&groups->txns, &at, &key, &txn);) {
        int64_t id;
        memcpy(&id, key.data, sizeof id);
        offsets_on_marker(groups, id, false);
    }
    map_free(&groups->txns);
}

static void forget_pending(struct group *group, const struct txn_offsets *txn)
{
    const struct group_offset *offset;

    /* The map goes with its last offset, so each step looks it up. */
    for (size_t at = 0;;) {
        const struct map *offsets = map_get_str(&txn->groups, str_of(group->id));
        if (!offsets || !map_next(offsets, &at, &offset))
            return;
        group_forget_offset(group, str_of(offset->topic), offset->partition);
    }
}

void pending_offsets_forget(struct group *group)
{
    const struct txn_offsets *txn;
    for (size_t at = 0; map_next(&group->groups->txns, &at, &txn);)
        forget_pending(group, txn);
}

const struct map *pending_offsets_next(const struct group *group, size_t *at)
{
    const struct txn_offsets *txn;
    const struct map *offsets = NULL;
    while (!offsets && map_next(&group->groups->txns, at, &txn))
        offsets = map_get_str(&txn->groups, str_of(group->id));
    return offsets;
}

void pending_offsets_list_groups(const struct groups *groups, struct map *found)
{
    const struct txn_offsets *txn;
    const struct map *offsets;
    struct str id;

    for (size_t at = 0; map_next(&groups->txns, &at, &txn);)
        for (size_t next = 0; map_next_key(&txn->groups, &next, &id, &offsets);)
            if (group_find(groups, id))
                map_put_str(found, id, group_find(groups, id));
}

bool group_is_unstable(const struct group *group, struct str topic, int32_t partition)
{
    uint8_t key[PARTITION_KEY_MAX];
    size_t size = partition_key(topic, partition, key);
    struct txn_offsets *txn;
    for (size_t at = 0; map_next(&group->groups->txns, &at, &txn);) {
        const struct map *offsets = map_get_str(&txn->groups, str_of(group->id));
        if (offsets && (topic.size < 0 || map_get(offsets, key, size)))
            return true;
    }
    return topic.size >= 0 && renamed_offsets_find(group, topic, partition).pending;
}

/* ---- committing ---- */

int16_t group_check_commit(struct group *group, const struct commit_right *right)
{
    const struct classic *classic = &group->classic;
    if (has_bug(BUG_OLD_OWNER_COMMITS))
        return KE_NONE;
    if (group->share) /* How far it is stands in its ledgers. */
        return KE_GROUP_ID_NOT_FOUND;
    bool named = right->generation >= 0 || !str_empty(right->member_id) || right->instance_id.size >= 0;
    if ((group->consumer || group->streams) && right->generation < 0 &&
        (group_is_empty(group) || (right->txn && !named)))
        return KE_NONE;
    if (group->streams) {
        if (streams_find(group, right->member_id) && right->old && !right->txn)
            return KE_UNSUPPORTED_VERSION;
        return streams_check_member(group, right->member_id, right->generation);
    }
    if (group->consumer) {
        const struct consumer_member *member = consumer_find(group, right->member_id);
        if (member && !member->classic_session_ms && right->old && !right->txn)
            return KE_UNSUPPORTED_VERSION;
        return consumer_check_member(group, right->member_id, right->generation);
    }
    if (right->generation < 0 && classic->state == CLASSIC_EMPTY)
        return KE_NONE; /* Whoever keeps offsets here without being a member. */
    if (!named)         /* Older transactional producers cannot name the member for which they commit. */
        return right->txn ? KE_NONE : KE_UNKNOWN_MEMBER_ID;
    int16_t error = classic_check_member(group, right->member_id, right->instance_id);
    if (error)
        return error;
    if (right->generation != classic->generation)
        return KE_ILLEGAL_GENERATION;
    if (!right->txn && classic->state == CLASSIC_COMPLETING)
        return KE_REBALANCE_IN_PROGRESS;
    if (!right->txn)
        classic_heard(map_get_str(&classic->members, right->member_id));
    return KE_NONE;
}

bool group_had(const struct group *group, struct str member_id, int32_t epoch, const struct topic *topic,
               int32_t partition)
{
    if (group->streams)
        return streams_had(group, member_id, epoch, str_of(topic->name), partition);
    const struct consumer_member *member = consumer_find_late(group, member_id, epoch);
    return member && consumer_had(member, partition_of(topic->id, partition), epoch);
}

static void put_offset(struct group *group, struct group_offset *offset)
{
    struct offset_commit_key key = {str_of(group->id), str_of(offset->topic), offset->partition};
    struct offset_commit_value value = {.offset = offset->offset,
                                        .leader_epoch = offset->leader_epoch,
                                        .metadata = str_of(offset->metadata),
                                        .commit_timestamp = offset->commit_ms,
                                        .expire_timestamp = offset->expire_ms,
                                        .topic_id = offset->topic_id};
    /* Only version 1 has a time of its own at which the offset goes; the topic's id came with version 4. */
    offset->record = coordinator_put(group->groups->shard, &offset_commit_key_message, &key,
                                     &offset_commit_value_message, offset->expire_ms >= 0 ? 1 : 4, &value);
}

void group_copy_offset(struct group *group, const struct group_offset *offset, struct str topic)
{
    struct group_offset copy = *offset;
    copy.topic = mem_copy_str(topic);
    copy.metadata = mem_copy_str(str_of(offset->metadata));
    copy.expire_ms = -1; /* The record has to have the topic's id. */

    put_offset(group, &copy);
    keep_committed(group, &copy);
}

void group_commit(struct group *group, const struct commit *commit)
{
    struct groups *groups = group->groups;
    struct group_offset offset = {.topic = mem_copy_str(commit->topic),
                                  .topic_id = commit->topic_id,
                                  .partition = commit->partition,
                                  .offset = commit->offset,
                                  .leader_epoch = commit->leader_epoch,
                                  .metadata =
                                      mem_copy_str(commit->metadata.size < 0 ? STR("") : commit->metadata),
                                  .commit_ms = replicas_stamp(coordinators_of(groups)->replicas),
                                  .expire_ms = commit->expire_ms};
    if (!commit->by_mirror)
        mirror_mark_own(group, commit->topic, commit->partition);
    put_offset(group, &offset);
    if (commit->producer_id >= 0 && !has_bug(BUG_OFFSETS_AT_ONCE))
        keep_for_txn(groups, commit->producer_id, str_of(group->id), &offset);
    else
        keep_committed(group, &offset);
}

void group_forget_offset(struct group *group, struct str topic, int32_t partition)
{
    struct offset_commit_key key = {str_of(group->id), topic, partition};
    coordinator_put(group->groups->shard, &offset_commit_key_message, &key, NULL, 0, NULL);
    drop(group, topic, partition);
}

/*
 * When the time until it is forgotten begins; -1: not while the group is as it is. Who has read and committed
 * all there was a month ago must find that again when he comes back from a restart.
 */
static int64_t expiry_base(const struct group *group, const struct group_offset *offset,
                           const struct read_topics *read)
{
    const struct classic *classic = &group->classic;
    bool new = group->consumer || group->streams;
    if (!new && !classic->protocol_type && classic->generation == 0) /* It never had members. */
        return offset->commit_ms;
    if (new ? group_is_empty(group) : classic->state == CLASSIC_EMPTY) {
        int64_t since_ms = new ? group->epoch_ms : classic->since_ms;
        return since_ms > offset->commit_ms ? since_ms : offset->commit_ms;
    }
    if (!new && (classic->state != CLASSIC_STABLE || !str_is(str_of(classic->protocol_type), "consumer")))
        return -1;
    return topic_is_read(read, str_of(offset->topic)) ? -1 : offset->commit_ms;
}

/* Old versions of OffsetCommit give an offset a retention of its own. */
static bool own_retention_has_passed(const struct group *group, const struct group_offset *offset)
{
    const struct replicas *replicas = coordinators_of(group->groups)->replicas;
    return wall_clock_for_retention(replicas, offset->expire_ms - offset->commit_ms) >= offset->expire_ms;
}

void group_expire_offsets(struct group *group, int64_t wall_ms)
{
    int64_t keep_ms =
        cluster_setting_int(coordinators_of(group->groups)->settings, "offsets.retention.minutes") * 60000;
    struct group_offset *offset;
    struct read_topics read = {0};
    bool asked = false;
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);) {
        if (offset->expire_ms >= 0 ? !own_retention_has_passed(group, offset)
                                   : wall_ms - offset->commit_ms < keep_ms)
            continue; /* Whatever the group does. */
        if (!asked)
            group_add_topics(group, &read);
        asked = true;
        int64_t base = expiry_base(group, offset, &read);
        bool old = base >= 0 && (offset->expire_ms >= 0 || wall_ms - base >= keep_ms);
        if (old && !group_is_unstable(group, str_of(offset->topic), offset->partition) &&
            !renamed_offsets_keep(group, offset))
            group_forget_offset(group, str_of(offset->topic), offset->partition);
    }
    map_free(&read.names);
}

void offsets_replay(struct groups *groups, const struct offset_commit_key *key,
                    const struct offset_commit_value *value, const struct record *record,
                    const struct record_batch *batch)
{
    if (!value) {
        struct group *group = group_find(groups, key->group);
        if (group)
            drop(group, key->topic, key->partition);
        return;
    }
    struct group_offset offset = {.topic = mem_copy_str(key->topic),
                                  .topic_id = value->topic_id,
                                  .partition = key->partition,
                                  .offset = value->offset,
                                  .leader_epoch = value->leader_epoch,
                                  .metadata = mem_copy_str(value->metadata),
                                  .commit_ms = coordinator_time(value->commit_timestamp),
                                  .expire_ms = value->expire_timestamp,
                                  .record = record->offset};
    struct group *group = group_make(groups, key->group); /* Who wants stable offsets has to hear of it. */
    mark_if(batch->attributes & BATCH_TRANSACTIONAL, "transactions",
            "a new coordinator replays a transactional offset commit");
    if (batch->attributes & BATCH_TRANSACTIONAL)
        keep_for_txn(groups, batch->producer_id, str_of(group->id), &offset);
    else
        keep_committed(group, &offset);
}
