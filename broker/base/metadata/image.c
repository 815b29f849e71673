/* image.c - see image.h. */
#include "broker/base/metadata/image.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/resources.h"
#include "broker/base/metadata/tables.h"
#include "common/vec.h"

#include "common/mem.h"
#include "common/siphash.h"

/* ---- topics ---- */

bool topic_partition_again(struct map *seen, const struct topic *topic, int32_t index)
{
    uint8_t key[sizeof topic->id + sizeof index];
    memcpy(key, &topic->id, sizeof topic->id);
    memcpy(key + sizeof topic->id, &index, sizeof index);
    return map_put(seen, key, sizeof key, seen) != NULL;
}

uint64_t topic_look(struct str name)
{
    static const uint64_t no_secret[2];
    char plain[TOPIC_NAME_MAX];
    uint64_t hash[2];
    verify(name.size >= 0 && name.size <= TOPIC_NAME_MAX);
    for (int32_t i = 0; i < name.size; i++)
        plain[i] = name.data[i] == '.' ? '_' : name.data[i];
    siphash128(no_secret, plain, (size_t)name.size, hash);
    return hash[0];
}

struct topic *topic_ref(struct topic *topic)
{
    topic->refs++;
    return topic;
}

void topic_unref(struct topic *topic)
{
    if (!topic || --topic->refs > 0)
        return;
    mem_free(topic->name);
    mem_free(topic->partitions);
    mem_free(topic);
}

static void set_topic(struct image *image, struct topic *topic)
{
    struct str name = str_of(topic->name);
    topic_unref(map_put_str(&image->topics, name, topic));
    map_put(&image->topics_by_id, &topic->id, sizeof topic->id, topic);
    if (topic->is_deleted)
        map_put(&image->deleted, &topic->id, sizeof topic->id, topic);
}

static void name_topic(struct topic *topic, struct str name)
{
    mem_free(topic->name);
    topic->name = mem_copy_text(name.data, (size_t)name.size);
    topic->look = topic_look(name);
    topic->is_deleted = topic_name_is_reserved(name);
}

/* A topic that this image alone holds and may change. */
static struct topic *own_topic(struct image *image, struct uuid id)
{
    struct topic *topic = image_topic_by_id(image, id);
    verify(topic != NULL);
    if (topic->refs == 1)
        return topic;
    struct topic *copy = mem_copy(topic, sizeof *topic);
    copy->refs = 1;
    copy->partition_cap = (size_t)topic->partition_count;
    copy->name = mem_copy_text(topic->name, strlen(topic->name));
    copy->partitions =
        mem_copy(topic->partitions, (size_t)topic->partition_count * sizeof *topic->partitions);
    set_topic(image, copy);
    return copy;
}

static void apply_partition(struct image *image, const struct meta_partition *partition)
{
    struct topic *topic = own_topic(image, partition->topic_id);
    verify(partition->index >= 0 && partition->index <= topic->partition_count);
    if (partition->index == topic->partition_count) {
        size_t count = (size_t)topic->partition_count + 1;
        if (count > topic->partition_cap) { /* Not by mem_grow(): many topics have only one partition. */
            topic->partition_cap = 2 * count - 1;
            topic->partitions = mem_realloc(topic->partitions, topic->partition_cap * sizeof *partition);
        }
        topic->partition_count++;
        image->partition_count++;
    }
    topic->partitions[partition->index] = *partition;
}

/* The next topic of this name begins above its leader epochs. */
static void free_name(struct image *image, const struct topic *topic)
{
    map_remove(&image->deleted, &topic->id, sizeof topic->id);
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (topic->partitions[i].leader_epoch >= image->fresh_epoch &&
            topic->partitions[i].leader_epoch < INT32_MAX)
            image->fresh_epoch = topic->partitions[i].leader_epoch + 1;
    map_remove_str(&image->topics, str_of(topic->name));
}

static void remove_topic(struct image *image, struct uuid id)
{
    struct topic *topic = map_remove(&image->topics_by_id, &id, sizeof id);
    verify(topic != NULL);
    image->partition_count -= topic->partition_count;
    free_name(image, topic);
    topic_unref(topic);
}

