/* source_broker.c - a broker of the source: requests are answered in order, and a Fetch waits; see source.h.
 */
#include "tests/sim/mirror/source.h"

#include "broker/base/net/header.h"
#include "protocol/list_offsets.h"
#include "tests/sim/mirror/mirror_groups.h"
#include "tests/sim/rare/rare.h"

struct connection {
    struct stream stream;
    VEC(struct frame *) requests;
    int64_t since_ms; /* When the first of them had its turn; -1: not yet. */
};

struct source_broker {
    struct process process; /* First. */
    struct scratch scratch;
    VEC(struct connection *) connections;
    int64_t next_ms;
};

struct exchange {
    struct world *world;
    const struct source_cluster *source;
    int32_t broker;
    int16_t version;
    struct arena arena;
    int64_t read_limit; /* Of the partition that is being read. */
    int64_t wait_ms;    /* The response is empty, and may wait so long for records. */
};

/* ---- who leads ---- */

static const struct source_topic *find_topic(const struct exchange *self, struct str name, struct uuid id)
{
    for (int i = 0; i < self->source->topic_count; i++) {
        const struct source_topic *topic = &self->source->topics[i];
        if ((str_is(name, topic->name) || uuid_eq(id, topic->id)) &&
            self->world->now_us >= topic->absent_until_us)
            return topic;
    }
    return NULL;
}

/* NULL: see `error`. */
static const struct source_partition *find_led(const struct exchange *self, const struct source_topic *topic,
                                               int32_t index, int32_t epoch, int16_t *error)
{
    const struct source_partition *partition =
        topic && index < topic->partition_count ? &topic->partitions[index] : NULL;
    if (!partition)
        *error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    else if (epoch >= 0 && epoch != partition->epoch)
        *error = epoch < partition->epoch ? KE_FENCED_LEADER_EPOCH : KE_UNKNOWN_LEADER_EPOCH;
    else if (partition->leader != self->broker)
        *error = KE_NOT_LEADER_OR_FOLLOWER;
    return *error ? NULL : partition;
}

static int64_t watermark_of(const struct exchange *self, const struct source_partition *partition)
{
    return self->world->now_us < partition->behind_until_us ? partition->behind_watermark : partition->end;
}

/* ---- ApiVersions, Metadata and DescribeConfigs ---- */

static void api_versions(struct exchange *self, struct api_versions_response *response)
{
    const struct source_release *release = self->source->release;
    const struct api_versions_response_api_key apis[] = {{API_API_VERSIONS, 0, 2},
                                                         {API_METADATA, 0, release->metadata},
                                                         {API_LIST_OFFSETS, 1, release->list_offsets},
                                                         {API_OFFSET_FOR_LEADER_EPOCH, 2, release->epoch_end},
                                                         {API_FETCH, 4, release->fetch},
                                                         {API_DESCRIBE_CONFIGS, 1, release->describe_configs},
                                                         {API_LIST_GROUPS, 0, release->has_ids ? 4 : 2},
                                                         {API_DESCRIBE_ACLS, 1, release->has_ids ? 2 : 1},
                                                         {API_OFFSET_FETCH, 1, 5},
                                                         {API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 0}};
    wire_array(&self->arena, &response->api_keys, api_versions_response_api_key, countof(apis));
    memcpy(response->api_keys.items, apis, sizeof apis);
    if (!source_has_groups(self->world))
        response->api_keys.count -= 2;
}

static void describe_topic(struct exchange *self, struct str name, struct metadata_response_topic *out)
{
    const struct source_topic *topic = find_topic(self, name, UUID_ZERO);
    out->name = name;
    out->error_code = topic ? KE_NONE : KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (!topic)
        return;
    out->topic_id = topic->id;
    wire_array(&self->arena, &out->partitions, metadata_response_partition, topic->partition_count);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct source_partition *partition = &topic->partitions[i];
        struct metadata_response_partition *told = &out->partitions.items[i];
        bool stale = self->world->now_us < partition->stale_until_us && self->broker != partition->leader;
        told->partition_index = i;
        told->leader_id = stale ? partition->former_leader : partition->leader;
        told->leader_epoch = stale ? partition->former_epoch : partition->epoch;
        told->replica_nodes.items = told->isr_nodes.items = &told->leader_id;
        told->replica_nodes.count = told->isr_nodes.count = 1;
    }
}

