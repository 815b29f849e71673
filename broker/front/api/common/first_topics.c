/*
 * first_topics.c - topics that the configuration names (create.topics) are made when a broker begins to
 * serve.
 *
 * WHY. Files for Docker Compose have them in KAFKA_CREATE_TOPICS: NAME:PARTITIONS:REPLICAS, and perhaps
 * :CLEANUP. The brokers of a cluster begin one after the other, so what cannot be made yet is tried again,
 * until each topic has been there. After that they can be deleted like others.
 */
#include "broker/front/api/common/first_topics.h"

#include "broker/front/api/common/auto_topics.h"

enum { AGAIN_MS = 1000, FIELDS = 4 };

typedef struct create_topics_request_topic wish;

/* false: it does not look like one. `config` has room for one setting. */
static bool read_item(struct str item, wish *topic, struct create_topics_request_config *config)
{
    struct str fields[FIELDS] = {item};
    int32_t replicas, count = 1;
    for (int32_t i = 0; i < item.size; i++) {
        if (item.data[i] != ':')
            continue;
        if (count == FIELDS)
            return false;
        fields[count - 1].size = (int32_t)(item.data + i - fields[count - 1].data);
        fields[count++] = (struct str){item.data + i + 1, item.size - i - 1};
    }
    topic->name = fields[0];
    if (count < 3 || topic_name_fault(topic->name) || !item_number(fields[1], &topic->num_partitions) ||
        !item_number(fields[2], &replicas) || topic->num_partitions < 1 || replicas < 1 ||
        replicas > REPLICAS_MAX)
        return false;
    topic->replication_factor = (int16_t)replicas;
    *config = (struct create_topics_request_config){STR("cleanup.policy"), fields[3]};
    topic->configs.items = config;
    topic->configs.count = count == FIELDS;
    return true;
}

enum err first_topics_check(const struct config *config, struct buf *why)
{
    const char *at = config_text(config, "create.topics");
    struct create_topics_request_config unused;
    for (struct str item; list_next(&at, &item);) {
        wish topic = {0};
        if (read_item(item, &topic, &unused))
            continue;
        buf_printf(
            why, "create.topics (KAFKA_CREATE_TOPICS): expected NAME:PARTITIONS:REPLICAS[:CLEANUP], not %.*s",
            STR_ARG(item));
        return ERR_INVALID;
    }
    return OK;
}

void first_topics_shape(const struct config *config, struct arena *arena, wish *topic)
{
    const char *at = config_text(config, "create.topics");
    for (struct str item; list_next(&at, &item);) {
        struct create_topics_request_config setting;
        wish named = {0};
        if (!read_item(item, &named, &setting) || !str_eq(named.name, topic->name))
            continue;
        *topic = named;
        topic->configs.items = arena_alloc(arena, sizeof setting);
        topic->configs.items[0] = setting;
        return;
    }
}

static void create_missing(struct timer *timer)
{
    struct api_common *common = container_of(timer, struct api_common, first_topics);
    const char *at = config_text(common->runtime->config, "create.topics");
    bool missing = false;
    for (struct str item; list_next(&at, &item);) {
        struct create_topics_request_config config;
        wish topic = {0};
        if (!read_item(item, &topic, &config))
            continue;
        if (image_topic(common->view->image, topic.name))
            map_put_str(&common->topics_met, topic.name, common);
        if (map_get_str(&common->topics_met, topic.name))
            continue;
        missing = true;
        if (common->runtime->state ==
            NODE_RUNNING) /* Each by itself: what the controller refuses keeps no other away. */
            create_topics_for(common, NULL, &(struct create_topics_request){.topics = {&topic, 1}});
    }
    if (missing)
        timer_set(&common->runtime->timers, timer, env_now(common->runtime->env) + AGAIN_MS);
}

void first_topics_begin(struct api_common *common)
{
    if (common->first_topics.fire || !config_given(common->runtime->config, "create.topics"))
        return; /* Once in the life of a process. */
    common->first_topics.fire = create_missing;
    timer_set(&common->runtime->timers, &common->first_topics, env_now(common->runtime->env));
}

void first_topics_free(struct api_common *common)
{
    timer_cancel(&common->runtime->timers, &common->first_topics);
    map_free(&common->topics_met);
}
