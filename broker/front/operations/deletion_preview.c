/* deletion_preview.c - see deletion_preview.h. */
#include "broker/front/operations/deletion_preview.h"

#include "broker/base/metadata/image.h"
#include "broker/front/operations/groups.h"
#include "common/config.h"
#include "common/size_text.h"
#include "protocol/kafka_error.h"

#include <stdio.h>

enum {
    METADATA_VERSION = 9,
    CONFIGS_VERSION = 4,
    OFFSETS_VERSION = 7,
    LOCAL_OFFSETS_VERSION = 8,
    DIRS_VERSION = 2
};
enum lookup_kind { LOOKUP_START, LOOKUP_KEPT, LOOKUP_LOCAL, LOOKUP_END, LOOKUP_KINDS };

struct previewed_topic { /* One that keeps less after the change. */
    struct previewed_topic *next;
    const struct metadata_response_topic *metadata;
    struct retention_effect effect;

    /* They are in the order of the metadata's partitions. Those that the effect does not need are NULL. */
    struct offset_lookup *lookups[LOOKUP_KINDS];
    int64_t *sizes; /* Of the leaders' logs, by partition index; -1: not known. */

    int64_t records, total;
};

static void add_request(struct deletion_preview *self, struct preview_request request)
{
    struct preview_request *added = arena_alloc(self->arena, sizeof *added);
    *added = request;
    *self->last_request = added;
    self->last_request = &added->next;
}

static void note_problem(struct deletion_preview *self, struct str problem)
{
    if (str_empty(self->problem))
        self->problem = problem;
}

static void note_error(struct deletion_preview *self, const char *what, struct str topic, int16_t error)
{
    if (str_empty(self->problem))
        self->problem = arena_printf(self->arena, "cannot describe the %s of topic %.*s: %s", what,
                                     STR_ARG(topic), kafka_error_name(error));
}

/* ---- topics ---- */

static void ask_topics(struct deletion_preview *self)
{
    struct metadata_request *request = wire_new(self->arena, metadata_request);
    request->allow_auto_topic_creation = false;
    request->topics.count = -1;

    if (self->changes->resource_type == RESOURCE_TOPIC) {
        wire_array(self->arena, &request->topics, metadata_request_topic, 1);
        request->topics.items[0].name = self->changes->resource_name;
    }
    add_request(self, (struct preview_request){.broker = PREVIEW_ANY_BROKER,
                                               .key = API_METADATA,
                                               .version = METADATA_VERSION,
                                               .request = request});
}

/* ---- configs ---- */

/* Only a broker that is changed knows its own file. */
static int32_t choose_broker(const struct deletion_preview *self)
{
    const struct metadata_response *metadata = self->metadata;
    char id[NUMBER_TEXT];

    for (int32_t i = 0; self->changes->resource_type == RESOURCE_BROKER && i < metadata->brokers.count; i++) {
        snprintf(id, sizeof id, "%d", metadata->brokers.items[i].node_id);
        if (str_is(self->changes->resource_name, id))
            return metadata->brokers.items[i].node_id;
    }
    return metadata->brokers.items[0].node_id;
}

static void ask_configs(struct deletion_preview *self, const struct metadata_response *metadata)
{
    if (!metadata || metadata->brokers.count <= 0) {
        note_problem(self, STR("no broker has responded"));
        return;
    }

    self->metadata = metadata;
    struct describe_configs_request *request = wire_new(self->arena, describe_configs_request);
    request->include_synonyms = true;
    wire_array(self->arena, &request->resources, describe_configs_request_resource,
               metadata->topics.count + 1);

    int32_t count = 0, broker = PREVIEW_ANY_BROKER;
    for (; count < metadata->topics.count; count++)
        request->resources.items[count] =
            retention_topic_query(self->arena, metadata->topics.items[count].name);
    if (retention_needs_broker(self->changes)) {
        broker = choose_broker(self);
        request->resources.items[count++] = retention_broker_query(self->arena, broker);
    }

    request->resources.count = count;
    if (metadata->topics.count > 0)
        add_request(self, (struct preview_request){.broker = broker,
                                                   .key = API_DESCRIBE_CONFIGS,
                                                   .version = CONFIGS_VERSION,
                                                   .request = request});
}

