/* copy_lag.c - see copy_lag.h. */
#include "broker/base/metadata/copy_lag.h"

#include "broker/base/metadata/backups.h"

enum { AS_TOTAL = -2 };

const struct copy_lag_keys copy_lag_topic_keys[2] = {
    {"remote.copy.lag.bytes", "local.retention.bytes", "retention.bytes"},
    {"remote.copy.lag.ms", "local.retention.ms", "retention.ms"},
};

struct copy_lag topic_copy_lag(const struct settings *settings, struct str topic)
{
    if (image_wants_backup(settings->image, topic))
        return (struct copy_lag){0};
    return (struct copy_lag){.ms = topic_setting_int(settings, topic, "remote.copy.lag.ms"),
                             .bytes = topic_setting_int(settings, topic, "remote.copy.lag.bytes")};
}

bool copy_lag_check(const struct copy_lag_keys *keys, const struct copy_lag_values *values, struct buf *why)
{
    int64_t local = values->local == AS_TOTAL ? values->total : values->local;
    if (local < 0 || values->lag <= local)
        return true;

    buf_printf(why,
               "Invalid value %lld for configuration %s: Value must not exceed %s (effective value: %lld)",
               (long long)values->lag, keys->lag, keys->local, (long long)local);
    return false;
}
