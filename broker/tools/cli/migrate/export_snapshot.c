/* export_snapshot.c - see export_snapshot.h. */
#include "broker/tools/cli/migrate/export_snapshot.h"

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/resources.h"
#include "broker/base/quota/quota.h"
#include "broker/base/sasl/sasl.h"
#include "broker/core/cluster/snapshot_writer.h"
#include "broker/tools/cli/migrate/export_configs.h"
#include "common/address.h"
#include "common/siphash.h"

#include <stdlib.h>

enum { BATCH_BYTES = 512 * 1024 }; /* Kafka reads batches of up to 8 MiB. */

/* The levels of metadata.version that changed a record, or that a feature needs. */
enum { LEVEL_MIGRATION = 8, LEVEL_DIRECTORIES = 17, LEVEL_VOTERS = 21, LEVEL_ELR = 23, LEVEL_CORDONS = 30 };

enum { LEVEL_FIRST = 7, LEVEL_LAST = 33 }; /* Those that Kafka 4.4 supports. */

enum record_type {
    TYPE_BROKER = 0,
    TYPE_TOPIC = 2,
    TYPE_PARTITION = 3,
    TYPE_CONFIG = 4,
    TYPE_TOKEN = 10,
    TYPE_SCRAM = 11,
    TYPE_FEATURE = 12,
    TYPE_QUOTA = 14,
    TYPE_PRODUCER_IDS = 15,
    TYPE_ACL = 18,
};

struct writer {
    const struct image *image;
    struct findings *findings;
    int32_t level;     /* Of metadata.version. */
    bool has_promoted; /* Among the topics so far, which all come before the producer ids. */
    struct snapshot_writer snapshot;
    struct arena arena; /* For one record. */
};

/* ---- batches ---- */

static void put_control(struct writer *writer, enum control_type type, const struct wire_message *message,
                        const void *body)
{
    snapshot_add_control(&writer->snapshot, type, message, body);
    snapshot_end_batch(&writer->snapshot, BATCH_CONTROL);
}

static void put(struct writer *writer, enum record_type type, int16_t version,
                const struct wire_message *message, const void *body)
{
    struct buf value = {0};
    buf_put_uvarint(&value, BOOTSTRAP_FRAME_VERSION);
    buf_put_uvarint(&value, type);
    buf_put_uvarint(&value, (uint64_t)version);
    wire_encode(message, version, body, &value, NULL);
    snapshot_add(&writer->snapshot, (struct bytes){NULL, -1}, &value);
    if (writer->snapshot.batch.records.size > BATCH_BYTES)
        snapshot_end_batch(&writer->snapshot, 0);
}

/* ---- the quorum, features and brokers ---- */

bool export_quorum_is_dynamic(const struct export_state *state)
{
    for (size_t i = 0; i < state->voters.count; i++)
        if (uuid_is_zero(state->voters.items[i].directory))
            return false;
    return image_feature(state->image, "metadata.version") >= LEVEL_VOTERS &&
           image_feature(state->image, "kraft.version") >= KRAFT_VERSION;
}

int64_t export_snapshot_offset(const struct image *image)
{
    int64_t offset = image->next_offset;
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (broker->info.epoch >= offset && broker->info.epoch < INT64_MAX)
            offset = broker->info.epoch + 1;
    return offset;
}

/* Cairn calls every voter's listener CONTROLLER; Kafka looks it up by its configured name. */
static void put_voters(struct writer *writer, const struct export_state *state, const char *listener)
{
    put_control(writer, CONTROL_KRAFT_VERSION, &kraft_version_record_message,
                &(struct kraft_version_record){.kraft_version = KRAFT_VERSION});
    put_control(writer, CONTROL_VOTERS, &voters_record_message,
                export_state_voters(state, listener, &writer->arena));
}

