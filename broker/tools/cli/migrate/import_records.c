/* import_records.c - what each record of Kafka's metadata log changes; see import_metadata.h. */
#include "broker/base/metadata/resources.h"
#include "broker/tools/cli/migrate/import_metadata.h"

#include "broker/base/quota/quota.h"
#include "broker/base/sasl/sasl.h"
#include "broker/core/controller/controller.h"
#include "common/address.h"
#include "common/minmax.h"

enum { NO_LEADER_CHANGE = -2, FENCE = 1, UNFENCE = -1, ZK_MIGRATION = 1, ZK_PRE_MIGRATION = 2 };

static bool apply(struct kafka_metadata *metadata, const struct meta_record *record)
{
    bool fits = image_fits(metadata->image, record);
    if (fits)
        image_apply(metadata->image, record);
    return fits;
}

/* `what` is not carried for `reason`. NULL: it is carried, or was removed. */
static void set_dropped(struct kafka_metadata *metadata, struct str what, const char *reason)
{
    mem_free(reason ? map_put_str(&metadata->dropped, what, mem_copy_str(str_of(reason)))
                    : map_remove_str(&metadata->dropped, what));
}

static bool set_config(struct kafka_metadata *metadata, int32_t type, struct str name, struct str key,
                       struct str value)
{
    return apply(metadata, &(struct meta_record){.type = META_CONFIG, .config = {type, name, key, value}});
}

/* ---- brokers ---- */

static int32_t at_most(int32_t count, int32_t most)
{
    return count < 0 ? 0 : min_of(count, most);
}

/* It gets the features of this program: the next process with its id is a Cairn broker. */
static bool on_register_broker(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_register_broker_record *from = body;
    struct meta_broker broker = {
        .id = from->broker_id,
        .incarnation = from->incarnation_id,
        .epoch = from->broker_epoch,
        .endpoints = arena_alloc(arena, BROKER_ENDPOINTS_MAX * sizeof(struct endpoint)),
        .endpoint_count = at_most(from->end_points.count, BROKER_ENDPOINTS_MAX),
        .rack = str_empty(from->rack) ? STR_NULL : from->rack,
        .directories = from->log_dirs.items,
        .directory_count = at_most(from->log_dirs.count, BROKER_DIRECTORIES_MAX),
        .features = arena_alloc(arena, feature_count * sizeof(struct broker_feature)),
        .feature_count = (int32_t)feature_count,
        .fenced = from->fenced,
        .in_shutdown = from->in_controlled_shutdown && !from->fenced,
        .cordoned =
            from->cordoned_log_dirs.count > 0 && from->cordoned_log_dirs.count >= from->log_dirs.count};
    for (int32_t i = 0; i < broker.endpoint_count; i++) {
        const struct kafka_register_broker_record_end_point *one = &from->end_points.items[i];
        broker.endpoints[i] = (struct endpoint){one->name, one->host, one->port, one->security_protocol};
    }
    for (size_t i = 0; i < feature_count; i++)
        broker.features[i] =
            (struct broker_feature){str_of(features[i].name), features[i].min, features[i].max};
    return apply(metadata, &(struct meta_record){.type = META_BROKER, .broker = broker});
}

static bool on_unregister_broker(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_unregister_broker_record *from = body;
    (void)arena;
    return apply(metadata, &(struct meta_record){.type = META_BROKER_GONE, .broker.id = from->broker_id});
}

static bool on_broker_change(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_broker_registration_change_record *change = body;
    const struct meta_broker *old = image_broker(metadata->image, change->broker_id);
    (void)arena;
    if (!old)
        return false;
    struct meta_broker next = *old;
    next.fenced = change->fenced == FENCE || (old->fenced && change->fenced != UNFENCE);
    next.in_shutdown = (old->in_shutdown || change->in_controlled_shutdown == 1) && !next.fenced;
    if (change->log_dirs.count > 0) {
        next.directories = change->log_dirs.items;
        next.directory_count = at_most(change->log_dirs.count, BROKER_DIRECTORIES_MAX);
    }
    int32_t cordoned = change->cordoned_log_dirs.count;
    if (cordoned >= 0)
        next.cordoned = cordoned > 0 && cordoned >= next.directory_count;
    return apply(metadata, &(struct meta_record){.type = META_BROKER, .broker = next});
}

