/* renamed_offsets.c - see renamed_offsets.h. */
#include "broker/coordinators/group/renamed_offsets.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/coordinator/partition_key.h"
#include "broker/coordinators/group/pending_offsets.h"
#include "common/bugs.h"
#include "common/marks.h"

enum { RETRY_MS = 100 };

static const struct image *image_of(const struct groups *groups)
{
    return coordinators_of(groups)->settings->image;
}

static struct group_offset *committed_at(const struct group *group, struct str topic, int32_t partition)
{
    uint8_t key[PARTITION_KEY_MAX];
    return map_get(&group->offsets, key, partition_key(topic, partition, key));
}

/* Its topic, if the offset is misplaced. */
static const struct topic *renamed_topic(const struct groups *groups, const struct group_offset *offset)
{
    const struct topic *topic = offset ? image_topic_by_id(image_of(groups), offset->topic_id) : NULL;
    return topic && strcmp(topic->name, offset->topic) != 0 ? topic : NULL;
}

/* ---- groups->misplaced: group id -> a map whose keys are the names that its misplaced offsets have ---- */

static struct map *names_of(const struct group *group)
{
    const struct map *misplaced = &group->groups->misplaced;
    return misplaced->count ? map_get_str(misplaced, str_of(group->id)) : NULL;
}

static void forget_names(struct groups *groups, struct str id)
{
    struct map *names = map_remove_str(&groups->misplaced, id);
    if (names)
        map_free(names);
    mem_free(names);
}

static void note_offset(struct group *group, struct group_offset *offset, const struct former_topics *before)
{
    /* An offset without an id would pass for one of the next topic with this name. */
    const struct topic *named = before && uuid_is_zero(offset->topic_id)
                                    ? map_get_str(&before->by_name, str_of(offset->topic))
                                    : NULL;
    if (named)
        offset_set_topic_id(offset, named->id);
    if ((before && !former_topics_have(before, offset->topic_id)) || !renamed_topic(group->groups, offset))
        return;

    struct map *names = names_of(group);
    if (!names) {
        names = mem_zalloc(sizeof *names);
        map_put_str(&group->groups->misplaced, str_of(group->id), names);
    }
    map_put_str(names, str_of(offset->topic), names);
}

/* Of the topics that were `before`, or of all topics if that is NULL. */
static void note_pending(struct group *group, const struct former_topics *before)
{
    struct group_offset *offset;
    const struct map *pending;

    for (size_t txn = 0; (pending = pending_offsets_next(group, &txn));)
        for (size_t at = 0; map_next(pending, &at, (void *)&offset);)
            note_offset(group, offset, before);
}

static void note_group(struct group *group)
{
    struct group_offset *offset;

    for (size_t at = 0; map_next(&group->offsets, &at, (void *)&offset);)
        note_offset(group, offset, NULL);
    note_pending(group, NULL);
}

static void note_topics(struct groups *groups, const struct former_topics *before)
{
    const struct topic *topic;
    struct group *group;
    offset_list offsets = {0};
    struct map in_txn = {0};

    for (size_t at = 0; map_next(&before->by_id, &at, (void *)&topic);) {
        offsets_of_topic(groups, topic, &offsets);
        for (size_t i = 0; i < offsets.count; i++)
            note_offset(offsets.items[i]->group, offsets.items[i], before);
    }
    vec_free(&offsets);

    pending_offsets_list_groups(groups, &in_txn);
    for (size_t at = 0; map_next(&in_txn, &at, (void *)&group);)
        note_pending(group, before);
    map_free(&in_txn);
}

/* ---- moving ---- */

static const struct group_offset *pending_at(const struct group *group, struct str topic, int32_t partition)
{
    uint8_t key[PARTITION_KEY_MAX];
    size_t size = partition_key(topic, partition, key);
    const struct map *pending;

    for (size_t txn = 0; (pending = pending_offsets_next(group, &txn));)
        if (map_get(pending, key, size))
            return map_get(pending, key, size);
    return NULL;
}

/* While another topic's offset has the place, it goes to the reserved name, so that two can change places. */
static void move_offset(struct group *group, struct str from, int32_t partition)
{
    const struct group_offset *offset = committed_at(group, from, partition);
    const struct topic *topic = renamed_topic(group->groups, offset);
    if (!topic)
        return;

    struct reserved_name reserved = reserved_name_of(str_of(topic->name), topic->id);
    struct str to = str_of(topic->name);
    if (renamed_topic(group->groups, committed_at(group, to, partition)) || pending_at(group, to, partition))
        to = str_of(reserved.text);
    mark_if(pending_at(group, from, partition), "undelete,transactions",
            "the offset of a renamed topic waits for a transaction");
    if (str_eq(to, from) || (pending_at(group, from, partition) && !has_bug(BUG_PENDING_LOST)))
        return;

    const struct group_offset *there = committed_at(group, to, partition);
    bool is_outdated = there && uuid_eq(there->topic_id, topic->id) && there->record > offset->record;
    if (!is_outdated && !has_bug(BUG_OFFSETS_NOT_MOVED))
        group_copy_offset(group, offset, to);
    group_forget_offset(group, from, partition);
}

