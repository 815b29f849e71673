/* mirror_marks.c - see mirror_marks.h. */
#include "broker/coordinators/group/mirror_marks.h"

#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/rules.h"
#include "common/bugs.h"

enum { MARK_BYTES = 192 }; /* With its place in the map, and without the group's id. */

struct kept_mark {
    mirror_mark value;
    int64_t used_ms; /* When it was last set or loaded. */
};

static struct buf pack(struct mirror_mark_key key)
{
    struct buf packed = {0};

    buf_put(&packed, &key.topic_id, sizeof key.topic_id);
    buf_put(&packed, &key.partition, sizeof key.partition);
    buf_put(&packed, key.group.data, (size_t)key.group.size);
    return packed;
}

static struct mirror_mark_key unpack(struct str packed)
{
    enum { HEAD = sizeof(struct uuid) + sizeof(int32_t) };
    struct mirror_mark_key key = {.group = {packed.data + HEAD, packed.size - HEAD}};

    memcpy(&key.topic_id, packed.data, sizeof key.topic_id);
    memcpy(&key.partition, packed.data + sizeof key.topic_id, sizeof key.partition);
    return key;
}

const mirror_mark *mirror_mark_find(const struct groups *groups, struct mirror_mark_key key)
{
    struct buf packed = pack(key);
    const struct kept_mark *mark = map_get(&groups->mirror_marks, packed.data, packed.size);

    buf_free(&packed);
    return mark ? &mark->value : NULL;
}

/* A null value removes it. */
static void keep(struct groups *groups, struct mirror_mark_key key, const mirror_mark *value)
{
    struct coordinators *coordinators = coordinators_of(groups);
    struct map *marks = &groups->mirror_marks;
    struct buf packed = pack(key);
    int64_t before = (int64_t)marks->count;

    if (value) {
        struct kept_mark mark = {*value, env_now(coordinators->env)};
        mem_free(map_put(marks, packed.data, packed.size, mem_copy(&mark, sizeof mark)));
    } else {
        mem_free(map_remove(marks, packed.data, packed.size));
    }

    coordinators->lasting_bytes[LASTING_OFFSETS] +=
        ((int64_t)marks->count - before) * (MARK_BYTES + key.group.size);
    buf_free(&packed);
}

void mirror_mark_set(struct groups *groups, struct mirror_mark_key key, mirror_mark value)
{
    const mirror_mark *before = mirror_mark_find(groups, key);

    if (!before || before->source_offset != value.source_offset ||
        before->copied_offset != value.copied_offset || before->group_epoch != value.group_epoch)
        coordinator_put(groups->shard, &mirror_mark_key_message, &key, &mirror_mark_value_message, 0, &value);
    keep(groups, key, &value);
}

void mirror_mark_remove(struct groups *groups, struct mirror_mark_key key)
{
    coordinator_put(groups->shard, &mirror_mark_key_message, &key, NULL, 0, NULL);
    keep(groups, key, NULL);
}

static bool is_mirrored(const struct image *image, const struct topic *topic)
{
    if (!topic)
        return false;

    struct mirrored_topic mirrored = image_mirrored_topic(image, str_of(topic->name));
    return mirrored_is_read_only(&mirrored);
}

void mirror_mark_own(struct group *group, struct str topic, int32_t partition)
{
    const struct image *image = coordinators_of(group->groups)->settings->image;
    const struct topic *known = image->mirror_count ? image_topic(image, topic) : NULL;

    if (!is_mirrored(image, known) || has_bug(BUG_RESET_UNMARKED))
        return;

    struct mirror_mark_key key = {str_of(group->id), known->id, partition};
    const struct group_offset *copied = group_committed(group, topic, partition);
    if (!mirror_mark_find(group->groups, key))
        mirror_mark_set(
            group->groups, key,
            (mirror_mark){.source_offset = -1,
                          .copied_offset = copied ? copied->offset + (copied->offset < INT64_MAX) : 0});
}

void mirror_marks_replay(struct groups *groups, const struct record *record, struct arena *arena)
{
    const struct mirror_mark_key *key = coordinator_decode(&mirror_mark_key_message, record->key, arena);
    const mirror_mark *value = coordinator_decode(&mirror_mark_value_message, record->value, arena);

    if (key && (value || record->value.size < 0))
        keep(groups, *key, value);
}

static bool is_needed(const struct groups *groups, struct mirror_mark_key key, const struct kept_mark *mark)
{
    const struct coordinators *coordinators = coordinators_of(groups);
    const struct image *image = coordinators->settings->image;
    int64_t keep_ms = cluster_setting_int(coordinators->settings, "offsets.retention.minutes") * 60000;

    return is_mirrored(image, image_topic_by_id(image, key.topic_id)) &&
           (group_find(groups, key.group) || env_now(coordinators->env) - mark->used_ms < keep_ms);
}

void mirror_marks_expire(struct groups *groups)
{
    const struct kept_mark *mark;
    struct str packed;

    if (!groups->mirror_marks.count || !replicas_are_informed(coordinators_of(groups)->replicas))
        return;

    for (size_t at = 0; map_next_key(&groups->mirror_marks, &at, &packed, &mark);)
        if (!coordinator_batch_is_full(groups->shard) && !is_needed(groups, unpack(packed), mark))
            mirror_mark_remove(groups, unpack(packed));
}

void mirror_marks_free(struct groups *groups)
{
    const struct kept_mark *mark;
    struct str packed;

    for (size_t at = 0; map_next_key(&groups->mirror_marks, &at, &packed, &mark);)
        keep(groups, unpack(packed), NULL);
    map_free(&groups->mirror_marks);
}
