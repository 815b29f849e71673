/* strays.c - see strays.h. */
#include "broker/core/replica/strays.h"

#include "broker/core/replica/aside.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "common/prng.h"
#include "storage/partition_metadata.h"

#include <stdio.h>

enum { FILE_NAME_MAX = 255, ID_DIGITS = 32, SHORT_ID_DIGITS = 16 };

/* ---- names ---- */

int32_t strays_index_of(struct str name)
{
    int32_t first = name.size;
    int64_t index = 0;
    while (first > 0 && name.data[first - 1] >= '0' && name.data[first - 1] <= '9')
        first--;
    if (first < 2 || first == name.size || name.data[first - 1] != '-' ||
        (name.data[first] == '0' && first + 1 < name.size))
        return -1;
    for (int32_t at = first; at < name.size && index <= INT32_MAX; at++)
        index = index * 10 + (name.data[at] - '0');
    return index <= INT32_MAX ? (int32_t)index : -1;
}

/* What precedes the last dot. */
static struct str stem_of(const char *name)
{
    const char *dot = strrchr(name, '.');
    return (struct str){name, dot ? (int32_t)(dot - name) : 0};
}

bool strays_has_suffix(const char *name, const char *suffix)
{
    struct str stem = stem_of(name);
    if (stem.size == 0 || !text_ends_with(name, suffix))
        return false;
    /* Earlier versions shortened a long name at its end, and kept "-future" in the stem. */
    const char *id = name + stem.size + 1;
    return strays_index_of(stem) >= 0 ||
           (strspn(id, "0123456789abcdef") == SHORT_ID_DIGITS && strcmp(id + SHORT_ID_DIGITS, suffix) == 0);
}

/* Kafka does not start with a directory whose name lacks the partition's number. */
void strays_path(const struct replicas *replicas, const struct log_dir *dir, const char *name,
                 const char *ending, char path[SEGMENT_PATH_MAX])
{
    struct prng prng;
    struct str stem = text_ends_with(name, "-future") ? stem_of(name) : str_of(name);
    int topic_size = stem.size;
    while (topic_size > 0 && name[--topic_size] != '-')
        continue;
    int index_size = stem.size - topic_size;
    int room = FILE_NAME_MAX - index_size - ID_DIGITS - (int)strlen(ending) - (int)strlen(".-");
    replicas->env->ops->random(replicas->env, &prng.state, sizeof prng.state);
    unsigned long long high = prng_next(&prng), low = prng_next(&prng);
    int size = snprintf(path, SEGMENT_PATH_MAX, "%s/%.*s%.*s.%016llx%016llx-%s", dir->path,
                        min_of(topic_size, room), name, index_size, name + topic_size, high, low, ending);
    verify(size > 0 && size < SEGMENT_PATH_MAX);
}

/* ---- what a directory holds ---- */

struct contents {
    struct disk *disk;
    char path[SEGMENT_PATH_MAX];
    bool has_records;
};

static void note_file(void *context, const char *name)
{
    struct contents *contents = context;
    char path[SEGMENT_PATH_MAX + FILE_NAME_MAX + 1];
    struct file *file = NULL;
    if (contents->has_records || segment_name_offset(name) < 0 ||
        !(text_ends_with(name, ".log") || text_ends_with(name, ".log.swap")))
        return;
    contents->has_records = snprintf(path, sizeof path, "%s/%s", contents->path, name) < 0 ||
                            contents->disk->ops->open(contents->disk, path, FILE_READ_ONLY, &file) ||
                            file->ops->size(file) > 0;
    file_unref(file);
}

bool strays_may_hold_records(const struct log_dir *dir, const char *name)
{
    struct contents contents = {.disk = dir->disk};
    log_dir_path(dir, name, contents.path);
    enum err err = dir->disk->ops->list(dir->disk, contents.path, note_file, &contents);
    return err ? err != ERR_MISSING : contents.has_records;
}

bool strays_future_is_orphan(const struct replicas *replicas, const struct log_dir *dir, const char *name)
{
    char path[SEGMENT_PATH_MAX];
    struct uuid topic_id;
    log_dir_path(dir, name, path);
    const struct partition *current = partition_metadata_read(dir->disk, path, NULL, &topic_id)
                                          ? NULL
                                          : replicas_find(replicas, topic_id, strays_index_of(stem_of(name)));
    return !(current && current->log) && strays_may_hold_records(dir, name);
}

/* ---- at a start ---- */

static void note_dropped(struct replicas *replicas, struct uuid topic_id, int32_t index)
{
    struct partition *partition = replicas_find(replicas, topic_id, index);
    const struct topic *topic = replicas_assigned_topic(replicas, topic_id, index);
    if (!partition || !topic)
        return;

    /* This broker was down, so it has received nothing in a reassignment that was added meanwhile. */
    const struct meta_partition *state = &topic->partitions[index];
    partition->was_current = !partition->dropped && aside_is_current(replicas, state);
    partition->dropped = true;
}