static void put_level(struct writer *writer, struct str name, int32_t level)
{
    put(writer, TYPE_FEATURE, 0, &kafka_feature_level_record_message,
        &(struct kafka_feature_level_record){.name = name, .feature_level = (int16_t)level});
}

/* metadata.version is written first, and kraft.version is a control record. */
static void put_feature(struct writer *writer, struct str name, int32_t level)
{
    static const struct {
        const char *name;
        int32_t in_4_3, in_4_4;
    } highest[] = {{"eligible.leader.replicas.version", 1, 1},
                   {"group.version", 1, 1},
                   {"share.version", 1, 2},
                   {"streams.version", 1, 1},
                   {"transaction.version", 2, 2}};
    bool is_for_4_4 = export_is_for_4_4(writer->image);
    if (str_is(name, "metadata.version") || str_is(name, "kraft.version") || str_is(name, CAIRN_FEATURE))
        return;
    for (size_t i = 0; i < countof(highest); i++)
        if (str_is(name, highest[i].name) && level <= (is_for_4_4 ? highest[i].in_4_4 : highest[i].in_4_3)) {
            put_level(writer, name, level);
            return;
        }
    findings_refuse(writer->findings, "Kafka %s does not have level %d of the feature %.*s; lower it first%s",
                    export_release(writer->image), level, STR_ARG(name),
                    is_for_4_4 ? "" : ", or raise metadata.version to export to Kafka 4.4");
}

static void put_broker(struct writer *writer, const struct meta_broker *broker)
{
    struct arena *arena = &writer->arena;
    struct kafka_register_broker_record *record = wire_new(arena, kafka_register_broker_record);
    record->broker_id = broker->id;
    record->incarnation_id = broker->incarnation;
    record->broker_epoch = broker->epoch;
    record->rack = broker->rack;
    record->fenced = true;
    record->log_dirs.items = broker->directories;
    record->log_dirs.count = broker->directory_count;
    wire_array(arena, &record->end_points, kafka_register_broker_record_end_point, broker->endpoint_count);
    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        const struct endpoint *from = &broker->endpoints[i];
        record->end_points.items[i] = (struct kafka_register_broker_record_end_point){
            from->listener, from->host, (uint16_t)from->port, (int16_t)from->security};
    }
    wire_array(arena, &record->features, kafka_register_broker_record_feature, broker->feature_count);
    record->features.count = 0;
    for (const struct broker_feature *from = broker->features;
         from < broker->features + broker->feature_count; from++)
        if (!str_is(from->name, CAIRN_FEATURE))
            record->features.items[record->features.count++] = (struct kafka_register_broker_record_feature){
                from->name, (int16_t)from->min, (int16_t)from->max};
    int16_t version = (int16_t)(1 + (writer->level >= LEVEL_MIGRATION) +
                                (writer->level >= LEVEL_DIRECTORIES) + (writer->level >= LEVEL_CORDONS));
    put(writer, TYPE_BROKER, version, &kafka_register_broker_record_message, record);
}

/* ---- topics and partitions ---- */

static void put_topic(struct writer *writer, struct str name, struct uuid id)
{
    struct mirrored_topic mirrored = image_mirrored_topic(writer->image, name);
    writer->has_promoted |= mirrored.set != NULL;
    if (mirrored_is_read_only(&mirrored))
        findings_refuse(writer->findings,
                        "topic %.*s is still mirrored, and Kafka would accept writes to it. Promote it with "
                        "`cairn mirror promote %s %.*s`, or delete it",
                        STR_ARG(name), mirrored.mirror ? mirrored.mirror : "NAME", STR_ARG(name));
    put(writer, TYPE_TOPIC, 0, &kafka_topic_record_message,
        &(struct kafka_topic_record){.name = name, .topic_id = id});
}

/*
 * A promoted topic has batches with the source's producer ids, which Kafka does not forget when it replays
 * them. New ids therefore begin far above those that a cluster can have given out.
 */