static bool set_fenced(struct kafka_metadata *metadata, int32_t id, int8_t fenced, struct arena *arena)
{
    struct kafka_broker_registration_change_record change = {
        .broker_id = id, .fenced = fenced, .cordoned_log_dirs.count = -1};
    return on_broker_change(metadata, &change, arena);
}

static bool on_fence(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    return set_fenced(metadata, ((const struct kafka_fence_broker_record *)body)->id, FENCE, arena);
}

static bool on_unfence(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    return set_fenced(metadata, ((const struct kafka_unfence_broker_record *)body)->id, UNFENCE, arena);
}

/* ---- topics and partitions ---- */

static bool on_topic(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_topic_record *from = body;
    (void)arena;
    return !topic_name_fault(from->name) &&
           apply(metadata, &(struct meta_record){.type = META_TOPIC, .topic = {from->topic_id, from->name}});
}

static bool on_remove_topic(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_remove_topic_record *from = body;
    (void)arena;
    return apply(metadata, &(struct meta_record){.type = META_TOPIC_GONE, .topic.id = from->topic_id});
}

/* A null array leaves the list as it is. */
static void set_ids(struct id_list *list, const int32_t *ids, int32_t count)
{
    if (count >= 0)
        *list = (struct id_list){0};
    for (int32_t i = 0; i < count; i++) {
        if (count > REPLICAS_MAX || ids[i] < 0) {
            *list = (struct id_list){.count = 1, .ids = {IMPORT_INVALID_REPLICA}};
            return;
        }
        ids_add(list, ids[i]);
    }
}
#define SET_IDS(list, array) set_ids(list, (array).items, (array).count)

static bool set_partition(struct kafka_metadata *metadata, const struct meta_partition *partition)
{
    return partition->leader_epoch < INT32_MAX - 1 && partition->partition_epoch < INT32_MAX - 1 &&
           apply(metadata, &(struct meta_record){.type = META_PARTITION, .partition = *partition});
}

/* Kafka writes a topic's partitions in the order of a hash table; an image takes them by ascending index. */
static bool on_partition(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_partition_record *from = body;
    const struct topic *topic = image_topic_by_id(metadata->image, from->topic_id);
    struct meta_partition partition = {.topic_id = from->topic_id,
                                       .index = from->partition_id,
                                       .leader = from->leader,
                                       .leader_epoch = from->leader_epoch,
                                       .partition_epoch = from->partition_epoch,
                                       .recovering = from->leader_recovery_state == 1};
    struct {
        struct uuid id;
        int32_t index;
    } key = {from->topic_id, from->partition_id};
    (void)arena;
    SET_IDS(&partition.replicas, from->replicas);
    SET_IDS(&partition.isr, from->isr);
    SET_IDS(&partition.adding, from->adding_replicas);
    SET_IDS(&partition.removing, from->removing_replicas);
    SET_IDS(&partition.eligible, from->eligible_leader_replicas);
    SET_IDS(&partition.last_eligible, from->last_known_elr);
    if (topic && partition.index > topic->partition_count) {
        mem_free(map_put(&metadata->early, &key, sizeof key, mem_copy(&partition, sizeof partition)));
        return true;
    }
    bool good = set_partition(metadata, &partition);
    for (struct meta_partition *next; good; mem_free(next)) {
        key.index++;
        if (!(next = map_remove(&metadata->early, &key, sizeof key)))
            break;
        good = set_partition(metadata, next);
    }
    return good;
}

/* The epochs are implied, as in PartitionRegistration.merge(). */
static bool on_partition_change(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_partition_change_record *change = body;
    const struct meta_partition *old =
        topic_partition(image_topic_by_id(metadata->image, change->topic_id), change->partition_id);
    (void)arena;
    if (!old)
        return false;
    struct meta_partition next = *old;
    SET_IDS(&next.replicas, change->replicas);
    SET_IDS(&next.isr, change->isr);
    SET_IDS(&next.adding, change->adding_replicas);
    SET_IDS(&next.removing, change->removing_replicas);
    SET_IDS(&next.eligible, change->eligible_leader_replicas);
    SET_IDS(&next.last_eligible, change->last_known_elr);
    if (change->leader != NO_LEADER_CHANGE) {
        next.leader = change->leader;
        next.leader_epoch++;
    }
    if (change->leader_recovery_state >= 0)
        next.recovering = change->leader_recovery_state == 1;
    next.partition_epoch++;
    return set_partition(metadata, &next);
}

