/*
 * directory_health.c - tells `cairn doctor` which missing log directories keep partitions offline,
 * which topics may have lost records in a crash, and which of this broker's disks are slow.
 */
#include "broker/front/health/node_health.h"

#include "broker/base/metadata/directories.h"
#include "broker/core/controller/lost_records.h"
#include "broker/core/replica/journals.h"
#include "common/shell_word.h"

struct missing {
    int32_t broker_id;
    uint16_t number;
    int64_t partitions;
    struct uuid topic_id; /* Of the first one. */
};

typedef VEC(struct missing) missing_list;

enum { MISSING_MAX = 20, TOPICS_NAMED_MAX = 10 };

static void count_replica(missing_list *list, int32_t broker_id, uint16_t number, struct uuid topic_id)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].broker_id == broker_id && list->items[i].number == number) {
            list->items[i].partitions++;
            return;
        }

    if (list->count < MISSING_MAX)
        vec_push(list, ((struct missing){broker_id, number, 1, topic_id}));
}

static void count_partition(missing_list *list, const struct meta_partition *partition)
{
    for (int32_t i = 0; partition->leader < 0 && i < partition->blank.count; i++) {
        int32_t id = partition->blank.ids[i];
        struct replica_directory directory = replica_directory_of(partition, id);
        if (directory_is_recorded(directory) && !directory.is_filling)
            count_replica(list, id, directory.first == directory.last ? directory.first : 0,
                          partition->topic_id);
    }
}

static struct str describe(const struct image *image, const struct missing *missing, struct arena *arena)
{
    char id[UUID_TEXT];
    struct known_directory directory = image_directory(image, missing->broker_id, missing->number);
    if (!directory.number)
        return STR("the log directory that had them is missing");

    uint16_t present = broker_directory_number(image_broker(image, missing->broker_id), directory.id);
    const char *format = "the log directory with directory.id %s is missing";
    if (present == directory.number)
        format = "their directories are missing from the log directory with directory.id %s";
    else if (present)
        format = "the log directory with directory.id %s is not the copy that the broker used last, or has "
                 "lost its file " DIR_STAMP_FILE;
    return arena_printf(arena, format, uuid_print(directory.id, id));
}

static void describe_lost_records(const struct image *image, struct arena *arena,
                                  struct describe_node_response *response)
{
    const struct topic *topic;
    struct buf names = {0};
    int count = 0;

    for (size_t at = 0; lost_records_next(image, &at, &topic); count++)
        if (count < TOPICS_NAMED_MAX)
            buf_printf(&names, "%s%s", count > 0 ? ", " : "", topic->name);
    if (count > TOPICS_NAMED_MAX)
        buf_printf(&names, " and %d more", count - TOPICS_NAMED_MAX);

    if (count > 0)
        node_health_add_finding(
            arena, response,
            arena_printf(
                arena, "topics may have lost their last records when all their in-sync replicas failed: %.*s",
                (int)names.size, (const char *)names.data),
            STR("A new leader's log ends below a recorded high watermark, or an out-of-sync replica was "
                "elected "
                "in place of a blank one. The controller has logged each as an UNCLEAN leader election."),
            STR("if other volumes have the records, keep them, and see \"All replicas crashed\" in "
                "docs/operate/recovery.md. To accept the loss: cairn cluster confirm-recovery"));
    buf_free(&names);
}

static void describe_slow_disks(const struct health *health, struct arena *arena,
                                struct describe_node_response *response)
{
    for (size_t i = 0; i < health->log_dirs->dirs.count; i++) {
        const struct log_dir *dir = health->log_dirs->dirs.items[i];
        const struct sync_times *syncs = dir->journal && !dir->failed ? &dir->journal->syncs : NULL;
        if (!syncs || !(syncs->slow.is_on || syncs->very_slow.is_on))
            continue;

        node_health_add_finding(
            arena, response,
            arena_printf(arena, "log directory %s on broker %d is slow: recent syncs took %lld ms", dir->path,
                         health->runtime->id, (long long)syncs->slow_sample_ms),
            STR("Writes with acks=all wait for them. If they keep taking a second or more, its replicas "
                "leave each ISR that has enough faster ones."),
            STR("check the disk and its load, or use a faster one. A topic with write.caching=true does not "
                "wait for syncs, but can lose acknowledged records if its replicas lose power together"));
    }
}

void directory_health_describe(const struct health *health, struct arena *arena,
                               struct describe_node_response *response)
{
    const struct image *image = health->view->image;
    const struct topic *topic;
    missing_list list = {0};

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            count_partition(&list, &topic->partitions[i]);

    for (size_t i = 0; i < list.count; i++) {
        const struct missing *missing = &list.items[i];
        struct str cause = describe(image, missing, arena);
        node_health_add_finding(
            arena, response,
            arena_printf(arena, "broker %d has blank replicas of %lld offline partitions: %.*s",
                         missing->broker_id, (long long)missing->partitions, STR_ARG(cause)),
            STR("A blank replica may lack records that it had, so it does not lead. Nothing has been "
                "deleted."),
            arena_printf(
                arena,
                "if another volume or directory has the newest records, stop broker %d, put that back, and "
                "start it. If it is lost, restore the cluster from its backup. To go on with the logs that "
                "are "
                "there, as when the broker has run on a snapshot in between, elect the best one: cairn topic "
                "elect-leaders --unclean %s",
                missing->broker_id,
                shell_operand(arena, str_of(image_topic_by_id(image, missing->topic_id)->name))));
    }
    vec_free(&list);
    describe_lost_records(image, arena, response);
    describe_slow_disks(health, arena, response);
}
