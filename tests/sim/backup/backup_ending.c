/* backup_ending.c - what the backup of a healed cluster has to achieve; see backup.h. */
#include "broker/base/metadata/store_holds.h"
#include "broker/node/node_remote.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/tier/store.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/tier/tier_holds.h"

enum { STEP_US = 200000, APART_US = 5000, WRITING_US = 1500000, PATIENCE_US = 120000000 };
enum { SEGMENT_BYTES_MIN = 1000, LAST_PROGRESS_MS = 1000 };

/* Has the base caught up with the compaction and the deletions of the leader's log? */
static bool follows_leader(const struct world *world, const struct topic *topic, int32_t index,
                           struct buf *why)
{
    struct backup_state state = image_backup_state(brokers_image(world), str_of(topic->name), index);
    int32_t leader = topic->partitions[index].leader;
    const struct node *node = leader > 0 ? broker_node(&world->machines[leader]) : NULL;
    const struct partition *partition = node ? replicas_find(&node->replicas, topic->id, index) : NULL;
    if (!partition || !partition->log) {
        buf_printf(why, "%s-%d has no leader", topic->name, index);
        return false;
    }

    const struct plog *log = partition->log;
    int64_t base_start =
        tier_segment_count(&state.base.segments) ? state.base.segments.start : state.base.end;
    bool is_compacted =
        log->clean_offset <= log->start_offset || log->clean_offset <= state.base.clean_offset;
    if (backup_end(&state) != log->end_offset || base_start < log->start_offset || !is_compacted)
        buf_printf(
            why,
            "%s-%d is from %lld to %lld and compacted to %lld, and its backup from %lld to %lld and to %lld",
            topic->name, index, (long long)log->start_offset, (long long)log->end_offset,
            (long long)log->clean_offset, (long long)base_start, (long long)backup_end(&state),
            (long long)state.base.clean_offset);
    else if (backup_has_next(&state) || state.restarted_ms)
        buf_printf(why, "%s-%d keeps an earlier base", topic->name, index);
    else if (state.base.taken_ms + cut_margin_ms(world->plan.tier.upload_ms) >=
             image_restore_point(brokers_image(world)).cut_ms)
        buf_printf(why, "%s-%d has begun again since the restore point", topic->name, index);
    return !why->size;
}

static bool has_caught_up(const struct world *world, int64_t wanted_ms, struct buf *why)
{
    const struct image *image = brokers_image(world);
    struct restore_point point = image_restore_point(image);
    const struct topic *topic;
    if (world->truth->backup->switched_ms > wanted_ms)
        wanted_ms = world->truth->backup->switched_ms;

    if (point.cut_ms <= wanted_ms + world->plan.skew_ms || point.uncovered) {
        topic = image_topic_by_id(image, point.topic_id);
        buf_printf(why, "the restore point is %lld, with %lld partitions uncovered and the limit %d in %s-%d",
                   (long long)point.cut_ms, (long long)point.uncovered, (int)point.limit,
                   topic ? topic->name : "", point.index);
        return false;
    }

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count && image_is_backed_up(image, str_of(topic->name)); i++)
            if (!follows_leader(world, topic, i, why))
                return false;
    return backup_has_deleted_replaced(world, why);
}

int64_t backup_end_sum(const struct world *world)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic;
    int64_t sum = 0;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct backup_state state = image_backup_state(image, str_of(topic->name), i);
            sum += backup_end(&state);
        }
    return sum;
}

static int64_t sum_over_leaders(const struct world *world, int64_t (*value_of)(const struct partition *))
{
    const struct partition *partition;
    int64_t sum = 0;

    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);)
            sum += partition->log && partition->role == PARTITION_LEADER ? value_of(partition) : 0;
    }
    return sum;
}

/* A new base waits for a running compaction, which takes minutes on the slowest disks. */
static int64_t swaps_of(const struct partition *partition)
{
    return partition->log->swaps;
}

static int64_t user_log_end(const struct partition *partition)
{
    return partition->internal ? 0 : partition->log->end_offset;
}

/* A request may still append after the clients have stopped, and the restore point has to pass that too. */
static void follow_appends(const struct world *world, int64_t *end_sum, int64_t *wanted_ms)
{
    int64_t sum = sum_over_leaders(world, user_log_end);
    if (sum != *end_sum)
        *wanted_ms = world_wall_ms(world);
    *end_sum = sum;
}

