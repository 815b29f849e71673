/* mirror_sync.c - UpdateMirror: the topics, configs and ACLs that the sync broker sends; see mirrors.h. */
#include "broker/base/metadata/cordons.h"
#include "broker/core/controller/config_request.h"
#include "broker/core/controller/default_factor.h"
#include "broker/core/controller/policies/mirrors.h"

#include "broker/base/metadata/deleted_times.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/mirror_settings.h"
#include "broker/core/controller/config_request.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

struct update {
    struct controller *controller;
    const struct update_mirror_request *request;
    struct arena *arena;
};

/* ---- topics. Each function yields why it is refused; null: it is not. ---- */

static struct str refusal(int16_t error, struct str message)
{
    return !error ? STR_NULL : message.size > 0 ? message : str_of(kafka_error_name(error));
}

static int16_t replication_factor(const struct update *self, int32_t at_source)
{
    const struct image *image = self->controller->image;
    const struct image_broker *broker;
    int64_t factor =
        mirror_setting_int(image_mirror(image, self->request->name), "mirror.replication.factor");
    int64_t brokers = 0;
    if (factor > 0)
        return (int16_t)factor;

    const struct settings *settings = &self->controller->settings;
    factor = broker_setting_int(settings, DEFAULT_FACTOR_CONFIG);
    if (at_source <= factor && !broker_setting_given(settings, DEFAULT_FACTOR_CONFIG))
        return -1; /* It grows like any other topic. */

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        brokers += !broker_is_cordoned(image, &broker->info) && brokers < REPLICAS_MAX;
    factor = max_of(at_source, factor);
    return (int16_t)(factor < brokers ? factor : brokers > 0 ? brokers : 1);
}

static struct str try_creation(const struct update *self, struct create_topics_request_topic *topic,
                               bool validate_only)
{
    struct create_topics_response response = {0};
    controller_create_topics(
        self->controller,
        &(struct create_topics_request){.topics = {topic, 1}, .validate_only = validate_only}, self->arena,
        &response);
    return refusal(response.topics.items[0].error_code, response.topics.items[0].error_message);
}

static void set_keys(const struct update *self, struct str topic, struct str mirror, struct uuid source_id)
{
    char id[UUID_TEXT];
    controller_update_config(self->controller, RESOURCE_MIRROR_TOPIC, topic, STR(MIRRORED_KEY_MIRROR),
                             mirror);
    controller_update_config(self->controller, RESOURCE_MIRROR_TOPIC, topic, STR(MIRRORED_KEY_SOURCE_ID),
                             uuid_is_zero(source_id) ? STR_NULL : str_of(uuid_print(source_id, id)));
}

/* After the promotion, the copy's records are then as old as the source's. */
static void take_deleted_times(const struct update *self, const struct update_mirror_request_topic *asked)
{
    struct str times = asked->deleted_times;
    bool is_valid = times.size > 0 && times.size <= DELETED_TIMES_TEXT_MAX && !str_has_nul(times);

    if (is_valid && image_feature(self->controller->image, CAIRN_FEATURE) >= CAIRN_JOURNAL)
        controller_set_config(self->controller, RESOURCE_DELETED_TOPIC, asked->name, STR(DELETED_KEY_TIMES),
                              times);
}

/* The keys are decided before the partitions, so that no replica ever takes the topic for a local one. */
static struct str create(const struct update *self, const struct update_mirror_request_topic *asked)
{
    struct create_topics_request_topic topic = {.name = asked->name,
                                                .num_partitions = asked->partition_count,
                                                .replication_factor =
                                                    replication_factor(self, asked->source_replicas)};
    if (topic_is_internal(asked->name) || asked->partition_count < 1)
        return STR("It is an internal topic, or has no partitions.");
    wire_array(self->arena, &topic.configs, create_topics_request_config, asked->configs.count);
    for (int32_t i = 0; i < asked->configs.count; i++)
        topic.configs.items[i] = (struct create_topics_request_config){asked->configs.items[i].name,
                                                                       asked->configs.items[i].value};
    struct str why = try_creation(self, &topic, true);
    if (why.size >= 0)
        return why;
    set_keys(self, asked->name, self->request->name, asked->source_topic_id);
    why = try_creation(self, &topic, false);
    if (why.size >= 0) /* The keys have filled the batch. */
        set_keys(self, asked->name, STR_NULL, UUID_ZERO);
    else
        take_deleted_times(self, asked);
    return why;
}

