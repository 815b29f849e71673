/* scenario.c - see scenario.h. */
#include "tests/sim/scenario.h"

#include "tests/sim/broker.h"
#include "tests/sim/client.h"

#include <stdio.h>
#include <stdlib.h>

/* One node, which writes and reads a topic for two seconds, and nothing goes wrong by chance. */
static const struct plan usual = {
    .controllers = 1,
    .brokers = 1,
    .nodes = 1,
    .producers = 1,
    .readers = 1,
    .clients = 3,
    .topics = 1,
    .partitions = 1,
    .replicas = 1,
    .min_isr = 1,
    .segment_bytes = 1 << 20,
    .index_bytes = 500,
    .snapshot_bytes = 20 << 20,
    .fetch_bytes = 1 << 20,
    .heartbeat_ms = 100,
    .session_ms = 500,
    .lag_ms = 500,
    .election_ms = 200,
    .leader_ms = 400,
    .delay_min_us = 100,
    .delay_max_us = 500,
    .sync_min_us = 100,
    .sync_max_us = 1000,
    .turn_min_us = 5,
    .turn_max_us = 10,
    .window = 1 << 20,
    .pause_ms = 50,
    .batch_max = 5,
    .record_max = 100,
    .unpack_max = 1 << 20,
    .disks = 1,
    .chaos_ms = 2000,
};

/* ---- what is different ---- */

static void small_segments(struct plan *plan)
{
    plan->segment_bytes = 2000;
}

static void flushed(struct plan *plan)
{
    plan->flush = true;
    plan->segment_bytes = 2000;
}

static void journaled(struct plan *plan)
{
    flushed(plan);
    plan->features |= FEATURE_BIT(WITH_DURABLE);
    plan->journal_bytes = 64 << 10;
}

static void three_nodes(struct plan *plan)
{
    plan->controllers = plan->brokers = plan->nodes = plan->replicas = 3;
    plan->min_isr = 2;
    plan->segment_bytes = 2000;
}

static void changing_topics(struct plan *plan)
{
    plan->admin = true;
    plan->topics = 2;
    plan->partitions = 2;
    plan->chaos_ms = 6000;
}

static void three_changing(struct plan *plan)
{
    three_nodes(plan);
    changing_topics(plan);
}

static void sharded(struct plan *plan)
{
    three_nodes(plan);
    plan->partitions = 6;
    plan->loops = 2;
    plan->fetchers = 1;
}

static void scrubbed(struct plan *plan)
{
    three_nodes(plan);
    plan->scrub_ms = 300;
}

static void small_snapshots(struct plan *plan)
{
    changing_topics(plan);
    plan->snapshot_bytes = 1500;
}

static void three_snapshots(struct plan *plan)
{
    three_nodes(plan);
    small_snapshots(plan);
}

static void compacted(struct plan *plan)
{
    plan->compact = true;
    plan->keys = 5;
    plan->cleaner_ms = 300;
    plan->segment_bytes = 2000;
    plan->pause_ms = 20;
}

static void grouped(struct plan *plan)
{
    plan->groups = plan->members = 1;
    plan->clients++;
    plan->group_session_ms = 1000;
    plan->rebalance_ms = 3000;
    plan->group_logs = 1;
    plan->chaos_ms = 3000;
}

static void new_protocol(struct plan *plan)
{
    grouped(plan);
    plan->protocols = PROTOCOLS_NEW;
}

static void copied(struct plan *plan)
{
    grouped(plan);
    plan->copiers = 1;
    plan->members++;
    plan->clients++;
    plan->topics++;
    plan->txn_ms = 2000;
    plan->last_epoch = INT16_MAX - 1;
}

static void taken(struct plan *plan)
{
    plan->takers = 1;
    plan->clients++;
    plan->deliveries = 5;
    plan->lock_ms = 1000;
    plan->chaos_ms = 3000;
}

static void two_disks(struct plan *plan)
{
    plan->disks = 2;
    plan->partitions = 2;
    plan->segment_bytes = 2000;
}

/* ---- what happens half way ---- */

static void stop(struct world *world)
{
    broker_stop(&world->machines[1]);
}

static void kill(struct world *world)
{
    process_kill(&world->machines[1]);
}

static void cut_power(struct world *world)
{
    machine_power_off(&world->machines[1]);
}

