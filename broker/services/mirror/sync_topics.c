/*
 * sync_topics.c - two tasks: SYNC_TOPICS creates topics and partitions, SYNC_CONFIGS follows topic configs.
 *
 *     Metadata --> choose the topics --> for each slice of them: DescribeConfigs --> UpdateMirror
 *
 * A topic is created only together with its configs: with this cluster's retention it could lose records.
 * Where configs are not copied at all, it gets those that delete nothing.
 */
#include "broker/services/mirror/sync.h"

#include <stdlib.h>

#include "broker/base/metadata/delete_protection.h"
#include "broker/base/metadata/deleted_times.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/rules.h"
#include "broker/base/metadata/tables.h"
#include "broker/base/metadata/validation.h"
#include "broker/core/controller/controller.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { CONFIGS_MIN = 1, CONFIGS_MAX = 4 };
enum { SLICE_TOPICS = 200, SLICE_PARTITIONS = 2000 }; /* The latter: new ones. The rest follows. */
enum { ACLS_MS = 2000 }; /* When ACLs have failed for so long, the round no longer waits for them. */

struct item {
    struct update_mirror_request_topic update; /* Without a topic id it is a new one. */
    int32_t new_partitions;
    bool needs_configs, described;
};

struct topics_work {
    struct item *items;
    int32_t count;
    int32_t first, end; /* The slice in hand. */
    bool bound;         /* The metadata has the source's cluster id, or it was sent. */
    bool awaits_acls;   /* A new topic is left for a round after SYNC_ACLS. */
};

static void describe_slice(struct sync_task *task);

/* ---- configs ---- */

/* The others are about the brokers and disks of one cluster, its tiered storage, or its schema registry. */
static bool is_copied(const struct topic_option *option)
{
    return !option_is_inert(&option->option) && !text_ends_with(option->name, ".throttled.replicas") &&
           strncmp(option->name, "remote.", 7) != 0 && strncmp(option->name, "local.retention.", 16) != 0 &&
           strcmp(option->name, "min.insync.replicas") != 0 && strcmp(option->name, REGISTRY_MANAGED) != 0 &&
           strcmp(option->name, "unclean.leader.election.enable") != 0 &&
           strcmp(option->name, DELETE_PROTECTION) != 0 && strcmp(option->name, WRITE_CACHING) != 0 &&
           !is_table_config(option->name);
}

static bool decides_deletion(const struct topic_option *option)
{
    return strcmp(option->name, "cleanup.policy") == 0 || strncmp(option->name, "retention.", 10) == 0;
}

/* The value that holds while the brokers' files differ ends when they are aligned. */
static bool is_default_disputed(const struct image *image, const struct topic_option *option)
{
    const char *holding =
        option->broker_name ? rules_value(image, RULES_IN_FORCE, option->broker_name) : NULL;
    const struct cluster_rule *rule = holding ? rule_named(str_of(option->broker_name)) : NULL;
    const struct image_broker *broker;
    struct arena arena = {0};
    bool differs = false;

    for (size_t at = 0; rule && !differs && map_next(&image->brokers, &at, &broker);)
        differs = node_has_report(image, broker->info.id) &&
                  strcmp(holding, rule_on_node(image, rule, broker->info.id, &arena)) != 0;

    arena_free(&arena);
    return differs;
}

static bool is_default_here(struct sync_task *task, const struct topic_option *option, struct str value)
{
    if (is_default_disputed(sync_image(task), option))
        return false;

    char number[NUMBER_TEXT];
    const char *ours =
        topic_setting(&task->sync->mirror->mirrors->view->settings, STR(""), option->name, number);
    if (option->option.type != OPTION_DOUBLE)
        return str_is(value, ours);
    double difference = strtod(ours, NULL) - strtod(arena_str(&task->arena, value).data, NULL);
    return !(difference < 0 || difference > 0);
}

/* What the topic is to have of its own: null for nothing. false: Cairn refuses the source's value. */
static bool wanted_value(struct sync_task *task, const struct describe_configs_response_result *result,
                         const struct topic_option *option, struct str *value)
{
    const struct describe_configs_response_config *config = NULL;
    struct buf why = {0};
    for (int32_t i = 0; i < result->configs.count && !config; i++)
        if (str_is(result->configs.items[i].name, option->name) && result->configs.items[i].value.size >= 0)
            config = &result->configs.items[i];
    *value =
        config ? controller_plain_value(RESOURCE_TOPIC, config->name, config->value, &task->arena) : STR_NULL;
    if (config)
        *value = foreign_config_value(&option->option, *value, &task->arena);
    if (!config || value->size < 0 ||
        (config->config_source != SETTING_TOPIC && is_default_here(task, option, *value))) {
        *value = STR_NULL;
        return true;
    }
    bool good = !controller_check_topic_config(config->name, *value, &why);
    if (!good)
        sync_problem(task, "the source's %s of topic %.*s is not copied; change it there: %.*s", option->name,
                     STR_ARG(result->resource_name), (int)why.size, (char *)why.data);
    buf_free(&why);
    return good;
}