static void put_producer_ids(struct writer *writer, int64_t next)
{
    if (writer->has_promoted && next < INT64_MAX / 2)
        next += INT64_C(1) << 40;
    if (next > 0)
        put(writer, TYPE_PRODUCER_IDS, 0, &kafka_producer_ids_record_message,
            &(struct kafka_producer_ids_record){
                .broker_id = -1, .broker_epoch = -1, .next_producer_id = next});
}

/* Kafka cannot mark a replica as offline or empty, so such a one must not be electable beside a good one. */
static void drop_unusable(struct meta_partition *partition)
{
    struct meta_partition usable = *partition;
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t id = partition->replicas.ids[i];
        if (!ids_has(&partition->offline, id) && !ids_has(&partition->blank, id))
            continue;
        ids_remove(&usable.isr, id);
        ids_remove(&usable.eligible, id);
        ids_remove(&usable.last_eligible, id);
    }
    if (usable.isr.count || usable.eligible.count)
        *partition = usable;
    else if (usable.last_eligible.count)
        partition->last_eligible = usable.last_eligible;
}

/* Kafka elects this one replica when the ISR and the ELR are empty, as they are after every broker crashed.
 */
static struct id_list last_leader(const struct meta_partition *partition)
{
    const struct id_list *list = partition->isr.count        ? &partition->isr
                                 : partition->eligible.count ? &partition->eligible
                                                             : &partition->last_eligible;
    if (ids_has(list, partition->leader))
        return (struct id_list){1, {partition->leader}};
    return list->count ? (struct id_list){1, {list->ids[list->count - 1]}} : *list;
}

#define SET_IDS(field, list) ((field).items = (list).ids, (field).count = (list).count)

static void put_partition(struct writer *writer, struct meta_partition partition)
{
    struct uuid directories[REPLICAS_MAX] = {0}; /* MIGRATING */
    struct kafka_partition_record *record = wire_new(&writer->arena, kafka_partition_record);
    bool is_fenced =
        partition.leader >= 0 && partition.leader_epoch < INT32_MAX && partition.partition_epoch < INT32_MAX;
    const char *name = image_topic_by_id(writer->image, partition.topic_id)->name;
    if (partition.damaged)
        findings_refuse(writer->findings,
                        "every replica of %s-%d is corrupt, and Kafka would serve or truncate it in silence; "
                        "first start the cluster, and elect one with `cairn topic elect-leaders --unclean "
                        "--partition %d %s`",
                        name, partition.index, partition.index, name);
    drop_unusable(&partition);
    struct id_list last = last_leader(&partition);
    record->partition_id = partition.index;
    record->topic_id = partition.topic_id;
    record->leader_epoch = partition.leader_epoch + is_fenced;
    record->partition_epoch = partition.partition_epoch + is_fenced;
    record->leader_recovery_state = partition.recovering;
    for (int32_t i = 0; i < partition.replicas.count; i++) {
        const struct meta_broker *broker = image_broker(writer->image, partition.replicas.ids[i]);
        if (broker && broker->directory_count == 1)
            directories[i] = broker->directories[0];
    }
    record->directories.items = directories;
    record->directories.count = partition.replicas.count;
    SET_IDS(record->replicas, partition.replicas);
    SET_IDS(record->isr, partition.isr);
    SET_IDS(record->adding_replicas, partition.adding);
    SET_IDS(record->removing_replicas, partition.removing);
    if (image_feature(writer->image, "eligible.leader.replicas.version") > 0) {
        SET_IDS(record->eligible_leader_replicas, partition.eligible);
        SET_IDS(record->last_known_elr, last);
    }
    int16_t version = (int16_t)((writer->level >= LEVEL_DIRECTORIES) + (writer->level >= LEVEL_ELR));
    put(writer, TYPE_PARTITION, version, &kafka_partition_record_message, record);
}

/* ---- configs, and what Cairn stores as configs ---- */

