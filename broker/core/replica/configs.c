/* configs.c - see configs.h. */
#include "broker/core/replica/configs.h"

#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/rules.h"
#include "broker/base/metadata/validation.h"
#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/mirrored.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "common/prng.h"

#include <stdlib.h>
#include <strings.h>

enum config_key {
    KEY_CLEANUP_POLICY,
    KEY_CODEC,
    KEY_GZIP_LEVEL,
    KEY_LZ4_LEVEL,
    KEY_ZSTD_LEVEL,
    KEY_DELETE_RETENTION_MS,
    KEY_FLUSH_MESSAGES,
    KEY_FLUSH_MS,
    KEY_INDEX_INTERVAL_BYTES,
    KEY_MAX_COMPACTION_LAG_MS,
    KEY_RECORD_MAX,
    KEY_MAX_MESSAGE_BYTES,
    KEY_AFTER_MAX_MS,
    KEY_BEFORE_MAX_MS,
    KEY_APPEND_TIME,
    KEY_MIN_DIRTY_RATIO,
    KEY_MIN_COMPACTION_LAG_MS,
    KEY_MIN_ISR,
    KEY_PREALLOCATE,
    KEY_RETENTION_BYTES,
    KEY_RETENTION_MS,
    KEY_SEGMENT_BYTES,
    KEY_SEGMENT_INDEX_BYTES,
    KEY_SEGMENT_JITTER_MS,
    KEY_SEGMENT_MS,
    KEY_WRITE_CACHING,
    KEY_COUNT
};
_Static_assert((int)KEY_COUNT == (int)REPLICA_CONFIG_COUNT,
               "struct replica_defaults has a value for each key");

enum { POLICY_COMPACT = 1, POLICY_DELETE = 2 };

/* ---- reading ---- */

static union config_value parse_number(const char *text)
{
    return (union config_value){.number = strtoll(text, NULL, 10)};
}

static union config_value parse_ratio(const char *text)
{
    return (union config_value){.ratio = strtod(text, NULL)};
}

static union config_value parse_bool(const char *text)
{
    return (union config_value){.number = strcasecmp(text, "true") == 0};
}

static union config_value parse_append_time(const char *text)
{
    return (union config_value){.number = strcmp(text, "LogAppendTime") == 0};
}

static union config_value parse_codec(const char *text)
{
    enum codec codec;
    return (union config_value){.number = codec_parse(str_of(text), &codec) ? (int)codec : -1};
}

static union config_value parse_policy(const char *text)
{
    union config_value policy = {0};
    for (struct str item; list_next(&text, &item);) {
        if (str_is(item, "compact"))
            policy.number |= POLICY_COMPACT;
        if (str_is(item, "delete"))
            policy.number |= POLICY_DELETE;
    }
    return policy;
}

static const struct {
    const char *name;
    union config_value (*parse)(const char *text);
} keys[KEY_COUNT] = {
    [KEY_CLEANUP_POLICY] = {"cleanup.policy", parse_policy},
    [KEY_CODEC] = {"compression.type", parse_codec},
    [KEY_GZIP_LEVEL] = {"compression.gzip.level", parse_number},
    [KEY_LZ4_LEVEL] = {"compression.lz4.level", parse_number},
    [KEY_ZSTD_LEVEL] = {"compression.zstd.level", parse_number},
    [KEY_DELETE_RETENTION_MS] = {"delete.retention.ms", parse_number},
    [KEY_FLUSH_MESSAGES] = {"flush.messages", parse_number},
    [KEY_FLUSH_MS] = {"flush.ms", parse_number},
    [KEY_INDEX_INTERVAL_BYTES] = {"index.interval.bytes", parse_number},
    [KEY_MAX_COMPACTION_LAG_MS] = {"max.compaction.lag.ms", parse_number},
    [KEY_RECORD_MAX] = {"max.decompressed.message.bytes", parse_number},
    [KEY_MAX_MESSAGE_BYTES] = {"max.message.bytes", parse_number},
    [KEY_AFTER_MAX_MS] = {"message.timestamp.after.max.ms", parse_number},
    [KEY_BEFORE_MAX_MS] = {"message.timestamp.before.max.ms", parse_number},
    [KEY_APPEND_TIME] = {"message.timestamp.type", parse_append_time},
    [KEY_MIN_DIRTY_RATIO] = {"min.cleanable.dirty.ratio", parse_ratio},
    [KEY_MIN_COMPACTION_LAG_MS] = {"min.compaction.lag.ms", parse_number},
    [KEY_MIN_ISR] = {"min.insync.replicas", parse_number},
    [KEY_PREALLOCATE] = {"preallocate", parse_bool},
    [KEY_RETENTION_BYTES] = {"retention.bytes", parse_number},
    [KEY_RETENTION_MS] = {"retention.ms", parse_number},
    [KEY_SEGMENT_BYTES] = {"segment.bytes", parse_number},
    [KEY_SEGMENT_INDEX_BYTES] = {"segment.index.bytes", parse_number},
    [KEY_SEGMENT_JITTER_MS] = {"segment.jitter.ms", parse_number},
    [KEY_SEGMENT_MS] = {"segment.ms", parse_number},
    [KEY_WRITE_CACHING] = {WRITE_CACHING, parse_bool},
};