static void metadata(struct exchange *self, const struct metadata_request *request,
                     struct metadata_response *response)
{
    const struct world *world = self->world;
    bool all = request->topics.count < 0;
    if (!all && request->topics.count && request->allow_auto_topic_creation)
        world_fail(world, "L1", "the mirror allows the source to create a topic");
    response->cluster_id = STR("c291cmNlLWNsdXN0ZXItaQ");
    response->controller_id = source_last_machine(world);
    wire_array(&self->arena, &response->brokers, metadata_response_broker, world->plan.source_brokers);
    for (int32_t i = 0; i < response->brokers.count; i++) {
        const struct machine *machine = &world->machines[source_last_machine(world) - i];
        response->brokers.items[i] =
            (struct metadata_response_broker){machine->number, str_of(machine->host), SOURCE_PORT, STR_NULL};
    }
    int32_t count = all ? self->source->topic_count : request->topics.count;
    wire_array(&self->arena, &response->topics, metadata_response_topic, count);
    response->topics.count = 0;
    for (int32_t i = 0; i < count; i++) {
        struct str name = all ? str_of(self->source->topics[i].name) : request->topics.items[i].name;
        if (!all || find_topic(self, name, UUID_ZERO))
            describe_topic(self, name, &response->topics.items[response->topics.count++]);
    }
}

static void describe_config(struct exchange *self, const struct source_topic *topic,
                            struct describe_configs_response_result *out)
{
    const struct plan *plan = &self->world->plan;
    bool expires = plan_has(plan, WITH_RETENTION);
    const struct str configs[][2] = {
        {STR("cleanup.policy"), topic->policy == SOURCE_COMPACTS ? STR("compact") : STR("delete")},
        {STR("retention.ms"),
         arena_printf(&self->arena, "%lld", expires ? (long long)plan->retention_ms : -1)},
        {STR("retention.bytes"),
         arena_printf(&self->arena, "%lld", expires ? (long long)plan->retention_bytes : -1)},
        {STR("file.delete.delay.ms"), STR("1000")},
        {STR("delete.retention.ms"),
         arena_printf(&self->arena, "%lld", (long long)self->source->delete_retention_ms)},
        {STR("segment.bytes"), arena_printf(&self->arena, "%lld", (long long)plan->segment_bytes)},
        {STR("index.interval.bytes"), arena_printf(&self->arena, "%lld", (long long)plan->index_bytes)}};
    wire_array(&self->arena, &out->configs, describe_configs_response_config, countof(configs));
    for (size_t i = 0; i < countof(configs); i++) {
        out->configs.items[i].name = configs[i][0];
        out->configs.items[i].value = configs[i][1];
        out->configs.items[i].config_source = 1; /* Set for the topic. */
    }
}

static void describe_configs(struct exchange *self, const struct describe_configs_request *request,
                             struct describe_configs_response *response)
{
    wire_array(&self->arena, &response->results, describe_configs_response_result, request->resources.count);
    for (int32_t i = 0; i < request->resources.count; i++) {
        struct describe_configs_response_result *out = &response->results.items[i];
        out->resource_type = request->resources.items[i].resource_type;
        out->resource_name = request->resources.items[i].resource_name;
        const struct source_topic *topic = find_topic(self, out->resource_name, UUID_ZERO);
        /* Otherwise the mirror's user lacks a right, for which `doctor` fails. */
        bool has_defaults =
            out->resource_type == RESOURCE_GROUP && plan_has(&self->world->plan, WITH_ORDINARY);
        if (topic)
            describe_config(self, topic, out);
        else if (!has_defaults)
            out->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
    }
}

/* ---- offsets ---- */

static void find_offset(const struct exchange *self, const struct source_partition *partition, bool committed,
                        int64_t timestamp, struct list_offsets_response_partition *out)
{
    int64_t watermark = watermark_of(self, partition), stable = source_stable_offset(partition);
    if (timestamp == OFFSET_EARLIEST)
        out->offset = partition->start;
    else if (watermark < partition->end && self->source->release->list_offsets >= 5) /* KIP-207 */
        out->error_code = KE_OFFSET_NOT_AVAILABLE;
    else
        out->offset = committed && stable < watermark ? stable : watermark;
}