/* ---- brokers ---- */

static void broker_unref(struct image_broker *broker)
{
    if (!broker || --broker->refs > 0)
        return;
    arena_free(&broker->memory);
    mem_free(broker);
}

static void set_broker(struct image *image, const struct meta_broker *info)
{
    struct image_broker *broker = mem_zalloc(sizeof *broker);
    struct arena *memory = &broker->memory;
    broker->refs = 1;
    broker->info = *info;
    broker->info.rack = arena_str(memory, info->rack);
    size_t size = (size_t)info->endpoint_count * sizeof *info->endpoints;
    broker->info.endpoints = arena_alloc(memory, size);
    for (int32_t i = 0; i < info->endpoint_count; i++) {
        broker->info.endpoints[i] = info->endpoints[i];
        broker->info.endpoints[i].listener = arena_str(memory, info->endpoints[i].listener);
        broker->info.endpoints[i].host = arena_str(memory, info->endpoints[i].host);
    }
    size = (size_t)info->directory_count * sizeof *info->directories;
    broker->info.directories = arena_alloc(memory, size);
    if (size)
        memcpy(broker->info.directories, info->directories, size);
    broker->info.features = arena_alloc(memory, (size_t)info->feature_count * sizeof *info->features);
    for (int32_t i = 0; i < info->feature_count; i++)
        broker->info.features[i] = (struct broker_feature){arena_str(memory, info->features[i].name),
                                                           info->features[i].min, info->features[i].max};
    broker_unref(map_put_int(&image->brokers, info->id, broker));
}

/* ---- configs ---- */

enum { CONFIG_NAME_MAX = 640, CONFIG_KEY_MAX = 1 + CONFIG_NAME_MAX }; /* Names of quotas are the longest. */

static size_t config_key(int32_t type, struct str name, char key[CONFIG_KEY_MAX])
{
    size_t size = name.size > 0 ? (size_t)name.size : 0;
    if (size > CONFIG_KEY_MAX - 1)
        size = CONFIG_KEY_MAX - 1;
    key[0] = (char)type;
    if (size)
        memcpy(key + 1, name.data, size);
    return size + 1;
}

static void config_set_free(struct config_set *set)
{
    map_free_with_values(&set->values);
    mem_free(set->name);
    mem_free(set);
}

static void apply_config(struct image *image, int32_t type, struct str name, struct str key, struct str value)
{
    char at[CONFIG_KEY_MAX];
    size_t size = config_key(type, name, at);
    struct config_set *set = map_get(&image->configs, at, size);
    if (!set) {
        set = mem_zalloc(sizeof *set);
        set->type = type;
        set->name = mem_copy_text(name.data, name.size > 0 ? (size_t)name.size : 0);
        map_put(&image->configs, at, size, set);
        image->quota_count += type == RESOURCE_QUOTA;
        image->mirror_count += type == RESOURCE_MIRROR;
        image->broker_configs += type == RESOURCE_BROKER;
    }
    if (type == RESOURCE_DELETED_TOPIC)
        deleted_topics_note_config(image, key, value);
    if (type == RESOURCE_TABLE && str_empty(name))
        tables_note_config(image, key, value);
    if (value.size < 0)
        mem_free(map_remove_str(&set->values, key));
    else
        mem_free(map_put_str(&set->values, key, mem_copy_text(value.data, (size_t)value.size)));
    if (set->values.count == 0) {
        map_remove(&image->configs, at, size);
        config_set_free(set);
        image->quota_count -= type == RESOURCE_QUOTA;
        image->mirror_count -= type == RESOURCE_MIRROR;
        image->broker_configs -= type == RESOURCE_BROKER;
    }
}

const struct config_set *image_config_set(const struct image *image, int32_t type, struct str name)
{
    char key[CONFIG_KEY_MAX];
    return map_get(&image->configs, key, config_key(type, name, key));
}

const char *image_config(const struct image *image, int32_t type, struct str name, const char *key)
{
    const struct config_set *set = image_config_set(image, type, name);
    return set ? map_get_str(&set->values, str_of(key)) : NULL;
}