/* The change itself reports a topic that does not exist. */
static bool is_absent(int16_t error)
{
    return error == KE_UNKNOWN_TOPIC_OR_PARTITION || error == KE_INVALID_TOPIC_EXCEPTION;
}

static void take_topic(struct deletion_preview *self, const struct metadata_response_topic *metadata,
                       const struct describe_configs_response_result *configs,
                       const struct describe_configs_response_result *broker)
{
    struct retention_effect effect;
    int16_t error = configs ? configs->error_code : (int16_t)KE_UNKNOWN_SERVER_ERROR;
    if (is_absent(error) || is_absent(metadata->error_code))
        return;
    if (error) {
        note_error(self, "configs", metadata->name, error);
        return;
    }

    self->table_ms = retention_of_table(self->changes, configs);
    if (!retention_effect_of(self->changes, configs, broker, &effect)) {
        note_error(self, "default retention", metadata->name,
                   broker && broker->error_code ? broker->error_code : (int16_t)KE_UNKNOWN_SERVER_ERROR);
        return;
    }

    /* No record is from before 1970, and ListOffsets gives negative times another meaning. */
    if (effect.ms >= self->now_ms)
        effect.ms = -1;
    if (!retention_deletes(&effect))
        return;
    if (metadata->error_code) {
        note_error(self, "partitions", metadata->name, metadata->error_code);
        return;
    }

    struct previewed_topic *topic = arena_alloc(self->arena, sizeof *topic);
    *topic = (struct previewed_topic){.next = self->topics, .metadata = metadata, .effect = effect};
    self->topics = topic;
}

static void take_configs(struct deletion_preview *self, const struct describe_configs_response *response)
{
    const struct describe_configs_response_result *broker = NULL;
    struct map by_topic = {0};
    if (!response) {
        note_problem(self, STR("no broker has responded"));
        return;
    }

    for (int32_t i = 0; i < response->results.count; i++) {
        struct describe_configs_response_result *result = &response->results.items[i];
        if (result->resource_type == RESOURCE_TOPIC)
            map_put_str(&by_topic, result->resource_name, result);
        else
            broker = result;
    }

    for (int32_t i = 0; i < self->metadata->topics.count; i++) {
        const struct metadata_response_topic *topic = &self->metadata->topics.items[i];
        take_topic(self, topic, map_get_str(&by_topic, topic->name), broker);
    }
    map_free(&by_topic);
}

/* ---- offsets and sizes ---- */

static int64_t timestamp_of(const struct deletion_preview *self, const struct previewed_topic *topic,
                            enum lookup_kind kind)
{
    if (kind == LOOKUP_KEPT)
        return self->now_ms - topic->effect.ms;
    if (kind == LOOKUP_LOCAL)
        return OFFSET_LOCAL;
    return kind == LOOKUP_START ? OFFSET_EARLIEST : OFFSET_LATEST;
}

static bool lacks_lookups(const struct previewed_topic *topic, enum lookup_kind kind)
{
    bool is_needless = (kind == LOOKUP_KEPT && topic->effect.ms < 0) ||
                       (kind == LOOKUP_LOCAL && !topic->effect.drops_remote);
    return !topic->lookups[kind] && !is_needless;
}

/* For this topic, and for all later ones that need the same timestamp. */
static void ask_offsets(struct deletion_preview *self, struct previewed_topic *first, enum lookup_kind kind)
{
    struct offset_query query = {.timestamp = timestamp_of(self, first, kind)};
    size_t most = 1;
    for (const struct previewed_topic *topic = first; topic; topic = topic->next)
        if (lacks_lookups(topic, kind) && timestamp_of(self, topic, kind) == query.timestamp)
            most += (size_t)topic->metadata->partitions.count;
    query.items = arena_alloc(self->arena, most * sizeof *query.items);

    for (struct previewed_topic *topic = first; topic; topic = topic->next) {
        if (!lacks_lookups(topic, kind) || timestamp_of(self, topic, kind) != query.timestamp)
            continue;

        topic->lookups[kind] = &query.items[query.count];
        for (int32_t i = 0; i < topic->metadata->partitions.count; i++) {
            const struct metadata_response_partition *partition = &topic->metadata->partitions.items[i];
            const struct topic_partition_id id = {topic->metadata->name, partition->partition_index};
            query.items[query.count++] = offsets_lookup(id, partition->leader_id);
        }
    }

    for (struct offset_batch *batch = offsets_plan(&query, self->arena); batch; batch = batch->next)
        add_request(self, (struct preview_request){.broker = batch->leader,
                                                   .key = API_LIST_OFFSETS,
                                                   .version = kind == LOOKUP_LOCAL ? LOCAL_OFFSETS_VERSION
                                                                                   : OFFSETS_VERSION,
                                                   .request = &batch->request,
                                                   .batch = batch});
}

