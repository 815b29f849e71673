/* undelete.c - see undelete.h. */
#include "tests/sim/storage/undelete.h"

#include "broker/base/metadata/deleted_topics.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

#include <stdio.h>

enum { KEPT_MS = 8000, SCRIPT_KEPT_MS = 3600000, NAMES = 2, PERMANENT_ONE_IN = 8, US_PER_MS = 1000 };

/* A node stamps a deletion before it is committed, which a failover can delay. */
enum { COMMIT_DELAY_MS = KEPT_MS / 2 };

void undelete_settings(const struct plan *plan, struct buf *out)
{
    int kept_ms = plan->script ? SCRIPT_KEPT_MS : KEPT_MS;
    buf_printf(out, DELETED_RETENTION "=%d\n", plan_has(plan, WITH_UNDELETE) ? kept_ms : 0);
}

bool undelete_is_kept(const struct world *world, struct uuid topic_id)
{
    return plan_has(&world->plan, WITH_UNDELETE) &&
           map_get(&world->truth->deleted, &topic_id, sizeof topic_id);
}

const struct inode *undelete_find_file(const struct sim_disk *disk, const char *path)
{
    const struct inode *inode = sim_disk_find(disk, path);
    const struct node *node = inode ? NULL : broker_node(disk->machine);
    const struct partition *partition;

    for (size_t at = 0; node && node->replicas.renames.batch &&
                        map_next(&node->replicas.partitions, &at, (void *)&partition);) {
        size_t size = partition->log && partition->other_home ? strlen(partition->log->dir) : 0;
        if (!size || strncmp(path, partition->log->dir, size) != 0 || (path[size] && path[size] != '/'))
            continue;

        char former[SEGMENT_PATH_MAX];
        (void)snprintf(former, sizeof former, "%s/%s-%d%s", partition->dir->path, partition->other_home,
                       partition->index, path + size);
        return sim_disk_find(disk, partition->log->dir) ? NULL : sim_disk_find(disk, former);
    }
    return inode;
}

/* ---- the admin client ---- */

void *undelete_request(struct world *world, struct arena *arena)
{
    deleted_topic_list list = image_deleted_topics(brokers_image(world));
    struct alter_deleted_topic_request *request = NULL;

    if (list.count > 0) {
        const struct deleted_topic *deleted = &list.items[world_draw(world, list.count)];
        request = wire_new(arena, alter_deleted_topic_request);
        request->name = arena_str(arena, deleted->name);
        request->topic_id = deleted->topic->id;
    }
    vec_free(&list);
    if (!request)
        return NULL;

    if (world_draw(world, PERMANENT_ONE_IN) == 0) {
        request->action = DELETED_TOPIC_DELETE_PERMANENTLY;
        map_put(&world->truth->purged, &request->topic_id, sizeof request->topic_id, world);
        return request;
    }

    /* With so few names one topic often replaces another. */
    request->action = DELETED_TOPIC_UNDELETE;
    request->new_name = arena_printf(arena, "back%d", (int)world_draw(world, NAMES));
    request->replace = true;
    return request;
}

int16_t undelete_error(const void *response)
{
    int16_t error = ((const struct alter_deleted_topic_response *)response)->error_code;

    /* It has expired, an earlier try has worked, or retention would take all of its records. */
    bool has_cause = error == KE_UNKNOWN_TOPIC_ID || error == KE_INVALID_CONFIG;
    return has_cause || error == KE_NOT_CONTROLLER ? KE_NONE : error;
}

bool undelete_lacks_room(const struct world *world, const struct alter_deleted_topic_response *response)
{
    return response->error_code == KE_POLICY_VIOLATION && plan_has(&world->plan, WITH_FULL_DISKS) &&
           excused(str_contains_any_case(response->error_message, STR("% full")),
                   "A1: a full disk could not keep the replaced topic");
}

/* ---- checks ---- */

static void check_wait(const struct world *world, const struct topic *topic)
{
    const struct image *image = brokers_image(world);
    int64_t deleted_us = (intptr_t)map_get(&world->truth->kept, &topic->id, sizeof topic->id);
    int64_t kept_ms = (world->now_us - deleted_us) / US_PER_MS;
    if (world->plan.script || kept_ms >= KEPT_MS - COMMIT_DELAY_MS ||
        map_get(&world->truth->purged, &topic->id, sizeof topic->id) ||
        image_config(image, RESOURCE_DELETED_TOPIC, STR(""), DELETED_KEY_FULL_DISK))
        return;

    /* By the time that was stamped, whenever that was committed. */
    int64_t stamped_ms = image_deleted_topic(image, topic).time_ms;
    int64_t latest_ms = 0;
    for (int i = 1; i <= world->plan.nodes; i++) {
        int64_t wall_ms = world_wall_ms(world) + world->machines[i].skew_ms;
        latest_ms = wall_ms > latest_ms ? wall_ms : latest_ms;
    }

    if (!excused(latest_ms - stamped_ms >= KEPT_MS,
                 "Z2: the deletion was committed late, or clocks are ahead"))
        world_fail(world, "Z2", "%s is deleted permanently after %lld ms", topic->name, (long long)kept_ms);
}

static struct buf key_of_name(struct uuid topic_id, struct str name)
{
    struct buf key = {0};
    buf_put(&key, &topic_id, sizeof topic_id);
    buf_put(&key, name.data, (size_t)name.size);
    return key;
}

static void note_name(struct world *world, struct uuid topic_id, struct str name)
{
    struct buf key = key_of_name(topic_id, name);
    map_put(&world->truth->later_names, key.data, key.size, world);
    buf_free(&key);
}

bool undelete_gave_name(const struct world *world, struct uuid topic_id, struct str name)
{
    struct buf key = key_of_name(topic_id, name);
    bool was_given = map_get(&world->truth->later_names, key.data, key.size) != NULL;
    buf_free(&key);
    return was_given;
}

void undelete_on_metadata(struct world *world, const struct meta_record *record)
{
    if (record->type != META_TOPIC_RENAMED && record->type != META_TOPIC_GONE)
        return;

    const struct topic *topic = image_topic_by_id(brokers_image(world), record->topic.id);
    if (topic->is_deleted && record->type == META_TOPIC_RENAMED)
        note_name(world, topic->id, record->topic.name);

    if (topic->is_deleted && record->type == META_TOPIC_GONE)
        check_wait(world, topic);
    else if (topic->is_deleted)
        world_exercise(world, WITH_UNDELETE);
    else if (record->type == META_TOPIC_RENAMED) /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
        map_put(&world->truth->kept, &topic->id, sizeof topic->id, (void *)(intptr_t)world->now_us);
}

void undelete_check_metadata(const struct world *world, const struct metadata_response_topic *topic)
{
    if (topic_name_is_reserved(topic->name))
        world_fail(world, "Z1", "a Metadata response has the deleted topic %.*s", STR_ARG(topic->name));
}
