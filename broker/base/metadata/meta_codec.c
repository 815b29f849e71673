/* meta_codec.c - metadata records as protobuf, the only file that sees the generated code. */
#include "broker/base/metadata/meta_record.h"

#include "broker/base/metadata/balancing.h"
#include "broker/base/metadata/meta_print.h"
#include "metadata.pb-c.h"

/* protobuf-c wants a NUL, which a piece of a request does not have. */
static char *text(struct arena *arena, struct str str)
{
    return str.size > 0 ? (char *)(uintptr_t)arena_str(arena, str).data
                        : (char *)(uintptr_t)protobuf_c_empty_string;
}

static ProtobufCBinaryData binary(const struct uuid *id)
{
    return (ProtobufCBinaryData){sizeof id->bytes, (uint8_t *)(uintptr_t)id->bytes};
}

static void pack(const Cairn__Record *record, struct buf *out)
{
    size_t size = cairn__record__get_packed_size(record);
    buf_reserve(out, size);
    cairn__record__pack(record, out->data + out->size);
    out->size += size;
}

static void encode_broker(const struct meta_broker *from, struct arena *arena, Cairn__Record *record,
                          struct buf *out)
{
    Cairn__Broker broker = CAIRN__BROKER__INIT;
    Cairn__Endpoint endpoints[BROKER_ENDPOINTS_MAX], *list[BROKER_ENDPOINTS_MAX];
    ProtobufCBinaryData directories[BROKER_DIRECTORIES_MAX];
    uint32_t numbers[BROKER_DIRECTORIES_MAX];
    Cairn__FeatureRange ranges[BROKER_FEATURES_MAX], *range_list[BROKER_FEATURES_MAX];
    verify(from->endpoint_count <= (int32_t)countof(endpoints));
    verify(from->directory_count <= (int32_t)countof(directories));
    verify(from->feature_count <= (int32_t)countof(ranges));
    for (int32_t i = 0; i < from->endpoint_count; i++) {
        cairn__endpoint__init(&endpoints[i]);
        endpoints[i].listener = text(arena, from->endpoints[i].listener);
        endpoints[i].host = text(arena, from->endpoints[i].host);
        endpoints[i].port = (uint32_t)from->endpoints[i].port;
        endpoints[i].security = from->endpoints[i].security;
        list[i] = &endpoints[i];
    }
    for (int32_t i = 0; i < from->directory_count; i++) {
        directories[i] = binary(&from->directories[i]);
        numbers[i] = from->directory_numbers[i];
    }
    for (int32_t i = 0; i < from->feature_count; i++) {
        cairn__feature_range__init(&ranges[i]);
        ranges[i].name = text(arena, from->features[i].name);
        ranges[i].min = from->features[i].min;
        ranges[i].max = from->features[i].max;
        range_list[i] = &ranges[i];
    }
    broker.n_features = (size_t)from->feature_count;
    broker.features = range_list;
    broker.id = from->id;
    broker.incarnation = binary(&from->incarnation);
    broker.epoch = from->epoch;
    broker.n_endpoints = (size_t)from->endpoint_count;
    broker.endpoints = list;
    broker.rack = text(arena, from->rack);
    broker.n_directories = (size_t)from->directory_count;
    broker.directories = directories;
    broker.n_directory_numbers = from->directory_numbers[0] ? broker.n_directories : 0;
    broker.directory_numbers = numbers;
    broker.former = binary(&from->former);
    broker.fenced = from->fenced;
    broker.in_shutdown = from->in_shutdown;
    broker.cordoned = from->cordoned;
    broker.removing = from->removing;
    broker.in_maintenance = from->in_maintenance;
    broker.repairs_held_until_ms = from->repairs_held_until_ms;
    record->kind_case = CAIRN__RECORD__KIND_BROKER;
    record->broker = &broker;
    pack(record, out);
}

/* Returns how many of `words` are needed: none while no directory is recorded. */
static size_t pack_directories(const struct meta_partition *from, uint32_t words[REPLICAS_MAX])
{
    size_t count = 0;
    for (int32_t i = 0; i < from->replicas.count; i++) {
        struct replica_directory directory = from->directories[i];
        words[i] = directory.first | (uint32_t)(directory.last - directory.first) << DIRECTORY_NUMBER_BITS |
                   (uint32_t)directory.is_filling << 2 * DIRECTORY_NUMBER_BITS |
                   (uint32_t)directory.is_presumed << (2 * DIRECTORY_NUMBER_BITS + 1);
        if (words[i])
            count = (size_t)from->replicas.count;
    }
    return count;
}

