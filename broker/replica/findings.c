/* findings.c - what lies in the data directories when a broker starts; see replicas.h. */
#include "broker/replica/replicas.h"

#include <stdio.h>
#include <stdlib.h>

static const char metadata_topic[] = "__cluster_metadata-0";

struct finding {
    struct replicas *replicas;
    struct log_dir *dir;
    bool trusted;
    enum err err; /* Something in it could not be seen. The disk is not to blame. */
};

/* Which of two logs of one replica knows more? As in an election, the later epoch counts first. */
static bool knows_more(const struct plog *a, const struct plog *b)
{
    if (!a || !b)
        return a != NULL;
    int32_t epoch_a = epochs_last(&a->epochs), epoch_b = epochs_last(&b->epochs);
    return epoch_a != epoch_b ? epoch_a > epoch_b : a->end_offset > b->end_offset;
}

/* A crash at the end of a move left both: see move.c. */
static void keep_one(struct replicas *replicas, struct partition *first, struct partition *second)
{
    char name[PARTITION_NAME];
    struct partition *kept = knows_more(second->log, first->log) ? second : first;
    struct partition *other = kept == first ? second : first;
    struct log_dir *dir = other->dir;
    struct partition_key key = {kept->topic_id, kept->index};
    int64_t start = other->log ? other->log->start_offset : 0;
    if (kept->log && start > kept->log->start_offset && start <= kept->log->end_offset)
        plog_cut_start(kept->log, start); /* What was deleted there does not come back. */
    snprintf(name, sizeof name, "%s-%d", kept->topic, kept->index);
    log_event(replicas->logger, LOG_WARN, "replica", "a replica lies in two directories; one of them goes",
              "replica=%s kept=%s removed=%s", name, kept->dir->path, dir->path);
    partition_close(other);
    map_put(&replicas->partitions, &key, sizeof key, kept);
    replicas_note_gone(replicas, name);
    if (!dir->failed)
        replicas_set_aside(replicas, dir, name, false);
}

/* An empty log would take the place of one that is passed over. */
static void note_unseen(struct finding *finding, enum err err)
{
    finding->trusted = false;
    if (err_may_pass(err))
        finding->err = err;
    else
        replicas_dir_failed(finding->replicas, finding->dir, err);
}

/* There may be more logs than descriptors. One that needs no flush can do without, until somebody wants it.
 */
static void put_down(struct partition *partition)
{
    if (partition->log && partition->dir->clean)
        plog_close_files(partition->log);
}

static void find_partition(void *context, const char *name)
{
    struct finding *finding = context;
    struct replicas *replicas = finding->replicas;
    char path[SEGMENT_PATH_MAX], *end;
    const char *dash = strrchr(name, '-');
    snprintf(path, sizeof path, "%s/%s", finding->dir->path, name);
    if (!dash || dash == name || strcmp(name, metadata_topic) == 0)
        return;
    if (strcmp(dash, "-delete") == 0 && strchr(name, '.')) {
        replicas_remove_later(replicas, path, 0);
        return;
    }
    if (strcmp(dash, "-future") == 0 && strchr(name, '.')) { /* It begins anew once its log is known. */
        char wanted[PARTITION_NAME];
        snprintf(wanted, sizeof wanted, "%.*s", (int)(strrchr(name, '.') - name), name);
        replicas_want_dir(replicas, wanted, finding->dir);
        replicas_remove_later(replicas, path, 0);
        return;
    }
    long index = strtol(dash + 1, &end, 10);
    struct uuid id;
    if (finding->dir->failed || finding->err || *end || end == dash + 1)
        return;
    enum err err = partition_metadata_read(finding->dir->disk, path, &id);
    if (err && err != ERR_CORRUPT)
        note_unseen(finding, err);
    if (err || uuid_is_zero(id))
        return;
    struct partition *twin = replicas_find(replicas, id, (int32_t)index);
    struct partition *partition =
        partition_add(replicas, finding->dir, (struct str){name, (int32_t)(dash - name)}, id, (int32_t)index);
    err = partition_open_log(partition);
    finding->trusted &= !err;
    if (err == ERR_IO)
        replicas_dir_failed(replicas, finding->dir, err);
    put_down(partition);
    if (twin)
        keep_one(replicas, twin, partition);
}

enum err replicas_init(struct replicas *replicas, bool *trusted, struct buf *why)
{
    struct finding finding = {.replicas = replicas, .trusted = true};
    list_init(&replicas->touched);
    list_init(&replicas->isr_queue);
    scrubbing_init(replicas);
    replicas->lag_ms = config_int(replicas->settings->config, "replica.lag.time.max.ms");
    for (size_t i = 0; i < replicas->dirs.count && !finding.err; i++) {
        finding.dir = replicas->dirs.items[i];
        finding.trusted &= finding.dir->clean;
        if (finding.dir->failed)
            continue;
        enum err err =
            finding.dir->disk->ops->list(finding.dir->disk, finding.dir->path, find_partition, &finding);
        if (err)
            note_unseen(&finding, err);
    }
    if (finding.err)
        buf_printf(
            why,
            "%s: cannot see which replicas are here: %s. Allow this process more open files: ulimit -n, or "
            "LimitNOFILE= of a service",
            finding.dir->path, err_text(finding.err));
    replicas_start_jobs(replicas);
    *trusted = finding.trusted;
    return finding.err;
}

void replicas_drop_strays(struct replicas *replicas)
{
    struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        const struct topic *topic = image_topic_by_id(replicas->settings->image, partition->topic_id);
        if (topic && partition->index < topic->partition_count &&
            ids_has(&topic->partitions[partition->index].replicas, replicas->node_id))
            continue;
        log_event(replicas->logger, LOG_WARN, "replica", "removed a replica that the cluster does not know",
                  "topic=%s partition=%d", partition->topic, partition->index);
        partition_remove(partition);
    }
    replicas->settled = true;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        if (partition->damaged && partition->state.replicas.count == 1)
            log_event(
                replicas->logger, LOG_ERROR, "replica",
                "the only replica of a partition is damaged, and stays offline. To go on with the records "
                "in front of the damage: kafka-leader-election --election-type unclean",
                "topic=%s partition=%d", partition->topic, partition->index);
        struct log_dir *dir = replicas_wanted_dir(replicas, partition->topic, partition->index);
        if (dir && partition->log)
            partition_start_move(partition, dir);
    }
}