static struct str change_configs(const struct update *self, const struct update_mirror_request_topic *asked)
{
    struct incremental_alter_configs_request_resource resource = {.resource_type = RESOURCE_TOPIC,
                                                                  .resource_name = asked->name};
    struct incremental_alter_configs_response response = {0};
    wire_array(self->arena, &resource.configs, incremental_alter_configs_request_config,
               asked->configs.count);
    for (int32_t i = 0; i < asked->configs.count; i++) {
        const struct update_mirror_request_config *config = &asked->configs.items[i];
        resource.configs.items[i] = (struct incremental_alter_configs_request_config){
            .name = config->name,
            .config_operation = (int8_t)(config->value.size < 0 ? OP_DELETE : OP_SET),
            .value = config->value};
    }
    controller_change_configs(self->controller,
                              &(struct incremental_alter_configs_request){.resources = {&resource, 1}},
                              self->arena, &response);
    return refusal(response.responses.items[0].error_code, response.responses.items[0].error_message);
}

static struct str add_partitions(const struct update *self, struct str name, int32_t old, int32_t count)
{
    enum { STEP_MAX = 10000 }; /* The rest is sent again. */
    struct create_partitions_request_topic asked = {
        .name = name, .count = count - old > STEP_MAX ? old + STEP_MAX : count, .assignments = {NULL, -1}};
    struct str message = STR_NULL;
    int16_t error = controller_add_partitions(self->controller, &(struct create_partitions_request){0},
                                              &asked, self->arena, &message);
    return refusal(error, message);
}

static struct str take_topic(const struct update *self, const struct update_mirror_request_topic *asked)
{
    const struct image *image = self->controller->image;
    const struct topic *topic = image_topic(image, asked->name);
    if (!topic) {
        bool open = mirror_state(image_mirror(image, self->request->name)) == MIRROR_MIRRORING;
        return open && uuid_is_zero(asked->topic_id) ? create(self, asked) : STR_NULL;
    }
    struct mirrored_topic mirrored = image_mirrored_topic(image, asked->name);
    if (!uuid_eq(topic->id, asked->topic_id) || !str_is(self->request->name, mirrored.mirror) ||
        mirrored.promoted_epoch)
        return STR_NULL;

    take_deleted_times(self, asked);

    struct str why = STR_NULL;
    if (asked->partition_count > topic->partition_count && !mirrored.detached_epoch)
        why = add_partitions(self, asked->name, topic->partition_count, asked->partition_count);
    return why.size < 0 && asked->configs.count > 0 ? change_configs(self, asked) : why;
}

/* ---- ACLs ---- */

static void take_acl(const struct update *self, const struct update_mirror_request_acl *asked)
{
    struct controller *controller = self->controller;
    struct meta_record record = {.type = asked->remove ? META_ACL_GONE : META_ACL,
                                 .acl = {.resource = asked->resource_type,
                                         .pattern = asked->pattern_type,
                                         .operation = asked->operation,
                                         .permission = asked->permission,
                                         .name = asked->name,
                                         .principal = asked->principal,
                                         .host = asked->host}};
    int8_t type = asked->resource_type;
    if (acl_fault(&record.acl) || (type != ACL_TOPIC && type != ACL_GROUP && type != ACL_TXN_ID) ||
        acls_has(&controller->image->acls, &record.acl) != asked->remove)
        return;
    const struct config_set *made =
        image_config_set(controller->image, RESOURCE_MIRROR_ACL, self->request->name);
    struct buf text = {0};
    mirror_acl_key(&record.acl, &text);
    struct str key = {(char *)text.data, (int32_t)text.size};
    if (!asked->remove || (made && map_get_str(&made->values, key))) {
        controller_decide(controller, &record);
        controller_update_config(controller, RESOURCE_MIRROR_ACL, self->request->name, key,
                                 asked->remove ? STR_NULL : STR("made"));
    }
    buf_free(&text);
}