static bool clear_eligible(struct kafka_metadata *metadata, const struct topic *topic)
{
    bool good = true;
    for (int32_t i = 0; good && i < topic->partition_count; i++) {
        struct meta_partition next = topic->partitions[i];
        if (next.eligible.count == 0 && next.last_eligible.count == 0)
            continue;
        next.eligible.count = next.last_eligible.count = 0;
        next.partition_epoch++;
        good = set_partition(metadata, &next);
    }
    return good;
}

static bool on_clear_elr(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    struct str name = ((const struct kafka_clear_elr_record *)body)->topic_name;
    const struct topic *topic = image_topic(metadata->image, name);
    bool good = true;
    (void)arena;
    if (!str_empty(name))
        return !topic || clear_eligible(metadata, topic);
    for (size_t at = 0; good && map_next(&metadata->image->topics, &at, &topic);)
        good = clear_eligible(metadata, topic);
    return good;
}

/* ---- configs and quotas ---- */

static bool on_config(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_config_record *from = body;
    int8_t type = from->resource_type;
    if (resource_row(type).export != EXPORT_CONFIG)
        return false;
    if (from->resource_name.size <= TOPIC_NAME_MAX)
        return set_config(metadata, type, from->resource_name, from->name, from->value);
    set_dropped(metadata,
                arena_printf(arena, "config %.*s of %.*s", STR_ARG(from->name), STR_ARG(from->resource_name)),
                from->value.size < 0 ? NULL : "the name is longer than 249 bytes");
    return true;
}

/* Returns why Cairn has no such entity, or NULL. `what` gets its description. */
static const char *read_entity(const struct kafka_client_quota_record *from, struct quota_entity *entity,
                               char address[ADDRESS_TEXT], struct buf *what)
{
    const char *fault = from->entity.count > 0 ? NULL : "it names no entity";
    *entity = (struct quota_entity){.user = STR_NULL, .client_id = STR_NULL, .ip = STR_NULL};
    for (int32_t i = 0; i < from->entity.count; i++) {
        struct str type = from->entity.items[i].entity_type, name = from->entity.items[i].entity_name;
        buf_printf(what, " %.*s=%.*s", STR_ARG(type), STR_ARG(name.size < 0 ? STR("<default>") : name));
        if (name.size == 0 || name.size > QUOTA_NAME_MAX ||
            (name.size > 0 && memchr(name.data, '\n', (size_t)name.size))) {
            fault = "a name is empty, longer than 250 bytes, or contains a newline";
        } else if (str_is(type, "user")) {
            entity->user = name;
            entity->any_user = name.size < 0;
        } else if (str_is(type, "client-id")) {
            entity->client_id = name;
            entity->any_client_id = name.size < 0;
        } else if (str_is(type, "ip") && from->entity.count == 1) {
            entity->ip = name.size < 0 ? name : address_spell(name, address);
            entity->any_ip = name.size < 0;
            fault = entity->ip.size == 0 ? "Cairn takes an IP address here, not a host name" : fault;
        } else {
            fault = "the entity type is unknown";
        }
    }
    return fault;
}

static bool on_quota(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_client_quota_record *from = body;
    struct quota_entity entity;
    struct buf what = {0};
    char address[ADDRESS_TEXT], name[QUOTA_ENTITY_MAX];
    int kind = 0;
    buf_printf(&what, "quota %.*s of", STR_ARG(from->key));
    const char *fault = read_entity(from, &entity, address, &what);
    while (kind < QUOTA_KINDS && !str_is(from->key, quota_keys[kind]))
        kind++;
    if (kind == QUOTA_KINDS)
        fault = "the quota key is unknown";
    bool positive = from->value > 0 && from->value <= (double)INT64_MAX;
    const char *reason = fault ? fault : positive ? NULL : "its value is not between 0 and 2^63";
    set_dropped(metadata, (struct str){(char *)what.data, (int32_t)what.size}, from->remove ? NULL : reason);
    buf_free(&what);
    return fault || set_config(metadata, RESOURCE_QUOTA, quota_entity_print(&entity, name), from->key,
                               from->remove || reason ? STR_NULL : arena_printf(arena, "%.17g", from->value));
}