static void list_offsets(struct exchange *self, const struct list_offsets_request *request,
                         struct list_offsets_response *response)
{
    wire_array(&self->arena, &response->topics, list_offsets_response_topic, request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct list_offsets_request_topic *topic = &request->topics.items[t];
        struct list_offsets_response_topic *told = &response->topics.items[t];
        told->name = topic->name;
        wire_array(&self->arena, &told->partitions, list_offsets_response_partition, topic->partitions.count);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct list_offsets_request_partition *asked = &topic->partitions.items[p];
            struct list_offsets_response_partition *out = &told->partitions.items[p];
            const struct source_partition *partition =
                find_led(self, find_topic(self, topic->name, UUID_ZERO), asked->partition_index,
                         asked->current_leader_epoch, &out->error_code);
            out->partition_index = asked->partition_index;
            if (partition)
                find_offset(self, partition, request->isolation_level, asked->timestamp, out);
        }
    }
}

static void epoch_ends(struct exchange *self, const struct offset_for_leader_epoch_request *request,
                       struct offset_for_leader_epoch_response *response)
{
    wire_array(&self->arena, &response->topics, offset_for_leader_epoch_response_topic,
               request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct offset_for_leader_epoch_request_topic *topic = &request->topics.items[t];
        struct offset_for_leader_epoch_response_topic *told = &response->topics.items[t];
        told->topic = topic->topic;
        wire_array(&self->arena, &told->partitions, offset_for_leader_epoch_response_partition,
                   topic->partitions.count);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct offset_for_leader_epoch_request_partition *asked = &topic->partitions.items[p];
            struct offset_for_leader_epoch_response_partition *out = &told->partitions.items[p];
            const struct source_partition *partition =
                find_led(self, find_topic(self, topic->topic, UUID_ZERO), asked->partition,
                         asked->current_leader_epoch, &out->error_code);
            out->partition = asked->partition;
            if (!self->source->release->tells_epoch_ends)
                out->error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
            if (out->error_code)
                continue;
            struct epoch_start end = source_end_of_epoch(partition, asked->leader_epoch);
            out->leader_epoch = end.epoch;
            out->end_offset = end.offset;
        }
    }
}

/* ---- Fetch ---- */

/* The first batch of a response is whole, and the last one may be cut short. */
static void read_records(struct exchange *self, const struct source_partition *partition, int64_t offset,
                         int64_t most, bool first, struct fetch_response_partition *out)
{
    struct buf bytes = {0};
    for (size_t i = source_batch_at(partition, offset); i < partition->log.count; i++) {
        const struct source_batch *batch = partition->log.items[i];
        if (batch->next > self->read_limit || (int64_t)bytes.size >= most)
            break;
        if (batch->removed)
            continue;
        buf_put(&bytes, vec_last(&batch->versions).data, vec_last(&batch->versions).size);
        most = first && most < (int64_t)bytes.size ? (int64_t)bytes.size : most;
        first = false;
    }
    int32_t size = (int32_t)((int64_t)bytes.size < most ? (int64_t)bytes.size : most);
    if (size > 0)
        out->records = (struct records){
            .data = (const uint8_t *)arena_str(&self->arena, (struct str){(char *)bytes.data, size}).data,
            .size = size};
    buf_free(&bytes);
}

static void list_aborted(struct exchange *self, const struct source_partition *partition, int64_t offset,
                         struct fetch_response_partition *out)
{
    bool listed[SOURCE_PRODUCERS] = {0};
    wire_array(&self->arena, &out->aborted_transactions, fetch_response_aborted_transaction,
               (int32_t)partition->log.count);
    out->aborted_transactions.count = 0;