static bool needs_sizes(const struct previewed_topic *topic)
{
    return topic->effect.bytes > 0 && !topic->effect.is_tiered;
}

static void ask_sizes(struct deletion_preview *self, int32_t broker)
{
    struct describe_log_dirs_request *request = wire_new(self->arena, describe_log_dirs_request);
    int32_t most = 0;
    for (const struct previewed_topic *topic = self->topics; topic; topic = topic->next)
        most += needs_sizes(topic);
    wire_array(self->arena, &request->topics, describe_log_dirs_request_topic, most);
    request->topics.count = 0;

    for (const struct previewed_topic *topic = self->topics; topic; topic = topic->next) {
        const struct metadata_response_topic *metadata = topic->metadata;
        if (!needs_sizes(topic))
            continue;

        int32_t *led = arena_alloc(self->arena, ((size_t)metadata->partitions.count + 1) * sizeof *led);
        int32_t count = 0;
        for (int32_t i = 0; i < metadata->partitions.count; i++)
            if (metadata->partitions.items[i].leader_id == broker)
                led[count++] = metadata->partitions.items[i].partition_index;
        if (count)
            request->topics.items[request->topics.count++] =
                (struct describe_log_dirs_request_topic){metadata->name, {led, count}};
    }

    if (request->topics.count)
        add_request(self, (struct preview_request){.broker = broker,
                                                   .key = API_DESCRIBE_LOG_DIRS,
                                                   .version = DIRS_VERSION,
                                                   .request = request});
}

/* The end offsets come last, so that they are not below the others while records arrive. */
static void ask_partitions(struct deletion_preview *self)
{
    for (enum lookup_kind kind = 0; kind < LOOKUP_KINDS; kind++)
        for (struct previewed_topic *topic = self->topics; topic; topic = topic->next)
            if (lacks_lookups(topic, kind))
                ask_offsets(self, topic, kind);

    for (int32_t i = 0; self->topics && i < self->metadata->brokers.count; i++)
        ask_sizes(self, self->metadata->brokers.items[i].node_id);
}

static void take_sizes(const struct map *by_name, const struct describe_log_dirs_response_result *dir)
{
    for (int32_t t = 0; t < dir->topics.count; t++) {
        const struct describe_log_dirs_response_topic *found = &dir->topics.items[t];
        const struct previewed_topic *topic = map_get_str(by_name, found->name);

        for (int32_t p = 0; topic && p < found->partitions.count; p++) {
            const struct describe_log_dirs_response_partition *log = &found->partitions.items[p];
            if (!log->is_future_key && log->partition_index >= 0 &&
                log->partition_index < topic->metadata->partitions.count)
                topic->sizes[log->partition_index] = log->partition_size;
        }
    }
}

static void take_partitions(struct deletion_preview *self, const struct preview_request *requests)
{
    struct map by_name = {0};
    for (struct previewed_topic *topic = self->topics; topic; topic = topic->next) {
        topic->sizes =
            arena_alloc(self->arena, ((size_t)topic->metadata->partitions.count + 1) * sizeof(int64_t));
        for (int32_t i = 0; i < topic->metadata->partitions.count; i++)
            topic->sizes[i] = -1;
        map_put_str(&by_name, topic->metadata->name, topic);
    }

    for (const struct preview_request *request = requests; request; request = request->next) {
        const struct describe_log_dirs_response *dirs = request->batch ? NULL : request->response;
        for (int32_t i = 0; dirs && i < dirs->results.count; i++)
            take_sizes(&by_name, &dirs->results.items[i]);
        if (request->batch)
            offsets_take(request->batch, request->response);
    }
    map_free(&by_name);
}

