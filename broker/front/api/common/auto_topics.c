/* auto_topics.c - see auto_topics.h. */
#include "broker/front/api/common/auto_topics.h"

#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/net/local_call.h"
#include "broker/core/lifecycle/internal_topics.h"
#include "broker/core/quorum/channel.h"
#include "broker/front/api/common/envelope.h"
#include "broker/front/api/common/first_topics.h"
#include "broker/services/mirror/names.h"

enum { CREATE_MS = 30000 };

void unmade_free(struct api_common *common)
{
    map_free_with_values(&common->unmade);
}

static void keep_reason(struct api_common *common, struct str topic, struct str why)
{
    enum { UNMADE_MAX = 1000 };

    if (common->unmade.count >= UNMADE_MAX)
        unmade_free(common);
    mem_free(map_put_str(&common->unmade, topic, mem_copy_str(why)));
}

static void note_unmade(struct api_common *common, struct str topic, int16_t error, struct str why)
{
    keep_reason(common, topic, why);
    if (server_may_complain(common->server))
        log_event(&common->runtime->logger, LOG_WARN, "api", "automatic topic creation failed",
                  "topic=%.*s error=%s reason=\"%.*s\"", STR_ARG(topic), kafka_error_name(error),
                  STR_ARG(why));
}

static void on_created(void *context, enum err err, void *body, struct arena *arena)
{
    struct api_common *common = context;
    const struct create_topics_response *response = body;
    (void)arena;
    common->unheard += err != OK;
    for (int32_t i = 0; !err && i < response->topics.count; i++) {
        const struct create_topics_response_topic *topic = &response->topics.items[i];
        mem_free(map_remove_str(&common->unmade, topic->name));
        if (topic->error_code && topic->error_code != KE_TOPIC_ALREADY_EXISTS)
            note_unmade(common, topic->name, topic->error_code, topic->error_message);
    }
}

bool auto_topic_is_decided(struct api_common *common, struct str name)
{
    return !common->view->image->mirror_count || mirror_names_know(common->mirrors, name);
}

static const char *why_reserved(struct api_common *common, struct str name, bool for_client)
{
    if (for_client && str_is(name, REGISTRY_TOPIC) &&
        *config_text(common->runtime->config, "schema.registry.listeners"))
        return "the schema registry creates this topic at its first change";
    return common->view->image->mirror_count ? mirror_names_refusal(common->mirrors, name) : NULL;
}

static void leave_out_reserved(struct api_common *common, struct create_topics_request *request,
                               bool for_client)
{
    int32_t count = 0;

    for (int32_t i = 0; i < request->topics.count; i++) {
        const char *why = why_reserved(common, request->topics.items[i].name, for_client);
        if (why)
            note_unmade(common, request->topics.items[i].name, KE_POLICY_VIOLATION, str_of(why));
        else
            request->topics.items[count++] = request->topics.items[i];
    }
    request->topics.count = count;
}

static void describe_internal(const struct api_common *common, const struct internal_topic *own,
                              struct arena *arena, struct create_topics_request_topic *topic)
{
    int32_t open = count_open_brokers(common->view->image);
    int64_t replicas = config_int(common->runtime->config, own->replicas);
    /* Whoever asks for a number gets that or, until enough brokers are there, nothing. */
    bool adapts = !config_given(common->runtime->config, own->replicas) && replicas > open;
    topic->replication_factor = (int16_t)(adapts ? open : replicas);
    topic->num_partitions = (int32_t)config_int(common->runtime->config, own->partitions);
    wire_array(arena, &topic->configs, create_topics_request_config, 5);
    struct create_topics_request_config *configs = topic->configs.items;
    int32_t count = 0;
    configs[count++] = (struct create_topics_request_config){STR("cleanup.policy"), str_of(own->cleanup)};
    configs[count++] = (struct create_topics_request_config){
        STR("segment.bytes"), str_of(config_text(common->runtime->config, own->segment))};
    if (own->min_isr) /* As a setting of the topic, so that leaders and controller go by the same number. */
        configs[count++] = (struct create_topics_request_config){
            STR("min.insync.replicas"), str_of(config_text(common->runtime->config, own->min_isr))};
    if (strcmp(own->cleanup, "delete") == 0) { /* Its coordinator alone knows what may go. */
        configs[count++] = (struct create_topics_request_config){STR("retention.ms"), STR("-1")};
        configs[count++] = (struct create_topics_request_config){STR("retention.bytes"), STR("-1")};
    }
    /* A replica that lacks a decision would abort what some partitions have committed. */
    if (strcmp(own->name, "__transaction_state") == 0)
        configs[count++] =
            (struct create_topics_request_config){STR("unclean.leader.election.enable"), STR("false")};
    topic->configs.count = count;
}