    for (size_t i = source_batch_at(partition, offset); i < partition->log.count; i++) {
        const struct source_batch *batch = partition->log.items[i];
        if (batch->marker)
            listed[batch->producer] = false;
        if (batch->marker || batch->removed || source_fate(partition, i) != FATE_ABORTED ||
            listed[batch->producer])
            continue;
        listed[batch->producer] = true;
        out->aborted_transactions.items[out->aborted_transactions.count++] =
            (struct fetch_response_aborted_transaction){self->source->producer_ids[batch->producer],
                                                        batch->base};
    }
}

/* true: it has no error and does not diverge. */
static bool check_position(const struct source_partition *partition,
                           const struct fetch_request_partition *asked, struct fetch_response_partition *out)
{
    struct epoch_start end = source_end_of_epoch(partition, asked->last_fetched_epoch);
    bool checks = asked->last_fetched_epoch >= 0;
    if (asked->fetch_offset < partition->start ||
        (checks ? end.epoch < 0 : asked->fetch_offset > partition->end))
        out->error_code = KE_OFFSET_OUT_OF_RANGE;
    if (out->error_code)
        return false;
    if (checks && (end.epoch < asked->last_fetched_epoch || end.offset < asked->fetch_offset)) {
        out->diverging_epoch.epoch = end.epoch;
        out->diverging_epoch.end_offset = end.offset;
    }
    return out->diverging_epoch.epoch < 0;
}

static void fetch(struct exchange *self, const struct fetch_request *request, struct fetch_response *response)
{
    int64_t sent = 0;
    bool urgent = false;
    wire_array(&self->arena, &response->topics, fetch_response_topic, request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct fetch_request_topic *topic = &request->topics.items[t];
        const struct source_topic *known = find_topic(self, topic->topic, topic->topic_id);
        struct fetch_response_topic *told = &response->topics.items[t];
        told->topic = topic->topic;
        told->topic_id = topic->topic_id;
        wire_array(&self->arena, &told->partitions, fetch_response_partition, topic->partitions.count);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct fetch_request_partition *asked = &topic->partitions.items[p];
            struct fetch_response_partition *out = &told->partitions.items[p];
            const struct source_partition *partition =
                find_led(self, known, asked->partition, asked->current_leader_epoch, &out->error_code);
            int64_t most = request->max_bytes - sent;
            out->partition_index = asked->partition;
            out->high_watermark = -1;
            if (!known && self->version >= 13)
                out->error_code = KE_UNKNOWN_TOPIC_ID;
            if (!partition || !check_position(partition, asked, out)) {
                urgent = true;
                continue;
            }
            out->high_watermark = watermark_of(self, partition);
            out->log_start_offset = partition->start;
            int64_t stable = source_stable_offset(partition);
            out->last_stable_offset = stable < out->high_watermark ? stable : out->high_watermark;
            self->read_limit = request->isolation_level ? out->last_stable_offset : out->high_watermark;
            if (request->isolation_level)
                list_aborted(self, partition, asked->fetch_offset, out);
            read_records(self, partition, asked->fetch_offset,
                         most < asked->partition_max_bytes ? most : asked->partition_max_bytes, !sent, out);
            sent += out->records.size > 0 ? out->records.size : 0;
        }
    }
    self->wait_ms = urgent || sent ? 0 : request->max_wait_ms;
    faulty_source_change(self->world, response);
}

/* ---- connections ---- */

static void respond(struct exchange *self, int16_t key, const void *request, void *response)
{
    switch (key) {
    case API_API_VERSIONS: api_versions(self, response); break;
    case API_METADATA: metadata(self, request, response); break;
    case API_DESCRIBE_CONFIGS: describe_configs(self, request, response); break;
    case API_LIST_OFFSETS: list_offsets(self, request, response); break;
    case API_OFFSET_FOR_LEADER_EPOCH: epoch_ends(self, request, response); break;
    case API_FETCH: fetch(self, request, response); break;
    case API_LIST_GROUPS:
    case API_OFFSET_FETCH:
    case API_DESCRIBE_SHARE_GROUP_OFFSETS:
        source_groups_respond(&self->world->machines[self->broker], key, request, &self->arena, response);
        break;
    case API_DESCRIBE_ACLS: break; /* It has none. */
    default: world_fail(self->world, "L1", "the mirror sends the source %s", wire_apis[key].name);
    }
}