void backup_catch_up(struct world *world, void (*get_well)(struct world *world))
{
    int64_t wanted_ms = world_wall_ms(world);
    int64_t until_us = world->now_us + PATIENCE_US;
    int64_t first_until_us = until_us;
    int64_t most_uploaded = 0;
    struct buf why = {0};
    if (!world->truth->backup)
        return;

    if (image_store_holds(brokers_image(world)))
        tier_holds_await_end(world);

    int64_t end_sum = sum_over_leaders(world, user_log_end);
    world_say(world, "--- the backup has to catch up");
    for (; !has_caught_up(world, wanted_ms, &why); why.size = 0) {
        /* Some plans upload 1,000 bytes at a time. A backup that keeps beginning again makes no progress. */
        int64_t uploaded = backup_end_sum(world) + sum_over_leaders(world, swaps_of);
        if (uploaded > most_uploaded) {
            most_uploaded = uploaded;
            until_us = world->now_us + PATIENCE_US;
        }

        if (world->now_us > until_us)
            world_fail(world, "P15", "the backup does not catch up: %.*s", WHY_ARG(why));
        if (world->now_us > first_until_us)
            excuses_note("P15: the backup got more time to catch up while it made progress");
        world_run(world, world->now_us + STEP_US);
        follow_appends(world, &end_sum, &wanted_ms);
    }

    buf_free(&why);
    backup_restore(world, RESTORE_CAUGHT_UP);
    get_well(world);
}

/* ---- a controlled shutdown ---- */

/* With the smallest segments, steady uploads may take longer than remote.backup.shutdown.timeout.ms. */
static bool lacks_time(const struct machine *machine)
{
    const struct node *node = broker_node(machine);
    if (!node || machine->world->plan.tier.segment_bytes > SEGMENT_BYTES_MIN)
        return false;

    const struct closing *closing = &node->remote->backups.closing;
    int64_t timeout_ms = broker_setting_int(&node->view.settings, "remote.backup.shutdown.timeout.ms");
    return closing->phase == CLOSING_DONE &&
           !(list_empty(&closing->waiting) && list_empty(&closing->running)) &&
           closing->progress_ms - closing->begun_ms >= timeout_ms - LAST_PROGRESS_MS;
}

/* Returns whether all brokers that have ended meanwhile had the time for their last uploads. */
static bool await_stop(struct world *world, const struct machine *machine)
{
    bool could_upload = true;
    for (int64_t until_us = world->now_us + PATIENCE_US; machine->process;) {
        if (world->now_us > until_us)
            world_fail(world, "P15", "%s does not end its controlled shutdown", machine->host);

        bool lacked[MACHINES_MAX + 1] = {false};
        for (int i = 1; i <= world->plan.nodes; i++)
            lacked[i] = lacks_time(&world->machines[i]);
        world_run(world, world->now_us + STEP_US / 10);
        for (int i = 1; i <= world->plan.nodes; i++)
            could_upload &= !lacked[i] || world->machines[i].process;
    }
    return could_upload;
}

/* The clients go on meanwhile. Returns what await_stop() does. */
static bool stop_all(struct world *world, struct prng *prng)
{
    int nodes = world->plan.nodes;
    int first = (int)prng_below(prng, (uint64_t)nodes);
    bool is_at_once = prng_below(prng, 2);
    bool could_upload = true;
    world_say(world, "--- all nodes are shut down %s", is_at_once ? "at once" : "one after another");

    for (int i = 0; i < nodes; i++) {
        struct machine *machine = &world->machines[1 + (first + i) % nodes];
        machine->stays_down = true;
        if (world->plan.backup.seed >> 1 & 1) /* A single error must not cost a shutdown its records. */
            store_fail_last_upload(machine);
        broker_stop(machine);
        if (is_at_once)
            world_run(world, world->now_us + (int64_t)prng_below(prng, APART_US));
        else
            could_upload &= await_stop(world, machine);
    }

    for (int i = 1; i <= nodes; i++)
        could_upload &= await_stop(world, &world->machines[i]);

    /* A failed upload that arrived after the next leader's sweep would stay for a day. */
    store_settle(world);
    return could_upload;
}

static void shut_down(struct world *world, struct prng *prng)
{
    world->quiet = false;
    world_run(world, world->now_us + (int64_t)prng_below(prng, WRITING_US));
    bool could_upload = stop_all(world, prng);
    world->quiet = true;
    if (!could_upload)
        excuses_note("V10: steady uploads of the smallest segments outlasted a shutdown");
    backup_restore(world, could_upload ? RESTORE_SHUT_DOWN : RESTORE_ANY);

    for (int i = 1; i <= world->plan.nodes; i++) {
        world->machines[i].stays_down = false;
        timer_set(&world->events, &world->machines[i].start, world->now_us + 1);
    }
}

void backup_ending(struct world *world, void (*get_well)(struct world *world))
{
    struct backup_truth *truth = world->truth->backup;
    if (!truth)
        return;

    if (world->plan.backup.shuts_down) {
        shut_down(world, &truth->prng);
        tier_expect_sweep(world, get_well);
    }
    backup_catch_up(world, get_well);
}