static void ask_controller(struct api_common *common, const struct request *client,
                           struct create_topics_request *request)
{
    const struct call call = {on_created, common, API_CREATE_TOPICS, 7, CREATE_MS};
    request->timeout_ms = CREATE_MS;
    leave_out_reserved(common, request, client != NULL);
    if (request->topics.count > 0 && client)
        call_controller_for(client, &call, request);
    else if (request->topics.count > 0)
        channel_call(common->quorum, &call, request);
}

/* On the control loop. The response tells why each topic could not be created the last time. */
static void create_for_data_loop(struct request *request)
{
    struct api_common *common = api_common_of(request);
    struct create_topics_request *asked = request->body;
    struct create_topics_response *response = wire_new(&request->arena, create_topics_response);
    wire_array(&request->arena, &response->topics, create_topics_response_topic, asked->topics.count);
    for (int32_t i = 0; i < asked->topics.count; i++) {
        response->topics.items[i].name = asked->topics.items[i].name;
        response->topics.items[i].error_message =
            str_of(map_get_str(&common->unmade, asked->topics.items[i].name));
    }
    request_prepare(request, response);

    ask_controller(common, request->conn->origin == ORIGIN_NODE ? NULL : request, asked);
    request_send(request);
}

static void on_reasons(void *context, enum err err, void *body, struct arena *arena)
{
    struct api_common *common = context;
    const struct create_topics_response *response = body;
    (void)arena;
    for (int32_t i = 0; !err && i < response->topics.count; i++) {
        const struct create_topics_response_topic *topic = &response->topics.items[i];
        mem_free(map_remove_str(&common->unmade, topic->name));
        if (topic->error_message.size >= 0)
            keep_reason(common, topic->name, topic->error_message);
    }
}

void create_topics_for(struct api_common *common, const struct request *client,
                       struct create_topics_request *request)
{
    if (common->loop->number == CONTROL_LOOP)
        ask_controller(common, client, request);
    else
        local_call(
            common->server,
            &(struct local_target){.loop = CONTROL_LOOP, .client = client, .handle = create_for_data_loop},
            &(struct call){on_reasons, common, API_CREATE_TOPICS, 7, 0}, request);
}

/* What this broker was told, and the controller may not have been; -1: it is left to the controller. */
static int64_t own_default(const struct api_common *common, const char *name, int64_t most)
{
    for (enum setting_source source = SETTING_BROKER; source <= SETTING_STATIC; source++)
        if (broker_setting_from(&common->view->settings, source, name)) {
            int64_t number = broker_setting_int(&common->view->settings, name);
            return number < most ? number : most;
        }
    return -1;
}

void create_missing_topics(struct api_common *common, const struct request *client, const struct str *names,
                           int32_t count)
{
    struct arena arena = {0};
    struct create_topics_request *request = wire_new(&arena, create_topics_request);
    wire_array(&arena, &request->topics, create_topics_request_topic, count);
    for (int32_t i = 0; i < count; i++) {
        struct create_topics_request_topic *topic = &request->topics.items[i];
        mem_free(map_remove_str(&common->unmade, names[i])); /* It may be possible by now. */
        topic->name = names[i];
        topic->num_partitions = (int32_t)own_default(common, "num.partitions", INT32_MAX);
        topic->replication_factor = (int16_t)own_default(common, "default.replication.factor", INT16_MAX);
        first_topics_shape(common->runtime->config, &arena, topic);
        for (int t = 0; t < INTERNAL_TOPICS; t++)
            if (str_is(names[i], internal_topic_at(t)->name))
                describe_internal(common, internal_topic_at(t), &arena, topic);
    }
    create_topics_for(common, client, request);
    arena_free(&arena);
}
