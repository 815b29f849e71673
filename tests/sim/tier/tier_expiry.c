/*
 * tier_expiry.c - see tier_expiry.h.
 *
 *   O4  a partition's start passes only batches that retention.ms or retention.bytes has expired, or that a
 *       client has asked to delete; with O1 and O2, no other segment leaves the store
 *   O5  a replica's local start passes only those of O4, and batches that local.retention.* has expired; not
 *       checked in a partition with bit rot, or on a mirror's followers
 */
#include "tests/sim/tier/tier_expiry.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/node/mistakes.h"

#include <stdlib.h>

enum { AS_TOTAL = -2, DEFAULT_RETENTION_MS = 7 * 24 * 3600 * 1000 };

struct retention {
    int64_t ms, bytes; /* A negative one sets no limit. */
};

struct tier_configs {
    int64_t replaced_at; /* The offset of the metadata batch that changed them. */
    bool uploads;
    struct retention total, local;
};

struct sized_batch {
    int64_t next, max_timestamp;
    int64_t bytes_through; /* The size of this batch and all before it. */
};

struct replica_seen {
    bool is_known, leads;
    int64_t start, end;
    uint32_t cuts;
    int64_t bytes;         /* The size that its log would have if nothing had been deleted. */
    int64_t applied;       /* Its node's offset in the metadata. */
    int64_t wall_ahead_ms; /* Its machine's clock minus the world's. */
    int64_t agreed_ms;     /* The time that its node took from the voters. */
};

struct tier_expiry {
    const struct world *world;
    struct place place;
    VEC(struct tier_configs) configs; /* The oldest first. */
    VEC(struct sized_batch) batches;  /* The committed ones. */
    int64_t max_timestamp;
    struct replica_seen replicas[MACHINES_MAX + 1];
    int64_t start_max, local_start_max;
    int64_t skipped_max; /* What start_max was when a replica last did not have to wait for uploads. */
};

static void raise_to(int64_t *value, int64_t least)
{
    if (*value < least)
        *value = least;
}

struct tier_expiry *tier_expiry_new(const struct world *world, struct place place)
{
    struct tier_expiry *expiry = mem_zalloc(sizeof *expiry);
    expiry->world = world;
    expiry->place = place;
    return expiry;
}

void tier_expiry_free(struct tier_expiry *expiry)
{
    vec_free(&expiry->configs);
    vec_free(&expiry->batches);
    mem_free(expiry);
}

/* ---- configs ---- */

static int64_t config_or(const struct tier_expiry *expiry, const char *key, int64_t otherwise)
{
    const struct image *image = brokers_image(expiry->world);
    const struct topic *topic = image_topic_by_id(image, expiry->place.topic_id);
    const char *text = topic ? image_config(image, RESOURCE_TOPIC, str_of(topic->name), key) : NULL;
    if (!text)
        return otherwise;
    return strcmp(text, "true") == 0 ? 1 : strtoll(text, NULL, 10);
}

static int64_t local_limit(int64_t local, int64_t total)
{
    bool exceeds_total = total >= 0 && (local < 0 || local > total);
    return local == AS_TOTAL || exceeds_total ? total : local;
}

static void load_configs(struct tier_expiry *expiry)
{
    const struct plan *plan = &expiry->world->plan;
    struct tier_configs configs = {.replaced_at = INT64_MAX};
    if (expiry->configs.count && vec_last(&expiry->configs).replaced_at == INT64_MAX)
        return;

    configs.uploads =
        config_or(expiry, "remote.storage.enable", 0) && !config_or(expiry, "remote.log.copy.disable", 0);
    configs.total.ms =
        config_or(expiry, "retention.ms", plan->trim ? plan->retention_ms : DEFAULT_RETENTION_MS);
    configs.total.bytes = config_or(expiry, "retention.bytes", plan->trim ? plan->retention_bytes : -1);

    configs.local = configs.total;
    if (configs.uploads) {
        configs.local.ms =
            local_limit(config_or(expiry, "local.retention.ms", plan->tier.local_ms), configs.total.ms);
        configs.local.bytes = local_limit(config_or(expiry, "local.retention.bytes", plan->tier.local_bytes),
                                          configs.total.bytes);
    }
    vec_push(&expiry->configs, configs);
}

