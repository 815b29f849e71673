/* places.c - in which of its directories a broker keeps a replica. */
#include "broker/core/replica/replicas.h"

#include <stdio.h>

void replicas_want_dir(struct replicas *replicas, const char *name, struct log_dir *dir)
{
    map_put_str(&replicas->wanted_dirs, str_of(name), dir);
}

struct log_dir *replicas_wanted_dir(const struct replicas *replicas, const char *topic, int32_t index)
{
    char name[PARTITION_NAME];
    if (replicas->wanted_dirs.count == 0)
        return NULL;

    snprintf(name, sizeof name, "%s-%d", topic, index);
    struct log_dir *dir = map_get_str(&replicas->wanted_dirs, str_of(name));
    return dir && !dir->failed && !dir->cordoned ? dir : NULL;
}

/* The controller places nothing where all are cordoned; but an operator may have told it to. */
static bool is_better(const struct log_dir *a, const struct log_dir *b)
{
    if (a->cordoned != b->cordoned)
        return b->cordoned;
    return a->full != b->full ? b->full : a->partition_count < b->partition_count;
}

struct log_dir *replicas_emptiest_dir(const struct replicas *replicas)
{
    struct log_dir *best = NULL;
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];
        if (!dir->failed && (!best || is_better(dir, best)))
            best = dir;
    }
    return best;
}

struct log_dir *replicas_choose_dir(const struct replicas *replicas, const char *topic, int32_t index)
{
    struct log_dir *wanted = replicas_wanted_dir(replicas, topic, index);
    const struct image *image = replicas->settings->image;
    const struct meta_partition *state = topic_partition(image_any_topic(image, str_of(topic)), index);
    if (!wanted && replicas->dirs.count > 1 && state && move_is_filling(state, replicas->node_id))
        wanted = moving_choose_dir(replicas);
    return wanted ? wanted : replicas_emptiest_dir(replicas);
}

struct log_dir *replicas_failed_dir(const struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->dirs.count; i++)
        if (replicas->dirs.items[i]->failed)
            return replicas->dirs.items[i];
    return NULL;
}