static void encode_partition(const struct meta_partition *from, Cairn__Record *record, struct buf *out)
{
    Cairn__Partition partition = CAIRN__PARTITION__INIT;
    partition.topic_id = binary(&from->topic_id);
    partition.index = from->index;
#define PUT_IDS(field, list) \
    (partition.n_##field = (size_t)from->list.count, partition.field = (int32_t *)(uintptr_t)from->list.ids)
    PUT_IDS(replicas, replicas);
    PUT_IDS(isr, isr);
    PUT_IDS(eligible, eligible);
    PUT_IDS(last_eligible, last_eligible);
    PUT_IDS(adding, adding);
    PUT_IDS(removing, removing);
    PUT_IDS(offline, offline);
    PUT_IDS(blank, blank);
#undef PUT_IDS
    partition.leader = from->leader;
    partition.leader_epoch = from->leader_epoch;
    partition.partition_epoch = from->partition_epoch;
    partition.unclean_epoch = from->unclean_epoch;
    partition.recovering = from->recovering;
    partition.damaged = from->damaged;
    partition.move_reason = from->move_reason;
    partition.former_order =
        (ProtobufCBinaryData){from->former_count, (uint8_t *)(uintptr_t)from->former_order};
    uint32_t directories[REPLICAS_MAX];
    partition.n_directories = pack_directories(from, directories);
    partition.directories = directories;
    record->kind_case = CAIRN__RECORD__KIND_PARTITION;
    record->partition = &partition;

    /* Computing the size would take as long as packing. No field packs to three times its size in memory. */
    uint8_t packed[3 * sizeof *from];
    buf_put(out, packed, cairn__record__pack(record, packed));
}

static void encode_config(const struct meta_record *from, struct arena *arena, Cairn__Record *record,
                          struct buf *out)
{
    Cairn__Config config = CAIRN__CONFIG__INIT;
    config.resource_type = from->config.type;
    config.resource_name = text(arena, from->config.name);
    config.key = text(arena, from->config.key);
    config.value = text(arena, from->config.value);
    config.removed = from->config.value.size < 0;
    record->kind_case = CAIRN__RECORD__KIND_CONFIG;
    record->config = &config;
    pack(record, out);
}

static void encode_acl(const struct meta_record *from, struct arena *arena, Cairn__Record *record,
                       struct buf *out)
{
    Cairn__Acl acl = CAIRN__ACL__INIT;
    acl.resource_type = from->acl.resource;
    acl.pattern_type = from->acl.pattern;
    acl.resource_name = text(arena, from->acl.name);
    acl.principal = text(arena, from->acl.principal);
    acl.host = text(arena, from->acl.host);
    acl.operation = from->acl.operation;
    acl.permission = from->acl.permission;
    if (from->type == META_ACL) {
        record->kind_case = CAIRN__RECORD__KIND_ACL;
        record->acl = &acl;
    } else {
        record->kind_case = CAIRN__RECORD__KIND_ACL_GONE;
        record->acl_gone = &acl;
    }
    pack(record, out);
}

static void encode_token(const struct meta_token *from, struct arena *arena, Cairn__Record *record,
                         struct buf *out)
{
    Cairn__Token token = CAIRN__TOKEN__INIT;
    token.id = text(arena, from->id);
    token.owner = text(arena, from->owner);
    token.requester = text(arena, from->requester);
    token.n_renewers = (size_t)from->renewer_count;
    token.renewers = arena_alloc(arena, token.n_renewers * sizeof *token.renewers);
    for (size_t i = 0; i < token.n_renewers; i++)
        token.renewers[i] = text(arena, from->renewers[i]);
    token.issued_ms = from->issued_ms;
    token.max_ms = from->max_ms;
    token.expires_ms = from->expires_ms;
    record->kind_case = CAIRN__RECORD__KIND_TOKEN;
    record->token = &token;
    pack(record, out);
}

static void encode(const struct meta_record *from, struct arena *arena, struct buf *out)
{
    Cairn__Record record = CAIRN__RECORD__INIT;
    Cairn__Cluster cluster = CAIRN__CLUSTER__INIT;
    Cairn__Feature feature = CAIRN__FEATURE__INIT;
    Cairn__BrokerGone gone = CAIRN__BROKER_GONE__INIT;
    Cairn__Topic topic = CAIRN__TOPIC__INIT;
    Cairn__TopicGone topic_gone = CAIRN__TOPIC_GONE__INIT;
    Cairn__ProducerIds ids = CAIRN__PRODUCER_IDS__INIT;
    Cairn__TokenGone token_gone = CAIRN__TOKEN_GONE__INIT;
    switch (from->type) {
    case META_BROKER: encode_broker(&from->broker, arena, &record, out); return;
    case META_PARTITION: encode_partition(&from->partition, &record, out); return;
    case META_CONFIG: encode_config(from, arena, &record, out); return;
    case META_ACL:
    case META_ACL_GONE: encode_acl(from, arena, &record, out); return;
    case META_TOKEN: encode_token(&from->token, arena, &record, out); return;
    case META_CLUSTER:
        cluster.id = text(arena, from->cluster.id);
        cluster.fresh_epoch = from->cluster.fresh_epoch;
        record.kind_case = CAIRN__RECORD__KIND_CLUSTER;
        record.cluster = &cluster;
        break;
    case META_FEATURE:
        feature.name = text(arena, from->feature.name);
        feature.level = from->feature.level;
        record.kind_case = CAIRN__RECORD__KIND_FEATURE;
        record.feature = &feature;
        break;
    case META_BROKER_GONE:
        gone.id = from->broker.id;
        gone.epoch = from->broker.epoch;
        record.kind_case = CAIRN__RECORD__KIND_BROKER_GONE;
        record.broker_gone = &gone;
        break;
    case META_TOPIC:
    case META_TOPIC_RENAMED:
        topic.id = binary(&from->topic.id);
        topic.name = text(arena, from->topic.name);
        record.kind_case =
            from->type == META_TOPIC ? CAIRN__RECORD__KIND_TOPIC : CAIRN__RECORD__KIND_TOPIC_RENAMED;
        record.topic = &topic;
        break;
    case META_TOPIC_GONE:
        topic_gone.id = binary(&from->topic.id);
        record.kind_case = CAIRN__RECORD__KIND_TOPIC_GONE;
        record.topic_gone = &topic_gone;
        break;
    case META_PRODUCER_IDS:
        ids.next = from->next_producer_id;
        record.kind_case = CAIRN__RECORD__KIND_PRODUCER_IDS;
        record.producer_ids = &ids;
        break;
    case META_TOKEN_GONE:
        token_gone.id = text(arena, from->token.id);
        record.kind_case = CAIRN__RECORD__KIND_TOKEN_GONE;
        record.token_gone = &token_gone;
        break;
    }
    pack(&record, out);
}

void meta_encode(const struct meta_record *record, struct buf *out)
{
    struct arena arena = {0};
    encode(record, &arena, out);
    arena_free(&arena);
}

/* ---- reading ---- */

static struct str copy(struct arena *arena, const char *from)
{
    return arena_str(arena, str_of(from));
}

static bool read_uuid(ProtobufCBinaryData from, struct uuid *id)
{
    if (from.len == sizeof id->bytes)
        memcpy(id->bytes, from.data, sizeof id->bytes);
    return from.len == sizeof id->bytes;
}

static bool read_ids(size_t count, const int32_t *ids, struct id_list *list)
{
    if (count > REPLICAS_MAX)
        return false;
    list->count = (int32_t)count;
    if (count)
        memcpy(list->ids, ids, count * sizeof ids[0]);
    return true;
}

static bool read_directory_numbers(const Cairn__Broker *from, struct meta_broker *to)
{
    if (from->n_directory_numbers > from->n_directories || from->n_directory_numbers > BROKER_DIRECTORIES_MAX)
        return false;

    for (size_t i = 0; i < from->n_directory_numbers; i++) {
        if (from->directory_numbers[i] == 0 || from->directory_numbers[i] > DIRECTORY_NUMBER_MAX)
            return false;
        to->directory_numbers[i] = (uint16_t)from->directory_numbers[i];
    }
    return from->n_directory_numbers == 0 || from->n_directory_numbers == from->n_directories;
}

static bool decode_broker(const Cairn__Broker *from, struct arena *arena, struct meta_broker *to)
{
    *to = (struct meta_broker){.id = from->id,
                               .epoch = from->epoch,
                               .endpoint_count = (int32_t)from->n_endpoints,
                               .directory_count = (int32_t)from->n_directories,
                               .feature_count = (int32_t)from->n_features,
                               .rack = *from->rack ? copy(arena, from->rack) : STR_NULL,
                               .fenced = from->fenced,
                               .in_shutdown = from->in_shutdown,
                               .cordoned = from->cordoned,
                               .removing = from->removing,
                               .in_maintenance = from->in_maintenance,
                               .repairs_held_until_ms = from->repairs_held_until_ms};
    to->endpoints = arena_zalloc(arena, from->n_endpoints * sizeof *to->endpoints);
    for (size_t i = 0; i < from->n_endpoints; i++)
        to->endpoints[i] = (struct endpoint){copy(arena, from->endpoints[i]->listener),
                                             copy(arena, from->endpoints[i]->host),
                                             (int32_t)from->endpoints[i]->port, from->endpoints[i]->security};
    to->directories = arena_zalloc(arena, from->n_directories * sizeof *to->directories);
    for (size_t i = 0; i < from->n_directories; i++)
        if (!read_uuid(from->directories[i], &to->directories[i]))
            return false;
    to->features = arena_zalloc(arena, from->n_features * sizeof *to->features);
    for (size_t i = 0; i < from->n_features; i++)
        to->features[i] = (struct broker_feature){copy(arena, from->features[i]->name),
                                                  from->features[i]->min, from->features[i]->max};
    return (from->former.len == 0 || read_uuid(from->former, &to->former)) &&
           read_uuid(from->incarnation, &to->incarnation) && read_directory_numbers(from, to);
}

static bool read_move(const Cairn__Partition *from, struct meta_partition *to)
{
    if (from->move_reason < 0 || from->move_reason >= MOVE_REASONS || from->former_order.len > REPLICAS_MAX)
        return false;

    to->move_reason = (uint8_t)from->move_reason;
    to->former_count = (uint8_t)from->former_order.len;
    if (to->former_count)
        memcpy(to->former_order, from->former_order.data, to->former_count);
    return true;
}

static bool read_directories(const Cairn__Partition *from, struct meta_partition *to)
{
    if (from->n_directories > (size_t)to->replicas.count)
        return false;

    for (size_t i = 0; i < from->n_directories; i++) {
        uint32_t word = from->directories[i], first = word & DIRECTORY_NUMBER_MAX;
        uint32_t last = first + (word >> DIRECTORY_NUMBER_BITS & DIRECTORY_NUMBER_MAX);
        uint32_t flags = word >> 2 * DIRECTORY_NUMBER_BITS;
        if (last > DIRECTORY_NUMBER_MAX || flags > 2 || (word && !first))
            return false;
        to->directories[i] = (struct replica_directory){
            first & DIRECTORY_NUMBER_MAX, last & DIRECTORY_NUMBER_MAX, flags & 1, flags >> 1 & 1};
    }
    return true;
}

static bool decode_partition(const Cairn__Partition *from, struct meta_partition *to)
{
    *to = (struct meta_partition){.index = from->index,
                                  .leader = from->leader,
                                  .leader_epoch = from->leader_epoch,
                                  .partition_epoch = from->partition_epoch,
                                  .unclean_epoch = from->unclean_epoch,
                                  .recovering = from->recovering,
                                  .damaged = from->damaged};
    return read_uuid(from->topic_id, &to->topic_id) &&
           read_ids(from->n_replicas, from->replicas, &to->replicas) &&
           read_ids(from->n_isr, from->isr, &to->isr) &&
           read_ids(from->n_eligible, from->eligible, &to->eligible) &&
           read_ids(from->n_last_eligible, from->last_eligible, &to->last_eligible) &&
           read_ids(from->n_adding, from->adding, &to->adding) &&
           read_ids(from->n_removing, from->removing, &to->removing) &&
           read_ids(from->n_offline, from->offline, &to->offline) &&
           read_ids(from->n_blank, from->blank, &to->blank) && read_move(from, to) &&
           read_directories(from, to);
}

/* Larger numbers than any that is known do not fit, and must not become smaller ones. */
static bool decode_acl(const Cairn__Acl *from, struct arena *arena, struct acl *to)
{
    const int32_t numbers[] = {from->resource_type, from->pattern_type, from->operation, from->permission};
    for (size_t i = 0; i < countof(numbers); i++)
        if (numbers[i] < 0 || numbers[i] > INT8_MAX)
            return false;
    *to = (struct acl){.resource = (int8_t)from->resource_type,
                       .pattern = (int8_t)from->pattern_type,
                       .operation = (int8_t)from->operation,
                       .permission = (int8_t)from->permission,
                       .name = copy(arena, from->resource_name),
                       .principal = copy(arena, from->principal),
                       .host = copy(arena, from->host)};
    return true;
}

static void decode_token(const Cairn__Token *from, struct arena *arena, struct meta_token *to)
{
    *to = (struct meta_token){.id = copy(arena, from->id),
                              .owner = copy(arena, from->owner),
                              .requester = copy(arena, from->requester),
                              .renewer_count = (int32_t)from->n_renewers,
                              .issued_ms = from->issued_ms,
                              .max_ms = from->max_ms,
                              .expires_ms = from->expires_ms};
    to->renewers = arena_alloc(arena, from->n_renewers * sizeof *to->renewers);
    for (size_t i = 0; i < from->n_renewers; i++)
        to->renewers[i] = copy(arena, from->renewers[i]);
}

static enum err decode(const Cairn__Record *from, struct arena *arena, struct meta_record *to)
{
    bool good = true;
    switch (from->kind_case) {
    case CAIRN__RECORD__KIND_CLUSTER:
        to->type = META_CLUSTER;
        to->cluster.id = copy(arena, from->cluster->id);
        to->cluster.fresh_epoch = from->cluster->fresh_epoch;
        break;
    case CAIRN__RECORD__KIND_FEATURE:
        to->type = META_FEATURE;
        to->feature.name = copy(arena, from->feature->name);
        to->feature.level = from->feature->level;
        break;
    case CAIRN__RECORD__KIND_BROKER:
        to->type = META_BROKER;
        good = decode_broker(from->broker, arena, &to->broker);
        break;
    case CAIRN__RECORD__KIND_BROKER_GONE:
        to->type = META_BROKER_GONE;
        to->broker = (struct meta_broker){.id = from->broker_gone->id, .epoch = from->broker_gone->epoch};
        break;
    case CAIRN__RECORD__KIND_TOPIC:
    case CAIRN__RECORD__KIND_TOPIC_RENAMED: /* Both are a Topic in the same union. */
        to->type = from->kind_case == CAIRN__RECORD__KIND_TOPIC ? META_TOPIC : META_TOPIC_RENAMED;
        to->topic.name = copy(arena, from->topic->name);
        good = read_uuid(from->topic->id, &to->topic.id);
        break;
    case CAIRN__RECORD__KIND_TOPIC_GONE:
        to->type = META_TOPIC_GONE;
        good = read_uuid(from->topic_gone->id, &to->topic.id);
        break;
    case CAIRN__RECORD__KIND_PARTITION:
        to->type = META_PARTITION;
        good = decode_partition(from->partition, &to->partition);
        break;
    case CAIRN__RECORD__KIND_CONFIG:
        to->type = META_CONFIG;
        to->config.type = from->config->resource_type;
        to->config.name = copy(arena, from->config->resource_name);
        to->config.key = copy(arena, from->config->key);
        to->config.value = from->config->removed ? STR_NULL : copy(arena, from->config->value);
        break;
    case CAIRN__RECORD__KIND_PRODUCER_IDS:
        to->type = META_PRODUCER_IDS;
        to->next_producer_id = from->producer_ids->next;
        break;
    case CAIRN__RECORD__KIND_ACL:
        to->type = META_ACL;
        good = decode_acl(from->acl, arena, &to->acl);
        break;
    case CAIRN__RECORD__KIND_ACL_GONE:
        to->type = META_ACL_GONE;
        good = decode_acl(from->acl_gone, arena, &to->acl);
        break;
    case CAIRN__RECORD__KIND_TOKEN:
        to->type = META_TOKEN;
        decode_token(from->token, arena, &to->token);
        break;
    case CAIRN__RECORD__KIND_TOKEN_GONE:
        to->type = META_TOKEN_GONE;
        to->token.id = copy(arena, from->token_gone->id);
        break;
    default: return ERR_UNSUPPORTED;
    }
    return good ? OK : ERR_CORRUPT;
}

static void *take(void *arena, size_t size)
{
    return arena_alloc(arena, size);
}

static void keep(void *arena, void *memory)
{
    (void)arena;
    (void)memory;
}

/* With its own allocator, protobuf-c would report a lack of memory as a corrupt record. */
static const Cairn__Record *unpack(const void *data, size_t size, struct arena *arena)
{
    return cairn__record__unpack(&(ProtobufCAllocator){take, keep, arena}, size, data);
}

enum err meta_decode(const void *data, size_t size, struct arena *arena, struct meta_record *record)
{
    struct arena unpacked = {0};
    const Cairn__Record *from = unpack(data, size, &unpacked);
    memset(record, 0, sizeof *record);
    enum err err = from ? decode(from, arena, record) : ERR_CORRUPT;
    arena_free(&unpacked);
    return err;
}

bool meta_print(const void *data, size_t size, struct buf *out)
{
    struct arena unpacked = {0};
    const Cairn__Record *record = unpack(data, size, &unpacked);
    bool known = record && record->base.n_unknown_fields == 0;
    if (known)
        meta_print_message(&record->base, out);
    arena_free(&unpacked);
    return known;
}
