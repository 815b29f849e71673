/* erasure.c - see erasure.h. */
#include "broker/services/table/erasure.h"

#include "broker/base/metadata/backups.h"
#include "common/minmax.h"

#define MAX_LAG "max.compaction.lag.ms"
#define AHEAD "message.timestamp.after.max.ms"

/* A longer wait is Kafka's way to say "never". A sum of shorter ones cannot overflow. */
#define NEVER_MS ((int64_t)1000 * 365 * 86400000)

enum {
    CHECKS_MS = 10000, /* For the steps that a broker looks for once a second. */

    /* An upload takes the tombstone's segment, and may share an object with the next segment's records. */
    UPLOADS_BEFORE_COMPACTION = 2,

    /* A base from just before the compaction has to replace its predecessor, and then be replaced itself. */
    BASES_REPLACED = 2,
    UPLOADS_FOR_BASE =
        4, /* The restore point lags by up to three intervals, and by more after an election. */

    /* One commits the tombstone, one rewrites the file, one expires its last snapshot, and one sweeps. */
    TABLE_RUNS = 4,

    /* In an idle table, snapshots expire only when the newest one is old too. */
    SNAPSHOT_WAITS = 2,
};

struct sum {
    const struct settings *settings;
    struct str topic;
    const char *obstacle;
};

static int64_t bounded(struct sum *sum, int64_t ms, const char *obstacle)
{
    if (ms < NEVER_MS)
        return ms;

    sum->obstacle = sum->obstacle ? sum->obstacle : obstacle;
    return 0;
}

#define TOPIC_MS(sum, name) \
    bounded(sum, topic_setting_int((sum)->settings, (sum)->topic, name), name " has no limit")
#define BROKER_MS(sum, name) bounded(sum, broker_setting_int((sum)->settings, name), name " has no limit")

static const char *why_never(const struct settings *settings, const struct table_record *table,
                             struct str topic)
{
    enum table_mode mode = topic_table_mode(settings->image, topic);
    enum table_status status = table_status_of(settings->image, table);

    if (status == TABLE_DISABLED)
        return TABLE_ENABLE " is false";
    if (status != TABLE_ACTIVE)
        return "no topic writes the table";
    if (mode == TABLE_APPENDS)
        return TABLE_UPSERT " is false";
    if (table_has_fixed_mode(table) && !table_modes_are_alike(mode, table->commit.mode))
        return "the table was written with another " TABLE_UPSERT " or " TABLE_ENVELOPE;
    if (!topic_setting_has(settings, topic, "cleanup.policy", "compact"))
        return "cleanup.policy lacks compact";
    return broker_setting_bool(settings, "log.cleaner.enable") ? NULL : "log.cleaner.enable is false";
}

/* Segments age by their records' timestamps, which a producer may set ahead. */
static int64_t cleanable_ms(struct sum *sum)
{
    bool has_own_times =
        topic_setting_has(sum->settings, sum->topic, "message.timestamp.type", "LogAppendTime");
    int64_t ms = TOPIC_MS(sum, MAX_LAG);

    ms += TOPIC_MS(sum, "min.compaction.lag.ms");
    return has_own_times ? ms : ms + TOPIC_MS(sum, AHEAD);
}

static int64_t log_and_backup_ms(struct sum *sum)
{
    bool is_backed_up = image_is_backed_up(sum->settings->image, sum->topic);
    int64_t upload_ms = is_backed_up ? BROKER_MS(sum, "remote.log.upload.interval.ms") : 0;
    int64_t commit_ms = TOPIC_MS(sum, TABLE_INTERVAL);

    int64_t compacted_ms = cleanable_ms(sum) + max_of(commit_ms, UPLOADS_BEFORE_COMPACTION * upload_ms);
    compacted_ms += BROKER_MS(sum, "log.cleaner.backoff.ms");

    int64_t segments_ms = TOPIC_MS(sum, "file.delete.delay.ms");
    int64_t journal_ms = BROKER_MS(sum, "log.segment.delete.delay.ms");
    int64_t local_ms = max_of(segments_ms, journal_ms);
    int64_t base_ms = is_backed_up ? backup_delete_delay_ms(sum->settings) + UPLOADS_FOR_BASE * upload_ms : 0;
    return compacted_ms + max_of(local_ms, BASES_REPLACED * base_ms);
}

static int64_t table_ms(struct sum *sum)
{
    int64_t snapshot_ms = TOPIC_MS(sum, TABLE_SNAPSHOT_RETENTION);
    int64_t rewrite_ms = TOPIC_MS(sum, MAX_LAG) / 2;

    return rewrite_ms + SNAPSHOT_WAITS * snapshot_ms + min_of(snapshot_ms, TABLE_SWEEP_MS_MAX) +
           TABLE_RUNS * TOPIC_MS(sum, TABLE_INTERVAL);
}

struct erasure erasure_of(const struct settings *settings, const struct table_record *table)
{
    struct str topic = table_name_of(settings->image, table);
    struct sum sum = {settings, topic, why_never(settings, table, topic)};
    if (sum.obstacle)
        return (struct erasure){-1, sum.obstacle};

    int64_t log_ms = log_and_backup_ms(&sum);
    int64_t files_ms = table_ms(&sum);
    return (struct erasure){sum.obstacle ? -1 : max_of(log_ms, files_ms) + CHECKS_MS, sum.obstacle};
}