static void put_config(struct writer *writer, const struct meta_record *from)
{
    struct str name = from->config.name, key = from->config.key, value = from->config.value;
    const char *key_text = arena_str(&writer->arena, key).data;
    const char *fault = export_config_fault(writer->image, from->config.type, key_text, &value);
    const char *whose =
        name.size > 0
            ? arena_printf(&writer->arena, "%s %.*s", resource_noun(from->config.type), STR_ARG(name)).data
            : "all brokers";
    if (from->config.type == RESOURCE_BROKER && dynamic_is_mark(key))
        return;
    if (from->config.type == RESOURCE_BROKER && str_is(key, "cordoned.log.dirs") && !str_is(value, "*"))
        fault = "it names Cairn's directories";
    if (from->config.type == RESOURCE_TOPIC && str_is(key, "remote.storage.enable") &&
        str_is_any_case(value, "true"))
        findings_refuse(
            writer->findings,
            "%s uses tiered storage (remote.storage.enable=true), and Kafka cannot read Cairn's remote "
            "segments. Copy the topic with MirrorMaker, then delete it or disable its tiered storage",
            whose);
    if (fault) {
        findings_differ(writer->findings, "config %s of %s is left out: %s", key_text, whose, fault);
        return;
    }
    const struct config_set *set = image_config_set(writer->image, from->config.type, name);
    if (from->config.type == RESOURCE_BROKER && dynamic_config_of(key).effect == DYNAMIC_STATIC_ONLY &&
        !(set &&
          (listener_marked_value(&set->values, key_text) || listener_key_is_of_added(&set->values, key))))
        findings_differ(writer->findings, "config %s of %s takes effect in Kafka; Cairn only stored it",
                        key_text, whose);
    put(writer, TYPE_CONFIG, 0, &kafka_config_record_message,
        &(struct kafka_config_record){
            .resource_type = (int8_t)from->config.type, .resource_name = name, .name = key, .value = value});
}

static void put_quota(struct writer *writer, const struct meta_record *from)
{
    struct quota_entity entity;
    struct kafka_client_quota_record_entity parts[3];
    struct kafka_client_quota_record record = {.entity.items = parts, .key = from->config.key};
    quota_entity_parse(from->config.name, &entity);
    if (entity.any_user || entity.user.size >= 0)
        parts[record.entity.count++] =
            (struct kafka_client_quota_record_entity){STR("user"), entity.any_user ? STR_NULL : entity.user};
    if (entity.any_client_id || entity.client_id.size >= 0)
        parts[record.entity.count++] = (struct kafka_client_quota_record_entity){
            STR("client-id"), entity.any_client_id ? STR_NULL : entity.client_id};
    if (entity.any_ip || entity.ip.size >= 0)
        parts[record.entity.count++] =
            (struct kafka_client_quota_record_entity){STR("ip"), entity.any_ip ? STR_NULL : entity.ip};
    record.value = strtod(arena_str(&writer->arena, from->config.value).data, NULL);
    put(writer, TYPE_QUOTA, 0, &kafka_client_quota_record_message, &record);
}

static void put_credential(struct writer *writer, const struct meta_record *from)
{
    struct scram_credential credential;
    int mechanism = sasl_find(from->config.key);
    if (!sasl_is_scram(mechanism) ||
        !scram_parse(sasl_digest((enum sasl_mechanism)mechanism), from->config.value, &credential)) {
        findings_refuse(writer->findings,
                        "the SCRAM credential of user %.*s is corrupt; set its password again",
                        STR_ARG(from->config.name));
        return;
    }
    int32_t key_size = (int32_t)digest_size(sasl_digest((enum sasl_mechanism)mechanism));
    put(writer, TYPE_SCRAM, 0, &kafka_user_scram_credential_record_message,
        &(struct kafka_user_scram_credential_record){.name = from->config.name,
                                                     .mechanism = (int8_t)mechanism,
                                                     .salt = {credential.salt, (int32_t)credential.salt_size},
                                                     .stored_key = {credential.stored_key, key_size},
                                                     .server_key = {credential.server_key, key_size},
                                                     .iterations = credential.rounds});
}