/* ---- the count ---- */

struct count {
    int64_t records;
    enum count_accuracy accuracy;
};

static struct count count_by_size(const struct previewed_topic *topic, int32_t index, int64_t total)
{
    int64_t size = index >= 0 && index < topic->metadata->partitions.count ? topic->sizes[index] : -1;
    if (topic->effect.bytes == 0)
        return (struct count){total, COUNT_EXACT};
    if (size < 0)
        return (struct count){total, COUNT_AT_MOST};
    if (size <= topic->effect.bytes)
        return (struct count){0, COUNT_EXACT};

    double kept = (double)total * ((double)topic->effect.bytes / (double)size);
    return (struct count){kept < (double)total ? total - (int64_t)kept : 0, COUNT_ESTIMATE};
}

static struct count larger(struct count one, struct count other)
{
    if (one.records != other.records)
        return one.records > other.records ? one : other;
    return one.accuracy < other.accuracy ? one : other;
}

static void count_partition(struct deletion_preview *self, struct previewed_topic *topic, int32_t number)
{
    for (enum lookup_kind kind = 0; kind < LOOKUP_KINDS; kind++)
        if (topic->lookups[kind] && topic->lookups[kind][number].error) {
            note_error(self, "offsets", topic->metadata->name, topic->lookups[kind][number].error);
            return;
        }

    verify(topic->lookups[LOOKUP_START] && topic->lookups[LOOKUP_END]);
    const struct offset_lookup *start = &topic->lookups[LOOKUP_START][number];
    int64_t end = topic->lookups[LOOKUP_END][number].offset;
    int64_t total = start->offset >= 0 && end > start->offset ? end - start->offset : 0;
    struct count count = {topic->effect.compacts ? total : 0, COUNT_AT_MOST};

    if (topic->lookups[LOOKUP_KEPT]) {
        int64_t kept = topic->lookups[LOOKUP_KEPT][number].offset;
        if (kept < 0)
            count = larger(count, (struct count){total, COUNT_EXACT});
        else if (total && kept > start->offset && kept <= end)
            count = larger(count, (struct count){kept - start->offset, COUNT_AT_MOST});
    }
    if (topic->lookups[LOOKUP_LOCAL]) {
        int64_t local = topic->lookups[LOOKUP_LOCAL][number].offset;
        if (total && local > start->offset && local <= end)
            count = larger(count, (struct count){local - start->offset, COUNT_EXACT});
    }
    if (topic->effect.bytes >= 0)
        count = larger(count, count_by_size(topic, start->id.index, total));

    if (topic->effect.was_compacted && count.accuracy == COUNT_EXACT)
        count.accuracy = COUNT_AT_MOST;
    if (count.records && count.accuracy > self->accuracy)
        self->accuracy = count.accuracy;
    topic->records = sum_capped(topic->records, count.records);
    topic->total = sum_capped(topic->total, total);
}

/* Returns the topic that loses most, or NULL if none loses any. */
static const struct previewed_topic *count_records(struct deletion_preview *self)
{
    const struct previewed_topic *most = NULL;

    for (struct previewed_topic *topic = self->topics; topic; topic = topic->next) {
        for (int32_t i = 0; i < topic->metadata->partitions.count; i++)
            count_partition(self, topic, i);

        self->records = sum_capped(self->records, topic->records);
        self->topic_count += topic->records > 0;
        if (topic->records > (most ? most->records : 0))
            most = topic;
    }
    return most;
}

/* ---- the words ---- */

const char *count_accuracy_name(enum count_accuracy accuracy)
{
    static const char *const names[] = {
        [COUNT_EXACT] = "exact", [COUNT_AT_MOST] = "at_most", [COUNT_ESTIMATE] = "estimate"};
    return names[accuracy];
}

/* The units are spelled out, since retention.ms=7 is often meant as days. */
static void put_span(struct buf *text, int64_t ms)
{
    static const struct {
        int64_t ms;
        const char *name;
    } units[] = {
        {86400000, "day"}, {3600000, "hour"}, {60000, "minute"}, {1000, "second"}, {1, "millisecond"}};

    size_t i = 0;
    while (i + 1 < countof(units) && (ms == 0 || ms % units[i].ms != 0))
        i++;
    buf_printf(text, "%lld %s%s", (long long)(ms / units[i].ms), units[i].name, ms == units[i].ms ? "" : "s");
}