static void drop_config(struct image *image, int32_t type, struct str name)
{
    char key[CONFIG_KEY_MAX];
    struct config_set *set = map_remove(&image->configs, key, config_key(type, name, key));
    if (set)
        config_set_free(set);
}

static void rename_config(struct image *image, int32_t type, struct str from, struct str to)
{
    char key[CONFIG_KEY_MAX];
    drop_config(image, type, to);
    struct config_set *set = map_remove(&image->configs, key, config_key(type, from, key));
    if (!set)
        return;

    mem_free(set->name);
    set->name = mem_copy_text(to.data, (size_t)to.size);
    map_put(&image->configs, key, config_key(type, to, key), set);
}

static void rename_topic(struct image *image, struct uuid id, struct str name)
{
    struct topic *topic = own_topic(image, id);
    for (size_t i = 0; i < resource_row_count; i++)
        if (resource_rows[i].is_keyed_by_topic)
            rename_config(image, resource_rows[i].type, str_of(topic->name), name);

    free_name(image, topic);
    name_topic(topic, name);
    set_topic(image, topic);
    image->topics_version++;
}

static void drop_resources(struct image *image, int32_t level)
{
    VEC(struct config_set *) dropped = {0};
    struct config_set *set;
    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        if (resource_row(set->type).downgrade == DOWNGRADE_DROPS && resource_row(set->type).level == level)
            vec_push(&dropped, set);

    for (size_t i = 0; i < dropped.count; i++)
        drop_config(image, dropped.items[i]->type, str_of(dropped.items[i]->name));
    vec_free(&dropped);
}

static void drop_node_checks(struct image *image)
{
    drop_resources(image, CAIRN_NODE_CHECKS);

    struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        struct meta_broker info = broker->info;
        memset(info.directory_numbers, 0, sizeof info.directory_numbers);
        set_broker(image, &info);
    }

    struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);) {
        topic = own_topic(image, topic->id);
        for (int32_t i = 0; i < topic->partition_count; i++)
            memset(topic->partitions[i].directories, 0, sizeof topic->partitions[i].directories);
    }
}

/* ---- the whole ---- */

struct image *image_new(void)
{
    return mem_zalloc(sizeof(struct image));
}

bool image_fits(const struct image *image, const struct meta_record *record)
{
    switch (record->type) {
    case META_CLUSTER: return record->cluster.fresh_epoch >= 0;
    case META_FEATURE: return record->feature.level >= 0 && record->feature.level <= INT16_MAX;
    case META_BROKER:
        return record->broker.id >= 0 && record->broker.endpoint_count <= BROKER_ENDPOINTS_MAX &&
               record->broker.directory_count <= BROKER_DIRECTORIES_MAX &&
               record->broker.feature_count <= BROKER_FEATURES_MAX;
    case META_TOPIC:
    case META_TOPIC_RENAMED:
        return !str_empty(record->topic.name) && record->topic.name.size <= TOPIC_NAME_MAX &&
               !map_get_str(&image->topics, record->topic.name) &&
               !image_topic_by_id(image, record->topic.id) == (record->type == META_TOPIC);
    case META_TOPIC_GONE: return image_topic_by_id(image, record->topic.id);
    case META_PARTITION: {
        const struct topic *topic = image_topic_by_id(image, record->partition.topic_id);
        return topic && record->partition.index >= 0 && record->partition.index <= topic->partition_count &&
               record->partition.replicas.count > 0;
    }
    case META_CONFIG:
        return record->config.type >= 0 && record->config.type <= INT8_MAX &&
               record->config.name.size <= CONFIG_NAME_MAX;
    case META_ACL: return !acl_fault(&record->acl) && !acls_has(&image->acls, &record->acl);
    case META_ACL_GONE: return !acl_fault(&record->acl) && acls_has(&image->acls, &record->acl);
    case META_TOKEN: return token_makes_sense(&record->token);
    case META_TOKEN_GONE: return image_token(image, record->token.id);
    default: return true;
    }
}

