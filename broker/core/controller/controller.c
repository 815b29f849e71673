/* controller.c - its life, and deciding; see controller.h. */
#include "broker/core/controller/controller.h"

enum { PRODUCER_ID_BLOCK_MAX = 1000000 };

static void count_look(struct controller *controller, uint64_t look, int change)
{
    intptr_t count = (intptr_t)map_get_int(&controller->looks, (int64_t)look) + change;
    verify(count >= 0);
    if (count)
        map_put_int(&controller->looks, (int64_t)look, (void *)count);
    else
        map_remove_int(&controller->looks, (int64_t)look);
}

struct controller *controller_new(const struct policy *const *policies, const struct image *image,
                                  const struct config *config, int32_t node_id, const struct logger *logger,
                                  uint64_t seed, int64_t now_ms)
{
    struct controller *controller = mem_zalloc(sizeof *controller);
    controller->policies = policies;
    controller->logger = logger;
    controller->image = image_clone(image);
    controller->settings = (struct settings){config, controller->image, node_id};
    controller->prng.state = seed;
    controller->session_ms = config_int(config, "broker.session.timeout.ms");
    controller->hang_ms = config_int(config, "broker.hang.timeout.ms");
    controller->balance_ms = controller->tokens_ms = now_ms;
    controller->review_due = true; /* Its own file may say something else than that of the last one. */
    /* Each broker that counts as alive gets a whole session to report here. */
    struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        struct live_broker *live = mem_zalloc(sizeof *live);
        live->id = broker->info.id;
        live->heard_ms = live->seen_ms = now_ms;
        live->fenced_offset = broker->info.fenced ? image->next_offset - 1 : 0; /* Or earlier. */
        map_put_int(&controller->live, live->id, live);
    }
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        count_look(controller, topic->look, 1);
    return controller;
}

void controller_free(struct controller *controller)
{
    if (!controller)
        return;
    struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, &live);) {
        controller_forget_logs(live);
        mem_free(live);
    }
    map_free(&controller->live);
    map_free(&controller->looks);
    buf_free(&controller->decided.records);
    image_free(controller->image);
    mem_free(controller);
}

void controller_decide(struct controller *controller, const struct meta_record *record)
{
    struct buf value = {0};
    verify(image_fits(controller->image, record)); /* Or no node could go on behind it, now or ever. */
    if (controller->observer.decided)
        controller->observer.decided(controller->observer.who, record);
    meta_encode(record, &value);
    batch_add(&controller->decided, &(struct record_data){.timestamp = controller->wall_ms,
                                                          .key = {NULL, -1},
                                                          .value = {value.data, (int32_t)value.size}});
    buf_free(&value);
    if (record->type == META_TOPIC || record->type == META_TOPIC_RENAMED)
        count_look(controller, topic_look(record->topic.name), 1);
    if (record->type == META_TOPIC_GONE || record->type == META_TOPIC_RENAMED)
        count_look(controller, image_topic_by_id(controller->image, record->topic.id)->look, -1);
    image_apply(controller->image, record);
    controller->image->next_offset++;
}

void controller_found_cluster(struct controller *controller, struct str id, const uint8_t random[16],
                              const int16_t *levels)
{
    char text[UUID_TEXT];
    struct meta_record record = {.type = META_CLUSTER};
    record.cluster.id = str_empty(id) ? str_of(uuid_print(uuid_make(random), text)) : id;
    controller_decide(controller, &record);
    for (size_t i = 0; i < feature_count; i++) {
        record = (struct meta_record){.type = META_FEATURE};
        record.feature.name = str_of(features[i].name);
        record.feature.level = levels ? levels[i] : features[i].initial;
        if (record.feature.level)
            controller_decide(controller, &record);
    }
}

struct uuid controller_new_id(struct controller *controller)
{
    uint8_t random[16];
    for (size_t i = 0; i < sizeof random; i += 8) {
        uint64_t word = prng_next(&controller->prng);
        memcpy(random + i, &word, 8);
    }
    return uuid_make(random);
}

int64_t controller_take_producer_ids(struct controller *controller, int32_t count)
{
    verify(count > 0 && count <= PRODUCER_ID_BLOCK_MAX);
    int64_t first = controller->image->next_producer_id;
    struct meta_record record = {.type = META_PRODUCER_IDS, .next_producer_id = first + count};
    controller_decide(controller, &record);
    return first;
}

void controller_set_config(struct controller *controller, int32_t type, struct str name, struct str key,
                           struct str value)
{
    const struct topic_option *owned = type == RESOURCE_TOPIC ? topic_option(key) : NULL;
    if (type == RESOURCE_GROUP)
        owned = group_option(key);
    if (owned && option_is_inert(&owned->option) && value.size >= 0) /* Each broker logs its own. */
        log_event(controller->logger, LOG_INFO, "config", "config is accepted but has no effect in Cairn",
                  "setting=%.*s of=\"%.*s\"", STR_ARG(key), STR_ARG(name));
    struct meta_record record = {.type = META_CONFIG};
    record.config.type = type;
    record.config.name = name;
    record.config.key = key;
    record.config.value = value;
    controller_decide(controller, &record);
}

bool controller_update_config(struct controller *controller, int32_t type, struct str name, struct str key,
                              struct str value)
{
    const struct config_set *set = image_config_set(controller->image, type, name);
    bool differs = !str_is(value, set ? map_get_str(&set->values, key) : NULL);
    if (differs)
        controller_set_config(controller, type, name, key, value);
    return differs;
}

void controller_remove_configs(struct controller *controller, int32_t type, struct str name,
                               const char *prefix)
{
    const struct config_set *set = image_config_set(controller->image, type, name);
    VEC(struct str) keys = {0}; /* Copied, because deciding changes the image. */
    struct arena arena = {0};
    const char *value;
    struct str key;

    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);)
        if ((size_t)key.size >= strlen(prefix) && memcmp(key.data, prefix, strlen(prefix)) == 0)
            vec_push(&keys, arena_str(&arena, key));
    for (size_t i = 0; i < keys.count; i++)
        controller_set_config(controller, type, name, keys.items[i], STR_NULL);

    vec_free(&keys);
    arena_free(&arena);
}