/* An earlier process has acted on older records. A directory that is here all the same was put back. */
void strays_note_record(struct replicas *replicas, const struct meta_record *record)
{
    const struct image *image = replicas->settings->image;
    if (record->type == META_TOPIC_GONE)
        aside_topic_deleted(replicas, record->topic.id);
    if (image->next_offset < replicas->first_new_offset)
        return;
    if (record->type == META_PARTITION && !ids_has(&record->partition.replicas, replicas->node_id))
        note_dropped(replicas, record->partition.topic_id, record->partition.index);
    const struct topic *gone =
        record->type == META_TOPIC_GONE ? image_topic_by_id(image, record->topic.id) : NULL;
    for (int32_t i = 0; gone && i < gone->partition_count; i++)
        note_dropped(replicas, gone->id, i);
}

/* 2 for the topic's name, 1 for one that it had before it was deleted or undeleted, and otherwise 0. */
static int name_rank(const struct replicas *replicas, const struct topic *topic, struct str name)
{
    if (str_is(name, topic->name))
        return 2;
    return topic_name_is_reserved(name) || str_eq(name, topic_public_name(replicas->settings->image, topic));
}

/* Of two names with the same topic id, the topic's own is the replica and the other one a copy. */
static void prefer_own_name(struct replicas *replicas, const struct unclaimed *other)
{
    const struct topic *topic = replicas_assigned_topic(replicas, other->topic_id, other->index);
    struct partition *copy = replicas_find(replicas, other->topic_id, other->index);
    struct str name = {other->name, other->topic_size};
    if (!topic ||
        name_rank(replicas, topic, name) <= (copy ? name_rank(replicas, topic, str_of(copy->home)) : 0)) {
        replicas_set_aside(replicas, other->dir, other->name, true);
        return;
    }
    if (copy)
        partition_disown(copy);
    map_remove_str(&replicas->missing, str_of(other->name));
    partition_begin_log(partition_add(replicas, other->dir, name, other->topic_id, other->index), false);
}

/* Is a partition of the same name, in another topic, assigned to this broker? */
static bool has_successor(const struct partition *partition)
{
    const struct topic *topic = image_topic(partition->replicas->settings->image, str_of(partition->topic));
    return topic && replicas_assigned_topic(partition->replicas, topic->id, partition->index);
}

void strays_sort_out(struct replicas *replicas)
{
    struct partition *partition;
    verify(!replicas->settled);
    for (size_t i = 0; i < replicas->unclaimed.count; i++) {
        const struct unclaimed *other = &replicas->unclaimed.items[i];
        if (!uuid_is_zero(other->topic_id) && !other->dir->failed)
            prefer_own_name(replicas, other);
    }
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        if (replicas_assigned_topic(replicas, partition->topic_id, partition->index))
            continue;
        if (has_bug(BUG_NAME_INHERITS) && has_successor(partition))
            continue;
        if (!partition->dropped) {
            aside_remove_replica(partition, false, true);
            continue;
        }
        log_event(replicas->logger, LOG_INFO, "replica",
                  "removed a replica that was deleted or reassigned while this broker was down",
                  "topic=%s partition=%d", partition->topic, partition->index);
        aside_remove_replica(partition, partition->was_current, false);
    }
}

void strays_rename_unclaimed(struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->unclaimed.count; i++) {
        const struct unclaimed *found = &replicas->unclaimed.items[i];
        const struct partition *owner =
            replicas_find_named(replicas, (struct str){found->name, found->topic_size}, found->index);
        if (uuid_is_zero(found->topic_id) && !found->dir->failed && !(owner && owner->dir == found->dir) &&
            strays_may_hold_records(found->dir, found->name))
            replicas_set_aside(replicas, found->dir, found->name, true);
    }
    strays_free(replicas);
}

void strays_free(struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->unclaimed.count; i++)
        mem_free(replicas->unclaimed.items[i].name);
    vec_free(&replicas->unclaimed);
}

/* ---- after a snapshot ---- */

void strays_topic_missing(struct replicas *replicas, const struct topic *topic)
{
    const struct image *image = replicas->settings->image;
    /* Deleting a topic raises fresh_epoch above its leader epochs. */
    bool deleted = true;
    for (int32_t i = 0; i < topic->partition_count; i++)
        deleted &= topic->partitions[i].leader_epoch < image->fresh_epoch;
    if (deleted) {
        replicas_topic_gone(replicas, topic);
        return;
    }
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *partition = replicas_find(replicas, topic->id, i);
        if (partition)
            partition_disown(partition);
    }
}