void image_apply(struct image *image, const struct meta_record *record)
{
    switch (record->type) {
    case META_CLUSTER:
        mem_free(image->cluster_id);
        image->cluster_id = mem_copy_text(record->cluster.id.data, (size_t)record->cluster.id.size);
        image->fresh_epoch = record->cluster.fresh_epoch;
        return;
    case META_FEATURE:
        if (str_is(record->feature.name, CAIRN_FEATURE) && record->feature.level < CAIRN_NODE_CHECKS &&
            image_checks_nodes(image))
            drop_node_checks(image);
        /* Also when the level returns: an older release may have replayed them, and put them in a snapshot.
         */
        if (str_is(record->feature.name, CAIRN_FEATURE) &&
            (record->feature.level < CAIRN_JOURNAL || image_feature(image, CAIRN_FEATURE) < CAIRN_JOURNAL))
            drop_resources(image, CAIRN_JOURNAL);
        if (record->feature.level > 0)
            map_put_str(&image->features, record->feature.name,
                        (void *)(intptr_t)(record->feature.level + 1));
        else
            map_remove_str(&image->features, record->feature.name);
        return;
    case META_BROKER: set_broker(image, &record->broker); return;
    case META_BROKER_GONE: broker_unref(map_remove_int(&image->brokers, record->broker.id)); return;
    case META_TOPIC: {
        struct topic *topic = mem_zalloc(sizeof *topic);
        topic->refs = 1;
        topic->id = record->topic.id;
        name_topic(topic, record->topic.name);
        set_topic(image, topic);
        image->topics_version++;
        return;
    }
    case META_TOPIC_GONE: {
        struct topic *topic = image_topic_by_id(image, record->topic.id);
        verify(topic != NULL);
        for (size_t i = 0; i < resource_row_count; i++)
            if (resource_rows[i].is_keyed_by_topic)
                drop_config(image, resource_rows[i].type, str_of(topic->name));
        remove_topic(image, record->topic.id);
        image->topics_version++;
        return;
    }
    case META_TOPIC_RENAMED: rename_topic(image, record->topic.id, record->topic.name); return;
    case META_PARTITION: {
        int64_t before = image->partition_count;
        apply_partition(image, &record->partition);
        image->topics_version += image->partition_count != before;
        return;
    }
    case META_CONFIG:
        apply_config(image, record->config.type, record->config.name, record->config.key,
                     record->config.value);
        return;
    case META_PRODUCER_IDS: image->next_producer_id = record->next_producer_id; return;
    case META_ACL:
        acls_add(&image->acls, &record->acl);
        image->topics_version += record->acl.resource == ACL_TOPIC;
        return;
    case META_ACL_GONE:
        acls_remove(&image->acls, &record->acl);
        image->topics_version += record->acl.resource == ACL_TOPIC;
        return;
    case META_TOKEN:
        token_unref(map_put_str(&image->tokens, record->token.id, token_new(&record->token)));
        return;
    case META_TOKEN_GONE: token_unref(map_remove_str(&image->tokens, record->token.id)); return;
    }
}

struct image *image_clone(const struct image *image)
{
    struct image *clone = image_new();
    clone->next_offset = image->next_offset;
    clone->epoch = image->epoch;
    clone->next_producer_id = image->next_producer_id;
    clone->fresh_epoch = image->fresh_epoch;
    clone->partition_count = image->partition_count;
    clone->topics_version = image->topics_version;
    if (image->cluster_id)
        clone->cluster_id = mem_copy_text(image->cluster_id, strlen(image->cluster_id));
    struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        set_topic(clone, topic_ref(topic));
    struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        broker->refs++;
        map_put_int(&clone->brokers, broker->info.id, broker);
    }
    struct config_set *set;
    for (size_t at = 0; map_next(&image->configs, &at, &set);) {
        struct str key;
        char *value;
        for (size_t v = 0; map_next_key(&set->values, &v, &key, &value);)
            apply_config(clone, set->type, str_of(set->name), key, str_of(value));
    }
    struct str name;
    void *level;
    for (size_t at = 0; map_next_key(&image->features, &at, &name, &level);)
        map_put_str(&clone->features, name, level);
    acls_copy(&clone->acls, &image->acls);
    struct token *token;
    for (size_t at = 0; map_next(&image->tokens, &at, &token);)
        map_put_str(&clone->tokens, token->info.id, token_ref(token));
    return clone;
}