static void put_reasons(struct buf *text, const struct retention_effect *effect)
{
    const char *before = " (";
    char size[SIZE_TEXT];

    if (effect->ms >= 0) {
        buf_printf(text, "%sit keeps records for ", before);
        put_span(text, effect->ms);
        before = "; ";
    }
    if (effect->bytes >= 0) {
        buf_printf(text, "%sit keeps %s of each partition", before, size_print(effect->bytes, size));
        before = "; ";
    }
    if (effect->drops_remote) {
        buf_printf(text, "%sit keeps only what the brokers' disks have", before);
        before = "; ";
    }
    if (effect->compacts)
        buf_printf(text, "%scompaction keeps only the last record of each key", before);
    buf_printf(text, ")");
}

static void put_count(struct buf *text, const struct deletion_preview *self,
                      const struct previewed_topic *most)
{
    static const char *const bounds[] = {
        [COUNT_EXACT] = "", [COUNT_AT_MOST] = "up to ", [COUNT_ESTIMATE] = "up to about "};

    buf_printf(text, "this change deletes %s%lld", bounds[self->accuracy], (long long)self->records);
    if (self->topic_count > 1)
        buf_printf(text, " records of %d topics, most of topic ", self->topic_count);
    else
        buf_printf(text, " of %lld record%s of topic ", (long long)most->total, most->total == 1 ? "" : "s");

    buf_printf(text, "%.*s", STR_ARG(most->metadata->name));
    put_reasons(text, &most->effect);
}

static void put_backups(struct buf *text, const struct deletion_preview *self)
{
    struct str name = STR_NULL;
    int32_t count = 0;
    int64_t records = 0;
    for (const struct previewed_topic *topic = self->topics; topic; topic = topic->next)
        if (topic->effect.drops_backup) {
            name = topic->metadata->name;
            count++;
            records = sum_capped(records, topic->total);
        }
    if (count == 0)
        return;

    buf_printf(text, "%s deletes the backup of ", text->size ? ". It also" : "this change");
    if (count == 1)
        buf_printf(text, "topic %.*s", STR_ARG(name));
    else
        buf_printf(text, "%d topics", count);
    if (str_empty(self->problem))
        buf_printf(text, ", with %lld record%s", (long long)records, records == 1 ? "" : "s");
    if (self->changes->resource_type == RESOURCE_BROKER)
        buf_printf(text, ", unless another broker keeps it on");
}

static void finish(struct deletion_preview *self)
{
    const struct previewed_topic *most = count_records(self);
    struct buf text = {0};

    if (most)
        put_count(&text, self, most);
    if (!str_empty(self->problem))
        buf_printf(&text, "%s that cannot be counted: %.*s",
                   most ? ", and may delete more" : "this change may delete records", STR_ARG(self->problem));
    put_backups(&text, self);
    if (self->table_ms > 0) {
        buf_printf(&text, "%s lets the topic's table drop, for good, the rows that are older than ",
                   text.size ? ". It also" : "this change");
        put_span(&text, self->table_ms);
    }

    if (text.size)
        self->warning = arena_str(self->arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

/* ---- the steps ---- */

struct preview_request *deletion_preview_next(struct deletion_preview *preview)
{
    const struct preview_request *answered = preview->requests;
    verify(preview->step != PREVIEW_DONE);
    preview->requests = NULL;
    preview->last_request = &preview->requests;

    if (preview->step == PREVIEW_BEGIN && retention_may_delete(preview->changes)) {
        ask_topics(preview);
    } else if (preview->step == PREVIEW_TOPICS) {
        ask_configs(preview, answered->response);
    } else if (preview->step == PREVIEW_CONFIGS) {
        take_configs(preview, answered->response);
        ask_partitions(preview);
    }

    if (preview->requests) {
        preview->step++;
        return preview->requests;
    }

    take_partitions(preview, preview->step == PREVIEW_OFFSETS ? answered : NULL);
    finish(preview);
    preview->step = PREVIEW_DONE;
    return NULL;
}
