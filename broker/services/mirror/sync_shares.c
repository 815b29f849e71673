/* sync_shares.c - reading the start offsets and configs of the source's share groups; see sync_offsets.h. */
#include "broker/services/mirror/sync_offsets.h"

#include "broker/base/metadata/levels.h"
#include "protocol/kafka_error.h"

enum { SHARE_OFFSETS_MAX = 1, CONFIGS_MIN = 1, CONFIGS_MAX = 4 };
enum { WAVE_GROUPS = 32, VALUE_BYTES_MAX = 256 };

struct shares_work {
    size_t at;                            /* In the groups: where the next wave begins. */
    struct update_mirror_request *update; /* The configs that this wave found changed. */
};

/* ---- start offsets ---- */

static void on_no_offsets(struct sync_task *task, void *item)
{
    sync_problem(task,
                 "the start offsets of share group %s are not copied: the source does not support "
                 "DescribeShareGroupOffsets; to set them here, see `cairn kafka-share-groups --help`",
                 ((const struct source_group *)item)->id);
}

static void on_offsets(struct sync_task *task, void *item, const void *body)
{
    const struct describe_share_group_offsets_response *response = body;
    const struct describe_share_group_offsets_response_group *told = response->groups.items;
    struct source_group *group = item;

    if (response->groups.count != 1 || !str_is(told->group_id, group->id)) {
        sync_end_group(task, group, KE_UNKNOWN_SERVER_ERROR);
        return;
    }
    if (told->error_code == KE_UNSUPPORTED_VERSION) {
        on_no_offsets(task, group);
        return;
    }

    for (int32_t t = 0; !told->error_code && t < told->topics.count; t++) {
        const struct topic *topic = sync_copied_topic(task, told->topics.items[t].topic_name);
        for (int32_t p = 0; topic && p < told->topics.items[t].partitions.count; p++) {
            const struct describe_share_group_offsets_response_partition *one =
                &told->topics.items[t].partitions.items[p];
            sync_take_offset(task, group, topic,
                             &(struct offset_fetch_response_partition){
                                 one->partition_index, one->start_offset, -1, STR(""), one->error_code});
        }
    }
    sync_end_group(task, group, told->error_code);
}

static void ask_offsets(struct sync_task *task, struct source_group *group)
{
    struct arena arena = {0};
    struct describe_share_group_offsets_request *request =
        wire_new(&arena, describe_share_group_offsets_request);

    wire_array(&arena, &request->groups, describe_share_group_offsets_request_group, 1);
    request->groups.items[0].group_id = arena_str(&arena, str_of(group->id));
    request->groups.items[0].topics.count = -1;
    sync_call_optional(task,
                       &(struct sync_call){group->broker_id, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0,
                                           SHARE_OFFSETS_MAX, on_offsets, group},
                       on_no_offsets, &arena, request);
}

/* ---- configs ---- */

static void on_no_configs(struct sync_task *task, void *item)
{
    const struct source_group *group = item;

    if (!image_config(sync_image(task), RESOURCE_GROUP, str_of(group->id), "share.auto.offset.reset"))
        sync_problem(task,
                     "the configs of share group %s are not copied: the source does not describe them; give "
                     "the mirror's user the DescribeConfigs right on the group, or set "
                     "share.auto.offset.reset and the others here",
                     group->id);
}

static const char *default_of(const char *name)
{
    const struct topic_option *option = group_option(str_of(name));

    return option->broker_name ? broker_option(str_of(option->broker_name))->value : option->option.value;
}

static void take_config(struct sync_task *task, const struct source_group *group, const char *name,
                        struct str value)
{
    struct update_mirror_request *update = ((struct shares_work *)task->work)->update;
    struct str key = mirror_group_config_key(str_of(group->id), name, &task->arena);
    const char *copied = map_get_str(&sync_settings(task)->values, key);

    if (value.size < 0 || value.size > VALUE_BYTES_MAX || str_is(value, copied ? copied : default_of(name)))
        return;

    update->group_configs.items[update->group_configs.count++] = (struct update_mirror_request_group_config){
        str_of(group->id), str_of(name), arena_str(&task->arena, value)};
}

static void on_configs(struct sync_task *task, void *item, const void *body)
{
    const struct describe_configs_response *response = body;
    const struct describe_configs_response_result *result = response->results.items;

    if (response->results.count != 1 || result->error_code) {
        on_no_configs(task, item);
        return;
    }

    for (int c = 0; c < MIRROR_GROUP_CONFIGS && sync_settings(task); c++) {
        struct str value = STR_NULL;
        for (int32_t i = 0; i < result->configs.count; i++)
            if (str_is(result->configs.items[i].name, mirror_group_configs[c]))
                value = result->configs.items[i].value;
        take_config(task, item, mirror_group_configs[c], value);
    }
}

static void ask_configs(struct sync_task *task, struct source_group *group)
{
    struct arena arena = {0};
    struct describe_configs_request *request = wire_new(&arena, describe_configs_request);

    wire_array(&arena, &request->resources, describe_configs_request_resource, 1);
    request->resources.items[0] = (struct describe_configs_request_resource){
        RESOURCE_GROUP, arena_str(&arena, str_of(group->id)), {NULL, -1}};
    sync_call_optional(task,
                       &(struct sync_call){group->broker_id, API_DESCRIBE_CONFIGS, CONFIGS_MIN, CONFIGS_MAX,
                                           on_configs, group},
                       on_no_configs, &arena, request);
}

/* ---- waves ---- */

bool sync_carries_shares(const struct sync_task *task)
{
    return brokers_support_level(sync_image(task), CAIRN_SAFEGUARDS) &&
           image_feature(sync_image(task), "share.version") >= 1;
}

static void ask_wave(struct sync_task *task)
{
    const struct source_groups *groups = task->state;
    struct shares_work *work = task->work;
    struct source_group *group;
    int count = 0;
    bool gives_up = work->update && task->source_failed; /* Each further wave might wait for a timeout. */

    if (work->update && work->update->group_configs.count)
        sync_send_update(task, work->update);
    work->update = sync_new_update(task);
    wire_array(&task->arena, &work->update->group_configs, update_mirror_request_group_config,
               WAVE_GROUPS * MIRROR_GROUP_CONFIGS);
    work->update->group_configs.count = 0;

    while (!gives_up && count < WAVE_GROUPS && map_next(&groups->by_id, &work->at, &group)) {
        if (!group->share || group->round != task->round)
            continue;
        if (!sync_carries_shares(task)) {
            sync_problem(task,
                         "the start offsets of share group %s are not copied: finish the rolling upgrade of "
                         "this cluster, and raise its share.version to 1 with kafka-features",
                         group->id);
            continue;
        }

        ask_offsets(task, group);
        ask_configs(task, group);
        count++;
    }
    task->next = count ? ask_wave : sync_commit_offsets;
}

void sync_read_shares(struct sync_task *task)
{
    task->work = arena_zalloc(&task->arena, sizeof(struct shares_work));
    ask_wave(task);
}