/* false: the controller would refuse it, and the whole topic with it. */
static bool review_validation(struct sync_task *task, struct str topic, struct str key, struct str value)
{
    const struct image *image = sync_image(task);
    bool has_schemas = image_topic(image, STR(REGISTRY_TOPIC)) ||
                       (selection_has_topic(&task->sync->selection, STR(REGISTRY_TOPIC)) &&
                        map_get_str(&task->source_topics, STR(REGISTRY_TOPIC)));

    if (!validation_config_is_used(key, value))
        return true;
    if (image_feature(image, CAIRN_FEATURE) < CAIRN_SCHEMAS && !brokers_support_level(image, CAIRN_SCHEMAS)) {
        sync_problem(task, "the source's %.*s of topic %.*s is not copied; finish the rolling upgrade here",
                     STR_ARG(key), STR_ARG(topic));
        return false;
    }
    if (!has_schemas && str_is(value, "true"))
        sync_problem(task,
                     "topic %.*s has %.*s=true and will reject producers after its promotion, because this "
                     "cluster has no schemas; mirror " REGISTRY_TOPIC " too, or register them here",
                     STR_ARG(topic), STR_ARG(key));
    return true;
}

static void take_configs(struct sync_task *task, struct item *item,
                         const struct describe_configs_response_result *result)
{
    struct update_mirror_request_topic *update = &item->update;
    bool is_new = uuid_is_zero(update->topic_id);
    wire_array(&task->arena, &update->configs, update_mirror_request_config, (int32_t)topic_option_count);
    update->configs.count = 0;
    item->described = true;
    for (size_t i = 0; i < topic_option_count; i++) {
        const struct topic_option *option = &topic_options[i];
        struct str value;
        if (!is_copied(option))
            continue;
        const char *own =
            is_new ? NULL : image_config(sync_image(task), RESOURCE_TOPIC, update->name, option->name);
        if (!wanted_value(task, result, option, &value))
            item->described &= !is_new || !decides_deletion(option);
        else if (review_validation(task, update->name, str_of(option->name), value) && !str_is(value, own))
            update->configs.items[update->configs.count++] =
                (struct update_mirror_request_config){str_of(option->name), arena_str(&task->arena, value)};
    }

    if (!str_is(result->deleted_times, deleted_times_of(sync_image(task), update->name)))
        update->deleted_times = arena_str(&task->arena, result->deleted_times);
}

static void note_no_configs(struct sync_task *task, const struct item *item, int16_t error)
{
    struct mirrored_topic mirrored;
    const char *effect = uuid_is_zero(item->update.topic_id) ? "is not mirrored" : "keeps its old configs";
    if (error == KE_TOPIC_AUTHORIZATION_FAILED)
        sync_problem(task,
                     "topic %.*s %s: the mirror's user needs the DescribeConfigs right on it at the source; "
                     "or set topic.config.sync.enable=false",
                     STR_ARG(item->update.name), effect);
    else
        sync_problem(task,
                     "topic %.*s %s: the source answers DescribeConfigs with %s; if that lasts, set "
                     "topic.config.sync.enable=false",
                     STR_ARG(item->update.name), effect, kafka_error_name(error));
    if (sync_topic(task, item->update.name, &mirrored) && mirrored.promoting)
        task->source_failed = true; /* A planned promotion waits for them. */
}

static void keep_everything(struct sync_task *task, struct item *item)
{
    struct update_mirror_request_topic *update = &item->update;

    if (!uuid_is_zero(update->topic_id))
        return;

    wire_array(&task->arena, &update->configs, update_mirror_request_config, 3);
    update->configs.items[0] = (struct update_mirror_request_config){STR("cleanup.policy"), STR("delete")};
    update->configs.items[1] = (struct update_mirror_request_config){STR("retention.ms"), STR("-1")};
    update->configs.items[2] = (struct update_mirror_request_config){STR("retention.bytes"), STR("-1")};
    item->described = true;
}