void tier_expiry_on_config(struct tier_expiry *expiry)
{
    int64_t offset = expiry->world->truth->metadata.end;
    if (expiry->configs.count && vec_last(&expiry->configs).replaced_at == offset)
        return; /* No node applies a part of a batch. */

    load_configs(expiry);
    vec_last(&expiry->configs).replaced_at = offset;
}

/* ---- batches ---- */

/* How many batches lie wholly below `offset`. */
static size_t count_below(const struct tier_expiry *expiry, int64_t offset)
{
    size_t low = 0, high = expiry->batches.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (expiry->batches.items[middle].next <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void tier_expiry_truncate(struct tier_expiry *expiry, int64_t offset)
{
    expiry->batches.count = count_below(expiry, offset);
    memset(expiry->replicas, 0, sizeof expiry->replicas);
}

/* P1 and P10 check that what is below a high watermark is committed. */
static void note_batches(struct tier_expiry *expiry, const struct machine *machine,
                         const struct partition *partition)
{
    struct sized_batch last = expiry->batches.count ? vec_last(&expiry->batches) : (struct sized_batch){0};
    int64_t watermark = partition->isr.high_watermark;
    struct log_walk walk;
    if (watermark <= last.next)
        return;

    log_walk_init(&walk, machine, partition->log, last.next);
    while (log_walk_next(&walk) && walk.batch.base_offset < watermark) {
        last = (struct sized_batch){batch_next_offset(&walk.batch), walk.batch.max_timestamp,
                                    last.bytes_through + walk.batch.size};
        vec_push(&expiry->batches, last);
        raise_to(&expiry->max_timestamp, last.max_timestamp);
    }
}

/* As in Kafka, batches above the high watermark count towards retention.bytes. */
static int64_t bytes_ever(const struct tier_expiry *expiry, const struct machine *machine,
                          const struct partition *partition)
{
    size_t count = count_below(expiry, partition->isr.high_watermark);
    int64_t bytes = count ? expiry->batches.items[count - 1].bytes_through : 0;
    struct log_walk walk;

    log_walk_init(&walk, machine, partition->log, partition->isr.high_watermark);
    while (log_walk_next(&walk))
        bytes += walk.batch.size;
    return bytes;
}

/* ---- limits ---- */

static int64_t wall_of(const struct tier_expiry *expiry, const struct replica_seen *seen)
{
    return expiry->world->now_us / 1000 + seen->wall_ahead_ms;
}

static void pass_expired(const struct tier_expiry *expiry, const struct replica_seen *seen,
                         struct retention retention, int64_t *offset)
{
    for (size_t i = count_below(expiry, *offset); i < expiry->batches.count; i++) {
        const struct sized_batch *batch = &expiry->batches.items[i];
        bool is_old = retention.ms >= 0 && wall_of(expiry, seen) - batch->max_timestamp > retention.ms;
        bool is_excess = retention.bytes >= 0 && seen->bytes - batch->bytes_through >= retention.bytes;
        if (!is_old && !is_excess)
            return;
        *offset = batch->next;
    }
}

static void raise_limits(struct tier_expiry *expiry, const struct machine *machine)
{
    const struct replica_seen *seen = &expiry->replicas[machine->number];
    /* A local segment with a timestamp in the future expires by its file's time, if files have one. */
    bool goes_by_files = machine->disk.wall_ms && expiry->max_timestamp > wall_of(expiry, seen);
    /* The node judges that by the agreed time, which can be behind its own clock. */
    bool is_future_by_voters = machine->disk.wall_ms && expiry->max_timestamp > seen->agreed_ms;

    for (size_t i = expiry->configs.count;
         i-- > 0 && expiry->configs.items[i].replaced_at >= seen->applied;) {
        const struct tier_configs *configs = &expiry->configs.items[i];
        if (seen->leads || !configs->uploads)
            pass_expired(expiry, seen, configs->total, &expiry->start_max);
        if (!configs->uploads)
            expiry->skipped_max = expiry->start_max;

        raise_to(&expiry->local_start_max, expiry->start_max);
        pass_expired(expiry, seen, configs->local, &expiry->local_start_max);
        if (configs->local.ms < 0 || seen->start <= expiry->local_start_max)
            continue;
        if (goes_by_files ||
            excused(is_future_by_voters, "O5: a timestamp is in the future by the agreed time"))
            raise_to(&expiry->local_start_max, seen->start);
    }
}

void tier_expiry_permit(struct tier_expiry *expiry, int64_t offset)
{
    raise_to(&expiry->start_max, offset);
}

/* A node that died in the middle of an iteration may have deleted records in it, and told its followers. */
static void raise_for_dead_nodes(struct tier_expiry *expiry)
{
    for (int i = 1; i <= expiry->world->plan.nodes; i++)
        if (expiry->replicas[i].is_known && !expiry->world->machines[i].process)
            raise_limits(expiry, &expiry->world->machines[i]);
}

void tier_expiry_watch(struct tier_expiry *expiry, const struct machine *machine,
                       const struct partition *partition)
{
    struct replica_seen *seen = &expiry->replicas[machine->number];
    const struct plog *log = partition->log;
    int64_t applied = broker_node(machine)->view.image->next_offset;
    bool leads = partition->role == PARTITION_LEADER;
    load_configs(expiry);
    note_batches(expiry, machine, partition);

    /* A log that restarts after the remote segments has not applied retention. O1 limits its start. */
    if (log->start_offset > seen->end || log->cuts > seen->cuts)
        raise_to(&expiry->local_start_max, log->start_offset);
    if (log->start_offset > seen->start)
        raise_for_dead_nodes(expiry);
    if (log->end_offset != seen->end)
        raise_to(&seen->bytes, bytes_ever(expiry, machine, partition));

    /* Only on a full disk may a node that has restarted go by older configs than it has known. */
    if (!seen->is_known || (machine->flaw.struck && applied < seen->applied))
        seen->applied = applied;
    seen->is_known = true;
    seen->leads |= leads;
    seen->start = log->start_offset;
    seen->end = log->end_offset;
    seen->cuts = log->cuts;
    seen->wall_ahead_ms = mistakes_wall_ms(machine) - expiry->world->now_us / 1000;
    seen->agreed_ms = replicas_wall(partition->replicas);
    raise_limits(expiry, machine);

    seen->leads = leads;
    raise_to(&seen->applied, applied);
}

/* ---- checks ---- */

bool tier_expiry_may_skip_upload(const struct tier_expiry *expiry, int64_t offset)
{
    return offset <= expiry->skipped_max;
}

void tier_expiry_check_start(const struct tier_expiry *expiry, int64_t start)
{
    if (start > expiry->start_max)
        world_fail(expiry->world, "O4", "%s: its start moves to %lld; retention and DeleteRecords allow %lld",
                   truth_name(expiry->world, expiry->place), (long long)start, (long long)expiry->start_max);
}

/* A corrupt local segment may be dropped once it is in the store. */
void tier_expiry_check_local(const struct tier_expiry *expiry, const struct machine *machine)
{
    int64_t start = expiry->replicas[machine->number].start;
    if (start > expiry->local_start_max &&
        !excused(rot_was_in(expiry->world, expiry->place), "O5: the partition has had bit rot"))
        world_fail(expiry->world, "O5", "%s: the log of %s starts at %lld; local retention allows %lld",
                   truth_name(expiry->world, expiry->place), machine->host, (long long)start,
                   (long long)expiry->local_start_max);
}