/* No topic has the empty name, so that name has only defaults. */
void replica_defaults_read(const struct settings *settings, struct replica_defaults *defaults)
{
    char number[NUMBER_TEXT];
    for (size_t key = 0; key < KEY_COUNT; key++)
        defaults->values[key] = keys[key].parse(topic_setting(settings, STR(""), keys[key].name, number));
    defaults->values[KEY_MIN_ISR].number = min_isr_config(settings, STR("")); /* It may be unset. */
    defaults->keys_required = topic_requires_keys(settings, STR(""));

    const char *proved = broker_setting(settings, "log.scrub.on.read");
    defaults->proves_old = strcmp(proved, "none") != 0;
    defaults->proves_fresh = strcmp(proved, "all") == 0;
}

static void override_defaults(const struct config_set *own, struct replica_defaults *configs)
{
    struct str name;
    const char *text;
    for (size_t at = 0; map_next_key(&own->values, &at, &name, (void *)&text);) {
        size_t key = 0;
        while (key < KEY_COUNT &&
               (name.size == 0 || name.data[0] != keys[key].name[0] || !str_is(name, keys[key].name)))
            key++;

        if (key < KEY_COUNT)
            configs->values[key] = keys[key].parse(text);
        if (key == KEY_CLEANUP_POLICY)
            configs->keys_required = configs->values[key].number & POLICY_COMPACT;
    }
}

/* ---- applying ---- */

static int32_t codec_level(const union config_value *values)
{
    switch (values[KEY_CODEC].number) {
    case CODEC_GZIP: return (int32_t)values[KEY_GZIP_LEVEL].number;
    case CODEC_LZ4: return (int32_t)values[KEY_LZ4_LEVEL].number;
    case CODEC_ZSTD: return (int32_t)values[KEY_ZSTD_LEVEL].number;
    default: return CODEC_LEVEL_DEFAULT;
    }
}

/* It is the same for a partition each time, and differs between partitions. */
static int64_t jitter_of(const struct partition *partition)
{
    struct prng prng = {(uint64_t)partition->index};
    for (size_t i = 0; i < sizeof partition->topic_id.bytes; i++)
        prng.state = prng.state * 31 + partition->topic_id.bytes[i];
    return (int64_t)(prng_next(&prng) >> 1);
}

/*
 * Records are flushed before they are committed, unless the topic has write.caching. Even then:
 *
 * A power failure must not take a tombstone from this replica after the others have removed it. So a
 * compacted log is flushed within half of delete.retention.ms. If the other half is too short to rely on the
 * disk, records are flushed before they are committed. So are the registry's, or a power failure could make
 * it give a schema id twice.
 */
static void configure_flushes(struct partition *partition, const union config_value *values)
{
    enum { TIMED_FLUSH_RETENTION_MIN_MS = 60000 };
    bool is_compacted = values[KEY_CLEANUP_POLICY].number & POLICY_COMPACT;
    int64_t tombstone_ms = values[KEY_DELETE_RETENTION_MS].number;
    bool caches = values[KEY_WRITE_CACHING].number && values[KEY_FLUSH_MESSAGES].number != 1 &&
                  !partition->registry_managed &&
                  !(is_compacted && tombstone_ms < TIMED_FLUSH_RETENTION_MIN_MS);

    partition->flush_messages = caches ? values[KEY_FLUSH_MESSAGES].number : INT64_MAX;
    partition->flush_after_ms = caches ? values[KEY_FLUSH_MS].number : INT64_MAX;
    if (caches && is_compacted && tombstone_ms / 2 < partition->flush_after_ms)
        partition->flush_after_ms = tombstone_ms / 2;

    partition->flush_marker.is_wanted = !caches;
    bool durable = partition->flush_marker.is_wanted || partition->flush_marker.state != FLUSH_MARKER_ABSENT;
    if (durable && !partition->durable && partition->log)
        partition->flushed_end = partition->log->recovery_point;
    partition->durable = durable;
}

