/* backups.c - a store that hides objects, and uploads and restores that fail; see script.h. */
#include "tests/sim/script/script.h"

#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/tier/store.h"

enum { UPLOAD_MS = 500, FAULT_MS = 5000, SLOW_CALL_US = 150000 };

void script_plan_backup(struct plan *plan, struct prng *prng)
{
    plan->features |= FEATURE_BIT(WITH_BACKUP);
    plan_add_backup(plan, prng);
    plan->backup.start = BACKUP_IN_ALL_FILES;
    plan->backup.switches = false;
    plan->tier.upload_ms = UPLOAD_MS;
    plan->tier.faults.error_percent = plan->tier.faults.slow_percent = plan->tier.faults.outage_percent = 0;
}

static void catch_up(struct script_run *run)
{
    script_mend(run);
    run->get_well(run->world);
    backup_catch_up(run->world, run->get_well);
}

static void hide_objects(struct script_run *run, enum store_view view)
{
    catch_up(run);
    store_set_view(run->world, view);
    process_kill(script_leader(run, SCRIPT_TOPIC));
    script_write(run, FAULT_MS);

    store_set_view(run->world, STORE_WHOLE);
    catch_up(run);
}

static void fail_gets(struct script_run *run)
{
    hide_objects(run, STORE_ONLY_LISTS);
}

static void unmount_store(struct script_run *run)
{
    hide_objects(run, STORE_LOOKS_EMPTY);
}

static void lose_claims(struct script_run *run)
{
    catch_up(run);
    store_set_view(run->world, STORE_LACKS_CLAIMS);
    while (image_tier_generations(brokers_image(run->world)).count < 2)
        script_retry(run, "a new generation in the store");

    store_set_view(run->world, STORE_WHOLE);
    script_configure(run, RESOURCE_BROKER, "", "remote.log.storage.delete.restored.enable=true");
    script_write(run, 2 * (int64_t)UPLOAD_MS);
    catch_up(run);
}

/* ---- shutdowns ---- */

static void stop_from(struct script_run *run, int first)
{
    struct world *world = run->world;
    for (int i = first; i <= world->plan.nodes; i++) {
        world->machines[i].stays_down = true;
        broker_stop(&world->machines[i]);
    }

    for (int i = first; i <= world->plan.nodes; i++)
        while (world->machines[i].process)
            script_retry(run, "a controlled shutdown");
}

static void stop_all(struct script_run *run)
{
    if (world_draw(run->world, 2))
        stop_from(run, SCRIPT_CONTROLLER + 1);
    stop_from(run, SCRIPT_CONTROLLER);
}

static void start_all(struct script_run *run)
{
    struct world *world = run->world;
    world->plan.tier.faults.call_us = SLOW_CALL_US / 100;
    for (int i = 1; i <= world->plan.nodes; i++) {
        world->machines[i].stays_down = false;
        timer_set(&world->events, &world->machines[i].start, world->now_us + 1);
    }
    catch_up(run);
}

static void plan_small_segments(struct plan *plan, struct prng *prng)
{
    script_plan_backup(plan, prng);
    plan->tier.segment_bytes = 1000;
    plan->segment_bytes = 2000;
    plan->pause_ms = 20;
}

static void fail_local_reads(struct script_run *run)
{
    catch_up(run);
    run->world->plan.tier.faults.call_us = SLOW_CALL_US;
    script_write(run, 2 * (int64_t)UPLOAD_MS);
    script_fail_reads(run, SCRIPT_TOPIC);
    script_write(run, 2 * (int64_t)UPLOAD_MS);

    stop_all(run);
    backup_restore(run->world, RESTORE_ANY);
    start_all(run);
}

/* The producer goes on, and slow links bring its records to the followers late. */
static void lose_last_uploads(struct script_run *run)
{
    struct world *world = run->world;
    catch_up(run);
    script_write(run, UPLOAD_MS);
    int64_t since_us = world->now_us;

    for (int i = SCRIPT_CONTROLLER + 1; i <= world->plan.nodes; i++)
        world->links[script_leader(run, SCRIPT_TOPIC)->number][i].slow_us = world_between(world, 1, 300000);
    world->quiet = false;
    stop_all(run);
    world->quiet = true;
    backup_restore(world, RESTORE_SHUT_DOWN);

    store_hide_segments(world, since_us);
    backup_restore(world, RESTORE_DAMAGED);
    store_hide_segments(world, 0);
    start_all(run);
}

static void plan_short_retention(struct plan *plan, struct prng *prng)
{
    plan_small_segments(plan, prng);
    plan->features |= FEATURE_BIT(WITH_RETENTION);
    plan->trim = true;
    plan->retention_bytes = -1;
    plan->retention_ms = UPLOAD_MS + (int64_t)prng_below(prng, FAULT_MS / 2);
}

static void expire_during_last_uploads(struct script_run *run)
{
    run->world->plan.tier.faults.call_us = SLOW_CALL_US;
    script_write(run, world_between(run->world, UPLOAD_MS, FAULT_MS));

    stop_all(run);
    backup_restore(run->world, RESTORE_ANY);
    start_all(run);
}

static void fail_restore_writes(struct script_run *run)
{
    enum { RESTORES = 10 };
    catch_up(run);

    for (int i = 0; i < RESTORES; i++)
        backup_restore(run->world, RESTORE_REPEATED);
}

static void plan_compacted(struct plan *plan, struct prng *prng)
{
    script_plan_backup(plan, prng);
    plan->compact = true;
    plan->keys = plan->batch_max = 1;
    plan->pause_ms = 20;
    plan->cleaner_ms = 200;
    plan->segment_bytes = 2000;
}

/* A follower copies a log that is compacted beyond the base. It has a gap where the base ends, and leads. */
static void lead_with_gap(struct script_run *run)
{
    enum { STEP_MS = 1500 };
    struct machine *follower = script_follower(run, SCRIPT_TOPIC);
    script_isolate(follower);
    script_write(run, 2 * (int64_t)STEP_MS);
    script_pause(run, STEP_MS);

    script_configure(run, RESOURCE_TOPIC, SCRIPT_TOPIC, "min.compaction.lag.ms=3600000");
    script_write(run, STEP_MS);
    script_pause(run, STEP_MS);
    store_set_dead(run->world, true);
    script_configure(run, RESOURCE_TOPIC, SCRIPT_TOPIC, "segment.bytes=1048576");
    script_configure(run, RESOURCE_TOPIC, SCRIPT_TOPIC, "min.compaction.lag.ms=0");
    script_pause(run, STEP_MS);

    script_configure(run, RESOURCE_TOPIC, SCRIPT_TOPIC, "cleanup.policy=compact,delete");
    script_mend(run);
    script_pause(run, FAULT_MS);
    script_elect(run, SCRIPT_TOPIC);
    store_set_dead(run->world, false);
    script_delete_first(run, SCRIPT_TOPIC);
    catch_up(run);
}

const struct script backup_scripts[] = {
    {"store-gets-miss", fail_gets, script_plan_backup, NULL},
    {"store-looks-empty", unmount_store, script_plan_backup, NULL},
    {"store-lacks-claims", lose_claims, script_plan_backup, NULL},
    {"upload-unreadable", fail_local_reads, plan_small_segments, NULL},
    {"last-uploads-lost", lose_last_uploads, script_plan_backup, NULL},
    {"last-uploads-expire", expire_during_last_uploads, plan_short_retention, NULL},
    {"restore-repeated", fail_restore_writes, script_plan_backup, NULL},
    {"base-ends-in-gap", lead_with_gap, plan_compacted, NULL},
    {0},
};