struct place {
    struct str topic;
    int32_t partition;
};

static void move_once(struct group *group)
{
    VEC(struct place) places = {0};
    struct arena arena = {0};
    const struct group_offset *offset;

    for (size_t at = 0; map_next(&group->offsets, &at, (void *)&offset);)
        if (renamed_topic(group->groups, offset))
            vec_push(&places, ((struct place){arena_str(&arena, str_of(offset->topic)), offset->partition}));

    for (size_t i = 0; i < places.count && !coordinator_batch_is_full(group->groups->shard); i++)
        move_offset(group, places.items[i].topic, places.items[i].partition);
    vec_free(&places);
    arena_free(&arena);
}

void renamed_offsets_move(struct group *group)
{
    struct groups *groups = group->groups;
    if (!names_of(group) || !coordinator_writable(groups->shard))
        return;

    /* The second pass is for those that have made way. */
    move_once(group);
    move_once(group);
    coordinator_write(groups->shard);

    forget_names(groups, str_of(group->id));
    note_group(group);
}

static void move_all(struct timer *timer)
{
    struct groups *groups = container_of(timer, struct groups, renaming);
    struct coordinators *coordinators = coordinators_of(groups);
    VEC(char *) ids = {0};
    struct str id;
    const struct map *names;

    for (size_t at = 0; map_next_key(&groups->misplaced, &at, &id, (void *)&names);)
        vec_push(&ids, mem_copy_str(id));

    for (size_t i = 0; i < ids.count; i++) {
        struct group *group = group_find(groups, str_of(ids.items[i]));
        if (group)
            renamed_offsets_move(group);
        else
            forget_names(groups, str_of(ids.items[i]));
        mem_free(ids.items[i]);
    }
    vec_free(&ids);

    if (groups->misplaced.count > 0)
        timer_set(coordinators->timers, timer, env_now(coordinators->env) + RETRY_MS);
}

static void move_soon(struct groups *groups)
{
    struct coordinators *coordinators = coordinators_of(groups);

    groups->renaming.fire = move_all;
    if (groups->misplaced.count > 0)
        timer_set(coordinators->timers, &groups->renaming, env_now(coordinators->env));
}

void groups_topics_renamed(struct coordinators *coordinators, const struct former_topics *before)
{
    struct shard *shard;

    for (size_t at = 0; map_next(&coordinators->shards[COORDINATOR_GROUP], &at, (void *)&shard);)
        if (!shard->loading) {
            note_topics(shard->state, before);
            move_soon(shard->state);
        }
}

void renamed_offsets_loaded(struct groups *groups)
{
    struct group *group;

    for (size_t at = 0; map_next(&groups->by_id, &at, (void *)&group);)
        note_group(group);
    move_soon(groups);
    mark_if(groups->misplaced.count > 0, "undelete",
            "a new coordinator finds the offsets of a renamed topic");
}

void renamed_offsets_free(struct groups *groups)
{
    struct map *names;

    timer_cancel(coordinators_of(groups)->timers, &groups->renaming);
    for (size_t at = 0; map_next(&groups->misplaced, &at, (void *)&names);) {
        map_free(names);
        mem_free(names);
    }
    map_free(&groups->misplaced);
}

/* ---- while offsets are misplaced ---- */

struct misplaced_offsets renamed_offsets_find(const struct group *group, struct str topic, int32_t partition)
{
    struct misplaced_offsets found = {0};
    const struct map *names = names_of(group);
    const struct topic *wanted = names ? image_topic(image_of(group->groups), topic) : NULL;
    struct str name;
    void *unused;

    for (size_t at = 0; wanted && map_next_key(names, &at, &name, (void *)&unused);) {
        const struct group_offset *committed = committed_at(group, name, partition);
        const struct group_offset *pending = pending_at(group, name, partition);

        if (renamed_topic(group->groups, committed) == wanted)
            found.committed = committed;
        if (renamed_topic(group->groups, pending) == wanted)
            found.pending = pending;
    }
    return found;
}

bool renamed_offsets_block_commit(const struct group *group, const struct topic *topic, int32_t partition)
{
    if (!names_of(group))
        return false;

    struct str name = str_of(topic->name);
    struct misplaced_offsets own = renamed_offsets_find(group, name, partition);
    return own.committed || own.pending ||
           renamed_topic(group->groups, committed_at(group, name, partition)) ||
           renamed_topic(group->groups, pending_at(group, name, partition));
}

bool renamed_offsets_keep(const struct group *group, const struct group_offset *offset)
{
    return image_is_deleted(image_of(group->groups), offset->topic_id) ||
           renamed_topic(group->groups, offset);
}

bool renamed_offsets_hide(const struct group *group, const struct group_offset *offset)
{
    return topic_name_is_reserved(str_of(offset->topic)) || renamed_offsets_keep(group, offset);
}

bool offset_is_of_gone_topic(const struct group *group, const struct group_offset *offset,
                             const struct former_topics *gone)
{
    return former_topics_have(gone, offset->topic_id) ||
           (map_get_str(&gone->by_name, str_of(offset->topic)) &&
            !image_topic_by_id(image_of(group->groups), offset->topic_id));
}