static void configure_appends(struct partition *partition, const union config_value *values)
{
    int32_t record_max = (int32_t)values[KEY_RECORD_MAX].number;
    if (record_max > partition->record_max) /* A compaction that the old limit has stopped need not wait. */
        partition->compact_ms = 0;
    partition->record_max = record_max;

    partition->max_message_bytes = (int32_t)values[KEY_MAX_MESSAGE_BYTES].number;
    partition->append_time = values[KEY_APPEND_TIME].number;
    partition->before_max_ms = values[KEY_BEFORE_MAX_MS].number;
    partition->after_max_ms = values[KEY_AFTER_MAX_MS].number;
    partition->codec = (int)values[KEY_CODEC].number;
    partition->codec_level = codec_level(values);
    partition->isr.min_config = (int32_t)values[KEY_MIN_ISR].number;
    partition->isr.min = min_isr_of(partition->isr.min_config, &partition->state);
}

static void configure_log(struct partition *partition, const union config_value *values)
{
    struct plog_config *config = &partition->log->config;
    config->segment_bytes = values[KEY_SEGMENT_BYTES].number;
    config->segment_ms = values[KEY_SEGMENT_MS].number;
    config->index_interval_bytes = values[KEY_INDEX_INTERVAL_BYTES].number;
    config->segment_index_bytes = values[KEY_SEGMENT_INDEX_BYTES].number;
    config->preallocate = values[KEY_PREALLOCATE].number;
    config->retention_ms = partition->is_deleted ? -1 : values[KEY_RETENTION_MS].number;
    config->retention_bytes = partition->is_deleted ? -1 : values[KEY_RETENTION_BYTES].number;
    config->delete_retention_ms = values[KEY_DELETE_RETENTION_MS].number;
    config->min_compaction_lag_ms = values[KEY_MIN_COMPACTION_LAG_MS].number;
    config->max_compaction_lag_ms = values[KEY_MAX_COMPACTION_LAG_MS].number;
    config->min_dirty_ratio = values[KEY_MIN_DIRTY_RATIO].ratio;
    config->compact = values[KEY_CLEANUP_POLICY].number & POLICY_COMPACT;
    config->remove = values[KEY_CLEANUP_POLICY].number & POLICY_DELETE;
    config->record_max = partition->record_max;

    int64_t jitter_ms = values[KEY_SEGMENT_JITTER_MS].number;
    if (jitter_ms > config->segment_ms)
        jitter_ms = config->segment_ms;
    if (jitter_ms > 0)
        config->segment_ms -= jitter_of(partition) % jitter_ms;

    /* Only complete segments are compacted. */
    if (config->compact && config->max_compaction_lag_ms < config->segment_ms)
        config->segment_ms = config->max_compaction_lag_ms;
}

void partition_configure_with(struct partition *partition, const struct replica_defaults *defaults)
{
    const struct settings *settings = partition->replicas->settings;
    struct str topic = str_of(partition->topic);
    const struct config_set *own = image_config_set(settings->image, RESOURCE_TOPIC, topic);
    struct replica_defaults configs;
    if (defaults)
        configs = *defaults;
    else
        replica_defaults_read(settings, &configs);
    if (own)
        override_defaults(own, &configs);

    partition->is_deleted = topic_name_is_reserved(topic);
    mirrored_take_phase(partition);
    partition->registry_managed = topic_is_registry_managed(settings->image, topic);
    partition->validation = own ? topic_validation(settings, topic) : 0;
    partition->keys_required = configs.keys_required;
    partition->proves_old = configs.proves_old;
    partition->proves_fresh = configs.proves_fresh;
    configure_appends(partition, configs.values);
    configure_flushes(partition, configs.values);
    partition_set_throttles(partition);
    if (partition->log)
        configure_log(partition, configs.values);

    mirrored_configure(partition);
    tiered_configure(partition);
    backed_up_refresh(partition);
    partition->configured = true;
    partition_touch(partition);
}

void partition_configure(struct partition *partition)
{
    partition_configure_with(partition, NULL);
}