static void on_unsupported(struct sync_task *task, void *unused)
{
    struct topics_work *work = task->work;

    (void)unused;
    for (int32_t i = work->first; i < work->end; i++)
        keep_everything(task, &work->items[i]);
    sync_problem(task,
                 "topic configs are not copied, and new topics get unlimited retention: the source does not "
                 "support DescribeConfigs; set the configs here, then set topic.config.sync.enable=false");
}

static void on_configs(struct sync_task *task, void *unused, const void *body)
{
    const struct describe_configs_response *response = body;
    struct topics_work *work = task->work;
    struct map asked = {0};
    struct item *item;
    (void)unused;
    for (int32_t i = work->first; i < work->end; i++)
        if (work->items[i].needs_configs)
            map_put_str(&asked, work->items[i].update.name, &work->items[i]);
    for (int32_t i = 0; i < response->results.count; i++) {
        const struct describe_configs_response_result *result = &response->results.items[i];
        item = result->resource_type == RESOURCE_TOPIC ? map_remove_str(&asked, result->resource_name) : NULL;
        if (item && result->error_code)
            note_no_configs(task, item, result->error_code);
        else if (item)
            take_configs(task, item, result);
    }
    for (size_t at = 0; map_next(&asked, &at, &item);)
        note_no_configs(task, item, KE_UNKNOWN_TOPIC_OR_PARTITION);
    map_free(&asked);
}

/* ---- slices ---- */

static void send_slice(struct sync_task *task)
{
    struct topics_work *work = task->work;
    struct update_mirror_request *request = sync_new_update(task);
    wire_array(&task->arena, &request->topics, update_mirror_request_topic, work->end - work->first);
    request->topics.count = 0;
    for (int32_t i = work->first; i < work->end; i++) {
        const struct item *item = &work->items[i];
        bool has_news =
            item->new_partitions || item->update.configs.count || item->update.deleted_times.size > 0;
        if (!item->needs_configs || (item->described && has_news))
            request->topics.items[request->topics.count++] = item->update;
    }
    if (request->topics.count || !work->bound)
        sync_send_update(task, request);
    work->bound = true;
    if (work->end < work->count && !task->incomplete)
        task->next = describe_slice;
    else if (work->awaits_acls)
        sync_retry(task, "new topics wait until their ACLs are copied");
}

static void describe_slice(struct sync_task *task)
{
    struct topics_work *work = task->work;
    struct arena arena = {0};
    struct describe_configs_request *request = wire_new(&arena, describe_configs_request);
    int32_t partitions = 0;
    wire_array(&arena, &request->resources, describe_configs_request_resource, SLICE_TOPICS);
    request->resources.count = 0;
    work->first = work->end;
    while (work->end < work->count && work->end - work->first < SLICE_TOPICS &&
           partitions < SLICE_PARTITIONS) {
        struct item *item = &work->items[work->end++];
        partitions += item->new_partitions;
        if (!sync_is_enabled(&task->sync->tasks[SYNC_CONFIGS]))
            keep_everything(task, item);
        else if (item->needs_configs)
            request->resources.items[request->resources.count++] = (struct describe_configs_request_resource){
                RESOURCE_TOPIC, arena_str(&arena, item->update.name), {NULL, -1}};
    }
    task->next = send_slice;
    if (request->resources.count)
        sync_call_optional(
            task,
            &(struct sync_call){SOURCE_ANY, API_DESCRIBE_CONFIGS, CONFIGS_MIN, CONFIGS_MAX, on_configs, NULL},
            on_unsupported, &arena, request);
    else
        arena_free(&arena);
}

/* ---- which topics ---- */

/* `own` is NULL for a new one. */
static void add_item(struct sync_task *task, const struct source_topic *source, const struct topic *own)
{
    struct topics_work *work = task->work;
    int32_t old = own ? own->partition_count : 0;
    int32_t more = task->job == SYNC_TOPICS ? source->partition_count - old : 0;
    more = min_of(more, SLICE_PARTITIONS);
    work->items[work->count++] = (struct item){.update = {.name = source->name,
                                                          .topic_id = own ? own->id : UUID_ZERO,
                                                          .source_topic_id = source->id,
                                                          .partition_count = old + more,
                                                          .source_replicas = source->replicas},
                                               .new_partitions = more,
                                               .needs_configs = !own || task->job == SYNC_CONFIGS};
}