void image_free(struct image *image)
{
    if (!image)
        return;
    struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        topic_unref(topic);
    struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        broker_unref(broker);
    struct config_set *set;
    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        config_set_free(set);
    struct token *token;
    for (size_t at = 0; map_next(&image->tokens, &at, &token);)
        token_unref(token);
    map_free(&image->tokens);
    map_free_with_values(&image->current_tables);
    map_free(&image->topics);
    map_free(&image->topics_by_id);
    map_free(&image->deleted);
    map_free(&image->brokers);
    map_free(&image->configs);
    map_free(&image->features);
    acls_free(&image->acls);
    mem_free(image->cluster_id);
    mem_free(image);
}

struct telling {
    void (*each)(void *context, const struct meta_record *record);
    void *context;
};

static void tell_acl(void *context, const struct acl *acl)
{
    const struct telling *telling = context;
    telling->each(telling->context, &(struct meta_record){.type = META_ACL, .acl = *acl});
}

void image_each_record(const struct image *image,
                       void (*each)(void *context, const struct meta_record *record), void *context)
{
    struct meta_record record = {.type = META_CLUSTER};
    if (image->cluster_id) {
        record.cluster.id = str_of(image->cluster_id);
        record.cluster.fresh_epoch = image->fresh_epoch;
        each(context, &record);
    }
    void *level;
    struct str name;
    for (size_t at = 0; map_next_key(&image->features, &at, &name, &level);) {
        record = (struct meta_record){.type = META_FEATURE};
        record.feature.name = name;
        record.feature.level = (int32_t)(intptr_t)level - 1;
        each(context, &record);
    }
    struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        each(context, &(struct meta_record){.type = META_BROKER, .broker = broker->info});
    struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);) {
        record = (struct meta_record){.type = META_TOPIC};
        record.topic.id = topic->id;
        record.topic.name = str_of(topic->name);
        each(context, &record);
        for (int32_t i = 0; i < topic->partition_count; i++)
            each(context, &(struct meta_record){.type = META_PARTITION, .partition = topic->partitions[i]});
    }
    struct config_set *set;
    for (size_t at = 0; map_next(&image->configs, &at, &set);) {
        char *value;
        for (size_t v = 0; map_next_key(&set->values, &v, &name, &value);) {
            record = (struct meta_record){.type = META_CONFIG};
            record.config.type = set->type;
            record.config.name = str_of(set->name);
            record.config.key = name;
            record.config.value = str_of(value);
            each(context, &record);
        }
    }
    acls_each(&image->acls, tell_acl, &(struct telling){each, context});
    struct token *token;
    for (size_t at = 0; map_next(&image->tokens, &at, &token);)
        each(context, &(struct meta_record){.type = META_TOKEN, .token = token->info});
    record = (struct meta_record){.type = META_PRODUCER_IDS, .next_producer_id = image->next_producer_id};
    each(context, &record);
}

struct topic *image_topic(const struct image *image, struct str name)
{
    /* A long name could be hashed once for each of millions of partitions. */
    struct topic *topic = name.size <= TOPIC_NAME_MAX ? map_get_str(&image->topics, name) : NULL;
    return topic && !topic->is_deleted ? topic : NULL;
}

struct topic *image_topic_by_id(const struct image *image, struct uuid id)
{
    return map_get(&image->topics_by_id, &id, sizeof id);
}

const struct meta_broker *image_broker(const struct image *image, int32_t id)
{
    const struct image_broker *broker = map_get_int(&image->brokers, id);
    return broker ? &broker->info : NULL;
}

bool image_broker_alive(const struct image *image, int32_t id)
{
    const struct meta_broker *broker = image_broker(image, id);
    return broker && !broker->fenced;
}

struct token *image_token(const struct image *image, struct str id)
{
    return map_get_str(&image->tokens, id);
}

int32_t image_feature(const struct image *image, const char *name)
{
    intptr_t level = (intptr_t)map_get_str(&image->features, str_of(name));
    return level ? (int32_t)level - 1 : 0;
}