/* ---- users, tokens and ACLs ---- */

/* A null `credential` with a NULL `fault` removes it. */
static bool set_user(struct kafka_metadata *metadata, struct str name, int8_t mechanism,
                     struct str credential, const char *fault, struct arena *arena)
{
    bool named = name.size > 0 && name.size <= SCRAM_USER_MAX;
    if (!named && credential.size >= 0)
        fault = "the name is empty or longer than 250 bytes";
    set_dropped(metadata,
                arena_printf(arena, "the %s credential of user %.*s", sasl_names[mechanism], STR_ARG(name)),
                fault);
    return !named || set_config(metadata, RESOURCE_SCRAM, name, str_of(sasl_names[mechanism]), credential);
}

static bool is_scram(int8_t mechanism)
{
    return mechanism == SASL_SCRAM_256 || mechanism == SASL_SCRAM_512;
}

static bool on_user(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_user_scram_credential_record *from = body;
    if (!is_scram(from->mechanism))
        return false;
    enum digest digest = sasl_digest(from->mechanism);
    size_t size = digest_size(digest);
    if (from->salt.size <= 0 || from->salt.size > SCRAM_SALT_MAX || (size_t)from->stored_key.size != size ||
        (size_t)from->server_key.size != size || from->iterations < SCRAM_ROUNDS_MIN ||
        from->iterations > SCRAM_ROUNDS_MAX)
        return set_user(metadata, from->name, from->mechanism, STR_NULL,
                        "its salt, keys or iterations are out of range; set the password again", arena);
    struct scram_credential credential = {.salt_size = (size_t)from->salt.size, .rounds = from->iterations};
    struct buf text = {0};
    memcpy(credential.salt, from->salt.data, credential.salt_size);
    memcpy(credential.stored_key, from->stored_key.data, size);
    memcpy(credential.server_key, from->server_key.data, size);
    scram_print(digest, &credential, &text);
    bool good = set_user(metadata, from->name, from->mechanism,
                         (struct str){(char *)text.data, (int32_t)text.size}, NULL, arena);
    buf_free(&text);
    return good;
}

static bool on_remove_user(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_remove_user_scram_credential_record *from = body;
    return is_scram(from->mechanism) &&
           set_user(metadata, from->name, from->mechanism, STR_NULL, NULL, arena);
}

/* Null: the principal is of another type. */
static struct str user_of(struct str principal)
{
    const struct str type = STR("User:");
    bool is_user = principal.size >= type.size && memcmp(principal.data, type.data, (size_t)type.size) == 0;
    return is_user ? (struct str){principal.data + type.size, principal.size - type.size} : STR_NULL;
}

static bool on_token(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_delegation_token_record *from = body;
    struct meta_token token = {.id = from->token_id,
                               .owner = user_of(from->owner),
                               .requester = user_of(from->requester),
                               .renewers = from->renewers.items,
                               .renewer_count = from->renewers.count,
                               .issued_ms = from->issue_timestamp,
                               .max_ms = from->max_timestamp,
                               .expires_ms = from->expiration_timestamp};
    for (int32_t i = 0; i < token.renewer_count; i++)
        token.renewers[i] = user_of(token.renewers[i]);
    bool carried = apply(metadata, &(struct meta_record){.type = META_TOKEN, .token = token});
    set_dropped(metadata, arena_printf(arena, "delegation token %.*s", STR_ARG(token.id)),
                carried ? NULL
                        : "it has too many renewers, or a principal that is not of the form User:NAME");
    return true;
}

static bool on_remove_token(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    struct str id = ((const struct kafka_remove_delegation_token_record *)body)->token_id;
    set_dropped(metadata, arena_printf(arena, "delegation token %.*s", STR_ARG(id)), NULL);
    return !image_token(metadata->image, id) ||
           apply(metadata, &(struct meta_record){.type = META_TOKEN_GONE, .token.id = id});
}

static struct str move_text(char **to, struct str text)
{
    struct str moved = {*to, text.size};
    if (text.size > 0)
        memcpy(*to, text.data, (size_t)text.size);
    *to += text.size;
    return moved;
}

