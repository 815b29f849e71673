/* options_tier.c - the broker configs of tiered storage; see config.h. */
#include "common/config.h"

#include "common/check.h"

/* clang-format off */
const struct option tier_options[] = {
    {.name = "remote.log.storage.system.enable", .type = OPTION_BOOLEAN, .scope = OPTION_STATIC, .value = "false",
     .doc = "Whether topics may use tiered storage. Set it on all nodes, controllers included."},
    {.name = "remote.log.storage.url", .type = OPTION_STRING, .scope = OPTION_STATIC,
     .doc = "The store for tiered storage: s3://BUCKET/PREFIX, or file:///DIR for a directory that all brokers share."},
    {.name = "log.local.retention.ms", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "-2",
     .doc = "Default for the topic config local.retention.ms."},
    {.name = "log.local.retention.bytes", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "-2",
     .doc = "Default for the topic config local.retention.bytes."},
    {.name = "remote.log.upload.interval.ms", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "300000", .min = 100, .max = 604800000,
     .doc = "Longest time that committed records wait for their upload while their segment is still active. It bounds what a restore from the store can lose."},
    {.name = "remote.log.segment.bytes", .type = OPTION_INT, .scope = OPTION_DYNAMIC, .value = "67108864", .min = 128, .max = 1073741824,
     .doc = "Largest remote segment. A larger local segment is uploaded in parts."},
    {.name = "remote.log.chunk.bytes", .type = OPTION_INT, .scope = OPTION_DYNAMIC, .value = "1048576", .min = 64, .max = 16777216,
     .doc = "Unit in which new remote segments are checksummed, downloaded and cached."},
    {.name = "remote.log.index.page.segments", .type = OPTION_INT, .scope = OPTION_DYNAMIC, .value = "64", .min = 2, .max = 4096,
     .doc = "Remote segments that one index object lists."},
    {.name = "remote.log.reader.cache.bytes", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "33554432", .min = 1024, .max = INT64_MAX,
     .doc = "Memory for chunks and indexes that were downloaded from the store."},
    {.name = "remote.log.reader.threads", .type = OPTION_INT, .scope = OPTION_DYNAMIC, .value = "10",
     .doc = "Downloads from the store that run at the same time, from 1 to 64."},
    {.name = "remote.log.manager.copier.thread.pool.size", .type = OPTION_INT, .scope = OPTION_DYNAMIC, .value = "-1",
     .doc = "Uploads and deletions that run at the same time, from 1 to 64; -1 for 4."},
    {.name = "remote.log.manager.task.interval.ms", .type = OPTION_LONG, .scope = OPTION_STATIC, .value = "30000",
     .doc = "Longest time between two looks for segments to upload or delete. Cairn looks at least once a second."},
    {.name = "remote.log.manager.task.retry.backoff.ms", .type = OPTION_LONG, .scope = OPTION_STATIC, .value = "500",
     .doc = "Pause after a failed upload or deletion. It doubles with each further failure."},
    {.name = "remote.log.manager.task.retry.backoff.max.ms", .type = OPTION_LONG, .scope = OPTION_STATIC, .value = "30000",
     .doc = "Longest pause after a failed upload or deletion."},
    {.name = "remote.log.manager.copy.max.bytes.per.second", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "9223372036854775807",
     .doc = "Rate limit for this broker's uploads."},
    {.name = "remote.log.manager.fetch.max.bytes.per.second", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "9223372036854775807",
     .doc = "Rate limit for this broker's downloads for consumers."},
    {.name = "remote.list.offsets.request.timeout.ms", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "30000",
     .doc = "How long ListOffsets waits for a search by timestamp in the store."},
    {.name = "follower.fetch.last.tiered.offset.enable", .type = OPTION_BOOLEAN, .scope = OPTION_DYNAMIC, .value = "false",
     .doc = "Whether a new replica skips all that is uploaded. Otherwise it copies what the leader has locally."},
    {.name = "remote.log.storage.delete.restored.enable", .type = OPTION_BOOLEAN, .scope = OPTION_DYNAMIC, .value = "false",
     .doc = "Whether a restored cluster deletes the objects of the original one when they expire. Set it only when the original is gone for good."},
};
/* clang-format on */
const size_t tier_option_count = countof(tier_options);