/* false: the first request has to wait. */
static bool serve(struct source_broker *broker, struct connection *connection)
{
    struct world *world = broker->process.world;
    struct frame *frame = connection->requests.items[0];
    struct exchange self = {
        .world = world, .source = world->source, .broker = broker->process.machine->number};
    struct request_header header;
    struct buf copy = {0}, out = {0}; /* Decoding changes the bytes. */
    void *request;
    int64_t now = process_now_ms(&broker->process);
    buf_put(&copy, frame->data, frame->size);
    struct cursor in = cursor_of(copy.data, copy.size);
    verify(header_take(&in, &header));
    const struct wire_api *api = &wire_apis[header.key];
    verify(wire_decode(api->request, header.version, &in, &self.arena, &request) == OK);
    void *response = wire_make(&self.arena, api->response->fields, 1);
    self.version = header.version;
    respond(&self, header.key, request, response);
    connection->since_ms = connection->since_ms < 0 ? now : connection->since_ms;
    int64_t due_ms = connection->since_ms + self.wait_ms;
    if (due_ms <= now) {
        buf_put(&out, "size", 4);
        header_put_answer(&out, &header);
        wire_encode(api->response, header.version, response, &out, NULL);
        put_be32(out.data, (uint32_t)out.size - 4);
        frame_free(frame);
        vec_remove(&connection->requests, 0);
        connection->since_ms = -1;
        stream_send(&connection->stream, &out, NULL);
    } else if (due_ms < broker->next_ms) {
        broker->next_ms = due_ms;
    }
    arena_free(&self.arena);
    buf_free(&copy);
    return due_ms <= now;
}

static void on_frame(struct stream *stream, struct frame *frame)
{
    vec_push(&container_of(stream, struct connection, stream)->requests, frame);
}

static void on_end(struct stream *stream, enum err why, int32_t size)
{
    (void)why, (void)size;
    stream_close(stream);
}

static void on_ready(struct socket *socket, int events)
{
    stream_ready(socket->owner, events);
}

static void on_accept(struct process *process, struct socket *socket, int door, const char *peer)
{
    struct source_broker *broker = (struct source_broker *)(void *)process;
    struct connection *connection = mem_zalloc(sizeof *connection);
    (void)door, (void)peer;
    socket->ready = on_ready;
    socket->owner = &connection->stream;
    connection->since_ms = -1;
    connection->stream.on_frame = on_frame;
    connection->stream.on_end = on_end;
    stream_open(&connection->stream, socket, &broker->scratch, 1 << 20);
    vec_push(&broker->connections, connection);
}

static void drop(struct source_broker *broker, size_t index)
{
    struct connection *connection = broker->connections.items[index];
    stream_close(&connection->stream);
    for (size_t i = 0; i < connection->requests.count; i++)
        frame_free(connection->requests.items[i]);
    vec_free(&connection->requests);
    mem_free(connection);
    vec_remove(&broker->connections, index);
}

static void turn(struct process *process)
{
    struct source_broker *broker = (struct source_broker *)(void *)process;
    broker->next_ms = INT64_MAX;
    process->turns_alone = 0; /* The model wakes it. */
    for (size_t i = broker->connections.count; i > 0; i--) {
        struct connection *connection = broker->connections.items[i - 1];
        while (connection->stream.socket && connection->requests.count && serve(broker, connection))
            continue;
        if (!connection->stream.socket)
            drop(broker, i - 1);
    }
}

static int64_t next_ms(const struct process *process)
{
    return ((const struct source_broker *)(const void *)process)->next_ms;
}

static void destroy(struct process *process)
{
    struct source_broker *broker = (struct source_broker *)(void *)process;
    while (broker->connections.count)
        drop(broker, 0);
    vec_free(&broker->connections);
    mem_free(broker);
}

static void start(struct machine *machine)
{
    static const struct process_ops ops = {on_accept, turn, next_ms, destroy, NULL};
    struct source_broker *broker = mem_zalloc(sizeof *broker);
    process_start(&broker->process, machine, &ops);
    broker->process.doors[0] = (struct door){SOURCE_PORT, true};
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    (void)machine, (void)why;
    return true;
}

const struct role source_broker_role = {start, is_done, true};