static void kill_leader(struct world *world)
{
    process_kill(&world->machines[2]);
    process_kill(&world->machines[3]);
}

/* As an operator would: each replica goes to the other directory. */
static void move(struct world *world)
{
    struct machine *machine = &world->machines[1];
    struct node *node = broker_node(machine);
    struct partition *partition;
    for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);) {
        struct log_dir *dir = node->log_dirs.dirs.items[partition->dir == node->log_dirs.dirs.items[0]];
        char name[100];
        if (!partition->log || dir->failed)
            continue;
        snprintf(name, sizeof name, "%s-%d", partition->topic, partition->index);
        replicas_want_dir(&node->replicas, name, dir);
        partition_start_move(partition, dir);
    }
    if (node)
        process_wake(machine->process, 1);
}

const struct scenario scenarios[] = {
    {"produce", NULL, NULL, NULL},
    {"segments", NULL, small_segments, NULL},
    {"flush", NULL, flushed, NULL},
    {"power", NULL, flushed, cut_power},
    {"stop", NULL, small_segments, stop},
    {"kill", NULL, small_segments, kill},
    {"topics", NULL, changing_topics, NULL},
    {"snapshots", NULL, small_snapshots, stop},
    {"compact", NULL, compacted, NULL},
    {"compact-kill", NULL, compacted, kill},
    {"commits", NULL, grouped, NULL},
    {"consumers", NULL, new_protocol, kill},
    {"transactions", NULL, copied, NULL},
    {"transactions-kill", NULL, copied, kill},
    {"shares", NULL, taken, NULL},
    {"replicas", NULL, three_nodes, NULL},
    {"replicas-stop", NULL, three_nodes, stop},
    {"replicas-kill", NULL, three_nodes, kill},
    {"failover", NULL, three_nodes, kill_leader},
    {"scrub", NULL, scrubbed, NULL},
    {"reassign", NULL, three_changing, NULL},
    {"catch-up", NULL, three_snapshots, kill},
    {"second-disk", "/more", two_disks, NULL},
    {"second-disk-kill", "/more", two_disks, kill},
    {"move", NULL, two_disks, move},
    {"move-second", "/more", two_disks, move},
    {"shards", NULL, sharded, NULL},
    {"journal-power", NULL, journaled, cut_power},
    {"journal-kill", NULL, journaled, kill},
};
const int scenario_count = countof(scenarios);

void scenario_plan(const struct scenario *scenario, struct plan *plan)
{
    *plan = usual;
    if (scenario->shape)
        scenario->shape(plan);
}

/* ---- names ---- */

static const char *const kinds[FLAW_KINDS] = {"none", "device", "full", "scarce"};

bool trial_parse(const char *text, struct trial *trial)
{
    char *end;
    uint64_t kind = text[0] == 'm' ? SEED_MIRROR : text[0] == 't' ? SEED_TIERED : 0;
    kind = text[0] == 'a' ? SEED_MIXED : kind;
    kind = kind && text[1] >= '0' && text[1] <= '9' ? kind : 0;
    *trial = (struct trial){.seed = strtoull(text + (kind != 0), &end, 10) | kind, .scenario = -1};
    if (end != text)
        return true;
    size_t size = strcspn(text, ":");
    for (int i = 0; text[size] && i < scenario_count; i++)
        if (strlen(scenarios[i].name) == size && memcmp(scenarios[i].name, text, size) == 0)
            trial->scenario = i;
    text += size + 1;
    for (int i = 0; trial->scenario >= 0 && i < FLAW_KINDS; i++)
        if (strncmp(text, kinds[i], strlen(kinds[i])) == 0) {
            text += strlen(kinds[i]);
            trial->kind = (enum flaw_kind)i;
            trial->lasts = *text == '+';
            trial->at = strtoll(text + trial->lasts + (text[trial->lasts] == ':'), &end, 10);
            return true;
        }
    return false;
}

void trial_print(const struct trial *trial, char text[TRIAL_TEXT])
{
    if (trial->scenario < 0)
        snprintf(text, TRIAL_TEXT, "%s%llu", plan_seed_letter(trial->seed),
                 (unsigned long long)plan_seed_number(trial->seed));
    else
        snprintf(text, TRIAL_TEXT, "%s:%s%s:%lld", scenarios[trial->scenario].name, kinds[trial->kind],
                 trial->lasts ? "+" : "", (long long)trial->at);
}