static void put_resource(struct writer *writer, const struct meta_record *record)
{
    switch (resource_row(record->config.type).export) {
    case EXPORT_CONFIG: put_config(writer, record); return;
    case EXPORT_QUOTA: put_quota(writer, record); return;
    case EXPORT_SCRAM: put_credential(writer, record); return;
    case EXPORT_WARNING:
        if (str_is(record->config.key, MIRROR_KEY_ID))
            findings_differ(writer->findings, "mirror %.*s is not carried: Kafka has no mirrors",
                            STR_ARG(record->config.name));
        return;
    case EXPORT_NOTHING: return;
    case EXPORT_REFUSED: break;
    }
    findings_refuse(
        writer->findings,
        "the metadata has a resource of type %d, which this version does not know; export with the "
        "version of Cairn that the cluster ran",
        record->config.type);
}

/* ---- ACLs and tokens ---- */

/* In Kafka a subnet that it cannot parse matches nothing, so unusual spellings are replaced. */
static struct str subnet_of(struct writer *writer, struct str host)
{
    const char *text = arena_str(&writer->arena, host).data, *slash = strchr(text, '/');
    struct str address = {text, (int32_t)(slash - text)};

    if (strspn(text, "0123456789abcdefABCDEF:") < (size_t)address.size)
        address = address_spell(address, arena_alloc(&writer->arena, ADDRESS_TEXT));
    return arena_printf(&writer->arena, "%.*s/%ld", STR_ARG(address), strtol(slash + 1, NULL, 10));
}

/* Kafka compares addresses as text, so one is written as Java prints it. A subnet never fits in Kafka 4.3. */
static struct str acl_host(struct writer *writer, const struct acl *acl)
{
    struct str address = address_spell(acl->host, arena_alloc(&writer->arena, ADDRESS_TEXT));
    if (acl->host.size <= 0 || !memchr(acl->host.data, '/', (size_t)acl->host.size))
        return address.size > 0 && memchr(acl->host.data, ':', (size_t)acl->host.size) ? address : acl->host;
    if (export_is_for_4_4(writer->image))
        return subnet_of(writer, acl->host);
    const char *what = arena_printf(&writer->arena, "%.*s to %s on %s %.*s from %.*s",
                                    STR_ARG(acl->principal), acl_operation_name(acl->operation),
                                    acl_resource_name(acl->resource), STR_ARG(acl->name), STR_ARG(acl->host))
                           .data;
    if (acl->permission == ACL_DENY)
        findings_refuse(
            writer->findings,
            "the ACL that denies %s would deny nothing: Kafka 4.3 has no subnets in ACLs. Replace it "
            "with ACLs for single addresses first, or raise metadata.version to export to Kafka 4.4",
            what);
    else
        findings_differ(writer->findings,
                        "the ACL that allows %s allows nothing: Kafka 4.3 has no subnets in ACLs", what);
    return acl->host;
}

static void review_group(struct writer *writer, const struct acl *acl)
{
    const char *verb = acl->permission == ACL_DENY ? "denies" : "allows";
    if (!acl_principal_is_group(acl->principal))
        return;

    findings_differ(
        writer->findings,
        "the ACL that %s %.*s to %s on %s %.*s %s nothing: Kafka's StandardAuthorizer ignores ACLs "
        "for groups. Add one for each member first",
        verb, STR_ARG(acl->principal), acl_operation_name(acl->operation), acl_resource_name(acl->resource),
        STR_ARG(acl->name), verb);
}