static void add_new(struct sync_task *task, const struct source_topic *source)
{
    struct sync_task *acls = &task->sync->tasks[SYNC_ACLS];
    struct topics_work *work = task->work;

    if (!sync_awaits_acls(task->sync, source->name)) {
        add_item(task, source, NULL);
    } else if (acls->failing_ms >= 0 && acls->problems.count &&
               sync_now(task) - acls->failing_ms >= ACLS_MS) {
        sync_problem(task,
                     "topic %.*s is not mirrored while its ACLs cannot be copied; acl.sync.enable=false "
                     "mirrors it without them",
                     STR_ARG(source->name));
    } else {
        work->awaits_acls = true;
        sync_hurry(acls, false);
    }
}

static void consider_new(struct sync_task *task, const struct source_topic *source)
{
    const struct image *image = sync_image(task);
    const struct topic *own = image_topic(image, source->name);
    const char *owner = own ? image_mirrored_topic(image, source->name).mirror : NULL;
    if (str_is(str_of(owner), task->sync->mirror->name) || source->internal ||
        !selection_has_topic(&task->sync->selection, source->name))
        return;
    if (own)
        sync_problem(
            task,
            "topic %s is not mirrored, because this cluster has a topic of that name%s%s; delete that "
            "one, or add the name to mirror.topics.exclude",
            own->name, owner ? " from mirror " : "", owner ? owner : "");
    else if (topic_name_fault(source->name))
        sync_problem(task, "a topic of the source is not mirrored: %s", topic_name_fault(source->name));
    else if (!source->error && source->partition_count > 0)
        add_new(task, source);
    else if (source->error != KE_LEADER_NOT_AVAILABLE) /* It is being created. */
        sync_problem(task, "topic %.*s is not mirrored: the source lists no partitions of it (%s)",
                     STR_ARG(source->name), kafka_error_name(source->error));
}

static void consider_own(struct sync_task *task, const struct topic *own)
{
    struct str name = str_of(own->name);
    struct mirrored_topic mirrored = image_mirrored_topic(sync_image(task), name);
    const struct source_topic *named = map_get_str(&task->source_topics, name);
    const struct source_topic *source = sync_source_of(task, name, &mirrored);
    if (mirrored.promoted_epoch)
        return;
    if (task->job == SYNC_CONFIGS) {
        if (source && (!task->sync->paused || mirrored.forced))
            add_item(task, source, own);
    } else if (!named || named->error) {
        sync_problem(
            task,
            "the source does not list topic %s: it was deleted there, or the mirror's user lacks the "
            "Describe right on it. It is kept here; promote it with --force, or delete it",
            own->name);
    } else if (!source || source->partition_count < own->partition_count) {
        sync_problem(
            task,
            "topic %s was deleted and created again at the source; promote it with --force to keep the "
            "old records, or delete it here to copy the new ones (with a new mirror, if this one is STOPPED)",
            own->name);
    } else if (source->partition_count > own->partition_count && !mirrored.detached_epoch) {
        add_item(task, source, own);
    }
}

static void choose_topics(struct sync_task *task)
{
    const struct config_set *set = sync_settings(task);
    const struct source_topic *source;
    const struct topic *own;
    if (task->cluster_id.size < 0)
        return;
    struct topics_work *work = task->work = arena_zalloc(&task->arena, sizeof *work);
    work->items = arena_alloc(&task->arena, task->source_topics.count * sizeof *work->items);
    work->bound = map_get_str(&set->values, STR(MIRROR_KEY_CLUSTER)) != NULL;
    for (size_t at = 0; (own = image_next_mirrored(sync_image(task), str_of(set->name), &at));)
        consider_own(task, own);
    if (task->job == SYNC_TOPICS && mirror_state(set) == MIRROR_MIRRORING)
        for (size_t at = 0; map_next(&task->source_topics, &at, &source);)
            consider_new(task, source);
    describe_slice(task);
}

static void begin(struct sync_task *task)
{
    sync_ask_metadata(task, NULL, -1);
    task->next = choose_topics;
}

static void check(const struct sync_task *task)
{
    const struct topics_work *work = task->work;
    if (!work)
        return;
    verify(work->first <= work->end);
    verify(work->end <= work->count);
    verify((size_t)work->count <= task->source_topics.count);
}

const struct sync_kind sync_topics_kind = {.interval = "metadata.max.age.ms", .begin = begin, .check = check};
const struct sync_kind sync_configs_kind = {
    .enable = "topic.config.sync.enable", .interval = "topic.config.sync.ms", .begin = begin, .check = check};