static bool on_acl(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_access_control_entry_record *from = body;
    struct acl *acl = mem_alloc(sizeof *acl + (size_t)from->resource_name.size +
                                (size_t)from->principal.size + (size_t)from->host.size);
    char *texts = (char *)(acl + 1);
    (void)arena;
    *acl = (struct acl){.resource = from->resource_type,
                        .pattern = from->pattern_type,
                        .operation = from->operation,
                        .permission = from->permission_type};
    acl->name = move_text(&texts, from->resource_name);
    acl->principal = move_text(&texts, from->principal);
    acl->host = move_text(&texts, from->host);
    mem_free(map_put(&metadata->acls, &from->id, sizeof from->id, acl));
    return true;
}

static bool on_remove_acl(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_remove_access_control_entry_record *from = body;
    (void)arena;
    mem_free(map_remove(&metadata->acls, &from->id, sizeof from->id));
    return true;
}

/* ---- the cluster ---- */

static bool on_feature(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    const struct kafka_feature_level_record *from = body;
    (void)arena;
    return !str_empty(from->name) &&
           apply(metadata,
                 &(struct meta_record){.type = META_FEATURE, .feature = {from->name, from->feature_level}});
}

static bool on_producer_ids(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    int64_t next = ((const struct kafka_producer_ids_record *)body)->next_producer_id;
    (void)arena;
    if (next > metadata->image->next_producer_id)
        image_apply(metadata->image,
                    &(struct meta_record){.type = META_PRODUCER_IDS, .next_producer_id = next});
    return next < INT64_MAX / 2;
}

static bool on_zk_migration(struct kafka_metadata *metadata, const void *body, struct arena *arena)
{
    int8_t state = ((const struct kafka_zk_migration_state_record *)body)->zk_migration_state;
    (void)arena;
    metadata->migrating = state == ZK_MIGRATION || state == ZK_PRE_MIGRATION;
    return true;
}

static const struct kafka_record_type record_types[] = {
    [0] = {&kafka_register_broker_record_message, on_register_broker},
    [1] = {&kafka_unregister_broker_record_message, on_unregister_broker},
    [2] = {&kafka_topic_record_message, on_topic},
    [3] = {&kafka_partition_record_message, on_partition},
    [4] = {&kafka_config_record_message, on_config},
    [5] = {&kafka_partition_change_record_message, on_partition_change},
    [7] = {&kafka_fence_broker_record_message, on_fence},
    [8] = {&kafka_unfence_broker_record_message, on_unfence},
    [9] = {&kafka_remove_topic_record_message, on_remove_topic},
    [10] = {&kafka_delegation_token_record_message, on_token},
    [11] = {&kafka_user_scram_credential_record_message, on_user},
    [12] = {&kafka_feature_level_record_message, on_feature},
    [14] = {&kafka_client_quota_record_message, on_quota},
    [15] = {&kafka_producer_ids_record_message, on_producer_ids},
    [17] = {&kafka_broker_registration_change_record_message, on_broker_change},
    [18] = {&kafka_access_control_entry_record_message, on_acl},
    [19] = {&kafka_remove_access_control_entry_record_message, on_remove_acl},
    [20] = {&kafka_no_op_record_message, NULL},
    [21] = {&kafka_zk_migration_state_record_message, on_zk_migration},
    [22] = {&kafka_remove_user_scram_credential_record_message, on_remove_user},
    [BEGIN_TRANSACTION] = {&kafka_begin_transaction_record_message, NULL},
    [END_TRANSACTION] = {&kafka_end_transaction_record_message, NULL},
    [ABORT_TRANSACTION] = {&kafka_abort_transaction_record_message, NULL},
    [26] = {&kafka_remove_delegation_token_record_message, on_remove_token},
    [27] = {&kafka_register_controller_record_message, NULL}, /* Controllers register at every start. */
    [28] = {&kafka_clear_elr_record_message, on_clear_elr},
    [29] = {&kafka_unregister_controller_record_message, NULL},
};

const struct kafka_record_type *kafka_record_type(uint64_t type)
{
    return type < countof(record_types) && record_types[type].message ? &record_types[type] : NULL;
}