/* ---- the configs of share groups ---- */

/* A value that was set here stays until the source's changes. */
static struct str take_group_config(const struct update *self,
                                    const struct update_mirror_request_group_config *asked, const char *name)
{
    const struct image *image = self->controller->image;
    struct str key = mirror_group_config_key(asked->group_id, name, self->arena);
    const char *copied = image_config(image, RESOURCE_MIRROR, self->request->name, key.data);
    bool stays = copied ? str_is(asked->value, copied)
                        : image_config(image, RESOURCE_GROUP, asked->group_id, name) != NULL;

    struct incremental_alter_configs_request_config config = {
        .name = asked->name, .config_operation = OP_SET, .value = asked->value};
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_GROUP, .resource_name = asked->group_id, .configs = {&config, 1}};
    struct incremental_alter_configs_response response = {0};
    controller_copy_configs(
        self->controller,
        &(struct incremental_alter_configs_request){.resources = {&resource, 1}, .validate_only = stays},
        self->arena, &response);

    if (!response.responses.items[0].error_code)
        controller_update_config(self->controller, RESOURCE_MIRROR, self->request->name, key, asked->value);
    return refusal(response.responses.items[0].error_code, response.responses.items[0].error_message);
}

static void take_group_configs(const struct update *self, struct update_mirror_response *response)
{
    int32_t count = self->request->group_configs.count;

    response->group_refusals.items = arena_alloc(self->arena, (size_t)count * sizeof(struct str));
    for (int32_t i = 0; i < count && !controller_is_full(self->controller); i++) {
        const struct update_mirror_request_group_config *asked = &self->request->group_configs.items[i];
        struct str why = STR_NULL;
        for (int c = 0; c < MIRROR_GROUP_CONFIGS; c++)
            if (str_is(asked->name, mirror_group_configs[c]))
                why = take_group_config(self, asked, mirror_group_configs[c]);

        if (why.size >= 0)
            response->group_refusals.items[response->group_refusals.count++] = arena_printf(
                self->arena, "the source's %.*s of share group %.*s is not copied; change it there: %.*s",
                STR_ARG(asked->name), STR_ARG(asked->group_id), STR_ARG(why));
    }
}

void controller_sync_mirror(struct controller *controller, const struct update_mirror_request *request,
                            struct arena *arena, struct update_mirror_response *response)
{
    const struct update self = {controller, request, arena};
    if (request->broker_id != mirror_sync_broker(controller->image)) /* What it has read may be outdated. */
        return;
    wire_array(arena, &response->refusals, update_mirror_response_refusal, request->topics.count);
    response->refusals.count = 0;
    for (int32_t i = 0; i < request->topics.count && !controller_is_full(controller); i++) {
        struct str why = take_topic(&self, &request->topics.items[i]);
        if (why.size >= 0)
            response->refusals.items[response->refusals.count++] =
                (struct update_mirror_response_refusal){request->topics.items[i].name, why};
    }
    for (int32_t i = 0; i < request->acls.count && !controller_is_full(controller); i++)
        take_acl(&self, &request->acls.items[i]);
    for (int32_t i = 0; i < request->forget_acls.count && !controller_is_full(controller); i++)
        controller_update_config(controller, RESOURCE_MIRROR_ACL, request->name,
                                 request->forget_acls.items[i], STR_NULL);
    take_group_configs(&self, response);
}