/* The id is a hash of the binding, so that all nodes write the same one. */
static void put_acl(struct writer *writer, const struct meta_record *from)
{
    static const uint64_t no_secret[2];
    const struct acl *acl = &from->acl;
    struct buf bytes = {0};
    uint64_t hash[2];
    uint8_t random[16];
    review_group(writer, acl);
    meta_encode(from, &bytes);
    siphash128(no_secret, bytes.data, bytes.size, hash);
    buf_free(&bytes);
    put_be64(random, hash[0]);
    put_be64(random + 8, hash[1]);
    put(writer, TYPE_ACL, 0, &kafka_access_control_entry_record_message,
        &(struct kafka_access_control_entry_record){.id = uuid_make(random),
                                                    .resource_type = acl->resource,
                                                    .resource_name = acl->name,
                                                    .pattern_type = acl->pattern,
                                                    .principal = acl->principal,
                                                    .host = acl_host(writer, acl),
                                                    .operation = acl->operation,
                                                    .permission_type = acl->permission});
}

static struct str principal_of(struct writer *writer, struct str user)
{
    return arena_printf(&writer->arena, "User:%.*s", STR_ARG(user));
}

static void put_token(struct writer *writer, const struct meta_token *token)
{
    struct kafka_delegation_token_record record = {.owner = principal_of(writer, token->owner),
                                                   .requester = principal_of(writer, token->requester),
                                                   .issue_timestamp = token->issued_ms,
                                                   .max_timestamp = token->max_ms,
                                                   .expiration_timestamp = token->expires_ms,
                                                   .token_id = token->id};
    record.renewers.items =
        arena_alloc(&writer->arena, (size_t)(token->renewer_count + 1) * sizeof(struct str));
    for (int32_t i = 0; i < token->renewer_count; i++)
        record.renewers.items[record.renewers.count++] = principal_of(writer, token->renewers[i]);
    put(writer, TYPE_TOKEN, 0, &kafka_delegation_token_record_message, &record);
}

/* ---- the whole ---- */

/* No default case, so that a new kind of record does not compile until it is exported or refused. */
static void put_record(void *context, const struct meta_record *record)
{
    struct writer *writer = context;
    switch (record->type) {
    case META_CLUSTER: break; /* Kafka has the id in meta.properties. */
    case META_FEATURE: put_feature(writer, record->feature.name, record->feature.level); break;
    case META_BROKER: put_broker(writer, &record->broker); break;
    case META_TOPIC: put_topic(writer, record->topic.name, record->topic.id); break;
    case META_PARTITION: put_partition(writer, record->partition); break;
    case META_CONFIG: put_resource(writer, record); break;
    case META_PRODUCER_IDS: put_producer_ids(writer, record->next_producer_id); break;
    case META_ACL: put_acl(writer, record); break;
    case META_TOKEN: put_token(writer, &record->token); break;
    case META_BROKER_GONE:
    case META_TOPIC_GONE:
    case META_TOPIC_RENAMED:
    case META_ACL_GONE:
    case META_TOKEN_GONE: verify(false); /* An image lists no removals. */
    }
    arena_free(&writer->arena);
}

void export_snapshot(const struct export_state *state, const char *listener, int64_t now_ms,
                     struct findings *findings, struct buf *out)
{
    struct writer writer = {.image = state->image,
                            .findings = findings,
                            .level = image_feature(state->image, "metadata.version"),
                            .snapshot = {.out = out, .timestamp_ms = now_ms, .epoch = state->image->epoch}};
    if (writer.level < LEVEL_FIRST || writer.level > LEVEL_LAST)
        findings_refuse(findings, "Kafka 4.4 does not have level %d of metadata.version", writer.level);
    snapshot_begin(&writer.snapshot);
    snapshot_end_batch(&writer.snapshot, BATCH_CONTROL);
    if (export_quorum_is_dynamic(state))
        put_voters(&writer, state, listener);
    put_level(&writer, STR("metadata.version"), writer.level);
    image_each_record(state->image, put_record, &writer);
    snapshot_end(&writer.snapshot);
    arena_free(&writer.arena);
}
