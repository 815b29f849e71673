/* uploads.c - what the uploads of tiered storage and of the backup share; see remote.h. */
#include "broker/services/remote/task.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/wall_clock.h"
#include "common/minmax.h"

enum { TURN_SECONDS = 2, TURN_BYTES_MIN = 1 << 20 };

static int64_t setting(const struct remote_store *remote, const char *name)
{
    return broker_setting_int(&remote->view->settings, name);
}

/* A segment that took a minute of the quota would make all other partitions wait for that long. */
int32_t remote_upload_bytes_max(const struct remote_store *remote)
{
    int64_t most = setting(remote, "remote.log.segment.bytes");
    int64_t quota = setting(remote, "remote.log.manager.copy.max.bytes.per.second");
    quota = max_of(quota, TURN_BYTES_MIN / TURN_SECONDS);
    return (int32_t)(quota < most / TURN_SECONDS ? quota * TURN_SECONDS : most);
}

void remote_describe_upload(const struct remote_store *remote, const struct partition *partition,
                            struct tier_upload *upload)
{
    const struct plog *log = partition->log;
    struct env *env = remote->runtime->env;

    for (size_t i = 0; i < log->epochs.list.count; i++)
        vec_push(&upload->epochs.list, log->epochs.list.items[i]);
    upload->disk = log->disk;
    plog_snapshot_path(log, upload->slice.base, upload->snapshot_path);
    int64_t keep_ms = span_of(setting(remote, "producer.id.expiration.ms"));
    upload->forget_before_ms = wall_clock_for_retention(partition->replicas, keep_ms) - keep_ms;
    upload->promoted_epoch = log->config.promoted_epoch;
    upload->chunk_bytes = (int32_t)setting(remote, "remote.log.chunk.bytes");
    upload->page_segments = (int32_t)setting(remote, "remote.log.index.page.segments");

    int64_t stamp_ms = replicas_stamp(partition->replicas);
    upload->name.generation = image_tier_generations(remote->view->image).ids[0];
    upload->name.leader_epoch = partition->state.leader_epoch;
    upload->name.uploaded_ms = max_of(stamp_ms, 0);
    env->ops->random(env, &upload->name.id, sizeof upload->name.id);
}

void remote_on_local_fault(struct partition *partition, enum err err, int64_t offset, bool is_first)
{
    if (is_first)
        log_event(partition->replicas->logger, LOG_ERROR, "tier",
                  "cannot read a local segment for its upload; retrying",
                  "topic=%s partition=%d offset=%lld error=\"%s\"", partition->topic, partition->index,
                  (long long)offset, err_text(err));

    if (err == ERR_IO)
        partition_fail_dir(partition, err);
    else if (!err_may_pass(err))
        partition_suspect(partition, offset, offset + 1);
}
