/* plan.c - see plan.h. */
#include "tests/sim/plan.h"

#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/settings.h"
#include "protocol/record_batch.h"
#include "tests/sim/excuses.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int64_t pick(struct prng *prng, const int64_t *from, size_t count)
{
    return from[prng_below(prng, count)];
}

#define PICK(...) \
    pick(prng, (const int64_t[]){__VA_ARGS__}, sizeof((const int64_t[]){__VA_ARGS__}) / sizeof(int64_t))

static void draw_cluster(struct plan *plan, struct prng *prng)
{
    static const struct {
        int controllers, brokers, nodes;
    } shapes[] = {{3, 3, 3}, {3, 3, 3}, {3, 3, 3}, {3, 3, 3}, {1, 1, 1},
                  {5, 5, 5}, {3, 3, 6}, {1, 3, 4}, {3, 4, 5}};
    size_t shape = (size_t)prng_below(prng, sizeof shapes / sizeof shapes[0]);
    plan->controllers = shapes[shape].controllers;
    plan->brokers = shapes[shape].brokers;
    plan->nodes = shapes[shape].nodes;
    plan->replicas = plan->brokers < 3 ? plan->brokers : 3;
    plan->min_isr = plan->replicas == 3 ? 2 : 1;
    plan->flush = prng_below(prng, 2);
    plan->segment_bytes = PICK(2000, 4096, 16384, 1 << 20);
    plan->index_bytes = PICK(0, 64, 500, 4096);
    plan->snapshot_bytes = PICK(1500, 4096, 20000, 20 << 20);
    plan->fetch_bytes = PICK(100, 3000, 20000, 1 << 20);
    plan->heartbeat_ms = (int)PICK(100, 500, 2000);
    plan->session_ms = plan->heartbeat_ms * (int)PICK(3, 5);
    plan->lag_ms = (int)PICK(500, 2000, 10000);
    plan->election_ms = (int)PICK(200, 1000);
    plan->leader_ms = plan->election_ms * 2;
}

static void draw_surroundings(struct plan *plan, struct prng *prng)
{
    plan->delay_min_us = PICK(20, 100, 1000);
    plan->delay_max_us = plan->delay_min_us * PICK(2, 5, 20);
    plan->sync_min_us = PICK(50, 500, 5000);
    plan->sync_max_us = plan->sync_min_us * PICK(2, 10, 50);
    plan->turn_min_us = 5;
    plan->turn_max_us = PICK(10, 100, 1000);
    plan->skew_ms = PICK(0, 50, 1800000); /* Records from more than an hour ahead are refused. */
    plan->window = (int)PICK(3000, 65536, 1 << 20);
    plan->split = prng_below(prng, 5) == 0;
}

static void draw_load(struct plan *plan, struct prng *prng)
{
    plan->producers = (int)PICK(1, 2, 3);
    plan->readers = (int)PICK(1, 2);
    plan->clients = plan->producers + plan->readers + 1;
    plan->topics = (int)PICK(1, 2, 3);
    plan->partitions = (int)PICK(1, 2, 4);
    plan->pause_ms = (int)PICK(30, 100, 300);
    plan->batch_max = (int)PICK(1, 5, 20);
    plan->record_max = (int)PICK(10, 100, 1000);
    plan->admin = prng_below(prng, 3) == 0;
}

/* With draws of its own, so that seeds without groups are what they were before there were any. */
static void draw_groups(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x67726f757073;
    if (prng_below(prng, 2))
        return;
    plan->groups = (int)PICK(1, 1, 2);
    plan->members = plan->groups * (int)PICK(1, 2, 3);
    plan->clients += plan->members;
    plan->protocols = (enum protocols)prng_below(prng, 3);
    plan->group_session_ms = (int)PICK(1000, 3000, 6000);
    plan->rebalance_ms = plan->group_session_ms * (int)PICK(3, 5);
    plan->group_logs = (int)PICK(1, 3);
    if (prng_below(prng, 2))
        return;
    plan->copiers = (int)PICK(1, 2, 3);
    plan->members += plan->copiers;
    plan->clients += plan->copiers;
    plan->txn_ms = (int)PICK(2000, 5000, 20000);
    plan->last_epoch = (int)PICK(1, 3, INT16_MAX - 1);
    plan->topics++;
}

/* An application stands still while one of its topics is deleted. */
static void draw_streams(struct plan *plan, struct prng of)
{
    of.state ^= 0x73747265616d73;
    plan->streams = plan->groups && !plan->admin && prng_below(&of, 3) == 0;
    plan->counts = plan->streams && prng_below(&of, 2);
}

static void draw_compaction(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x636c65616e;
    plan->compact = prng_below(prng, 4) == 0;
    plan->keys = (int)PICK(1, 10, 100);
    plan->cleaner_ms = (int)PICK(500, 3000);
}

/* With control records, deletions and compaction somebody else would have to say which records there are. */
static void draw_takers(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x74616b6572;
    if (plan->copiers || plan->admin || plan->compact || prng_below(prng, 2))
        return;
    plan->takers = (int)PICK(1, 2, 4);
    plan->clients += plan->takers;
    plan->deliveries = (int)PICK(5, 10);
    plan->lock_ms = (int)PICK(1000, 5000);
    of.state ^= 0x646c710029;
    plan->dlq = prng_below(prng, 3) == 0;
}

static void draw_codec(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x636f646563;
    plan->codec = (int)PICK(0, 0, 0, 1, 2, 3, 4);
    plan->unpack_max = PICK(1, 500, 1 << 20);
}

/* Share groups get records without their checksums, and could not tell good ones from bad ones. */
static void draw_rot(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x726f74;
    if (plan->replicas < 3 || plan->takers || prng_below(prng, 2))
        return;
    plan->faults[FAULT_ROT] = true;
    plan->scrub_ms = (int)PICK(200, 2000, 10000);
}

static void draw_syncs(struct plan *plan, struct prng of)
{
    of.state ^= 0x73796e63;
    plan->faults[FAULT_SYNC] = prng_below(&of, 3) == 0;
}

/* From false alarms all the time to none at all. */
static void draw_patience(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x68616e67;
    plan->hang_ms = (int)PICK(0, 200, 400, 1200);
}

/* Nobody else can say then which records there have been. */
static void draw_trim(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x7472696d;
    if (plan->groups || plan->takers || plan->compact || prng_below(prng, 2))
        return;
    plan->trim = true;
    plan->retention_bytes = PICK(-1, 0, plan->segment_bytes);
    plan->retention_ms = PICK(-1, 1000, 10000);
}

/* Without power failures, as one replica may be enough for an acknowledgement. */
static void draw_files(struct plan *plan, struct prng of)
{
    of.state ^= 0x66696c65;
    if (plan->min_isr != 2 || prng_below(&of, 8))
        return;
    plan->uneven = !plan_has(plan, WITH_BALANCER); /* That gives nothing to a broker whose file differs. */
    if (!plan->uneven)
        excuses_note("B1: no differing min.insync.replicas beside the balancer");
    plan->min_isr = 1;
}

/* The odd number leaves the seeds of tests/sim/seeds what they were. */
static void draw_garbage(struct plan *plan, struct prng of)
{
    of.state ^= 0x67639e;
    plan->garbage = prng_below(&of, 4) == 0;
}

/* The odd number leaves the seeds of tests/sim/seeds what they were. */
static void draw_disks(struct plan *plan, struct prng of)
{
    of.state ^= 0x6f6cb1e0;
    plan->faults[FAULT_DISK] = plan->min_isr > 1 && prng_below(&of, 3) == 0;
}

/* make swarm LOOPS=4. 0: each seed draws them. */
int plan_forced_loops(void)
{
    const char *text = getenv("LOOPS");
    return text ? (int)strtol(text, NULL, 10) : 0; /* input.c has checked the range. */
}

const char *plan_forced_script(void)
{
    const char *name = getenv("SCRIPT");
    return name && *name ? name : NULL;
}

const char *plan_forced(void)
{
    static const char *const texts[] = {"", " LOOPS=1", " LOOPS=2", " LOOPS=3", " LOOPS=4"};
    static char text[512];
    const char *features = getenv("FEATURES"), *script = plan_forced_script();
    snprintf(text, sizeof text, "%s%s%s%s%s", texts[plan_forced_loops()], features ? " FEATURES=" : "",
             features ? features : "", script ? " SCRIPT=" : "", script ? script : "");
    return text;
}

/* The odd number leaves the latest seeds of tests/sim/seeds what they were. */
static void draw_loops(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x1d22c16;
    plan->loops = (int)PICK(1, 1, 1, 1, 2, 4);
    plan->loops = plan_forced_loops() ? plan_forced_loops() : plan->loops;
    plan->uneven_loops = PICK(0, 0, 1);
    plan->fetchers = (int)PICK(1, 1, 1, 1, 1, 2, 8);
    plan->blocks = PICK(0, 1) && plan->loops > 1;
}

static void draw_proofs(struct plan *plan, struct prng of)
{
    of.state ^= 0x70726f6f66;
    plan->proves_all = prng_below(&of, plan->faults[FAULT_ROT] ? 2 : 8) == 0;
}

static void draw_cold(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x636f6c64;
    plan->cold_percent = prng_below(prng, 4) ? 0 : (int)PICK(5, 30, 100);
}

static void draw_slices(struct plan *plan, struct prng of)
{
    struct prng *prng = &of;
    of.state ^= 0x736c696365;
    plan->slice_max = (int)PICK(0, 1, 1, 3);
}

/* More often with transactions, which only a quarter of the seeds have. */
static void draw_late(struct plan *plan, struct prng of)
{
    of.state ^= 0x6c617465;
    if (prng_below(&of, 4) >= (plan->copiers ? 2 : 1))
        return;
    plan->late_seed = prng_next(&of) | 1;
    plan->reregisters = plan->replicas > 2 && prng_below(&of, 2);
}

static void draw_truncation(struct plan *plan, struct prng of)
{
    of.state ^= 0x7472756e63;
    if (prng_below(&of, 3) == 0)
        plan->truncation_seed = prng_next(&of) | 1;
}

static void draw_searches(struct plan *plan, struct prng of)
{
    of.state ^= 0x736561726368;
    plan->searches = prng_below(&of, 3) == 0;
}

void plan_draw(struct plan *plan, struct prng *prng)
{
    bool is_mixed = prng->state & SEED_MIXED;
    *plan = (struct plan){0};
    draw_cluster(plan, prng);
    draw_surroundings(plan, prng);
    draw_load(plan, prng);
    plan->chaos_ms = (int)PICK(5000, 20000, 60000);
    plan->fault_ms = (int)PICK(300, 1000, 5000);
    for (int i = 0; i < FAULT_ROT; i++)
        plan->faults[i] = prng_below(prng, 3) == 0;
    if (is_mixed) {
        plan_add_features(plan, *prng);
    } else {
        draw_groups(plan, *prng);
        draw_streams(plan, *prng);
        draw_compaction(plan, *prng);
        draw_takers(plan, *prng);
        draw_rot(plan, *prng);
        draw_trim(plan, *prng);
        draw_loops(plan, *prng);
    }
    draw_codec(plan, *prng);
    draw_syncs(plan, *prng);
    draw_patience(plan, *prng);
    draw_files(plan, *prng);
    draw_garbage(plan, *prng);
    draw_disks(plan, *prng);
    draw_proofs(plan, *prng);
    draw_cold(plan, *prng);
    draw_slices(plan, *prng);
    draw_late(plan, *prng);
    draw_truncation(plan, *prng);
    draw_searches(plan, *prng);
}

/* With MIRRORS or TIERS, a swarm runs the narrower seeds. So does a hunt, unless FEATURES is set. */
uint64_t plan_seed(uint64_t number, const char *hunted)
{
    const char *forced = getenv("MIRRORS"), *tiers = getenv("TIERS");
    if (getenv("FEATURES") || (!hunted && !forced && !tiers))
        return number | SEED_MIXED;
    bool mirrors = hunted ? *hunted == 'L' : forced && *forced ? *forced != '0' : number % 6 == 0;
    if (hunted ? *hunted == 'O' : tiers && *tiers ? *tiers != '0' : !mirrors && number % 6 == 3)
        return number | SEED_TIERED;
    return mirrors ? number | SEED_MIRROR : number;
}

const char *plan_seed_letter(uint64_t seed)
{
    if (seed & SEED_MIXED)
        return "a";
    return seed & SEED_MIRROR ? "m" : seed & SEED_TIERED ? "t" : "";
}

uint64_t plan_seed_number(uint64_t seed)
{
    return seed & ~(SEED_MIRROR | SEED_TIERED | SEED_MIXED);
}

int64_t plan_producer_load(const struct plan *plan)
{
    enum { RECORD_OVERHEAD = 10, RECORDS_MAX = 1500 };
    int64_t records = (int64_t)(plan->batch_max + 1) / 2 * (plan->record_max / 2 + RECORD_OVERHEAD);
    return (BATCH_HEADER + (records < RECORDS_MAX ? records : RECORDS_MAX)) * 1000 / plan->pause_ms;
}

const char *plan_topic(int i)
{
    static const char *const names[TOPICS_MAX] = {"t0", "t1", "t2", "t3"};
    return names[i];
}

bool plan_has_topic(const char *topic)
{
    return topic[0] == plan_topic(0)[0];
}

bool plan_brokers_own(const char *topic)
{
    return topic_is_internal(str_of(topic)) || strcmp(topic, REGISTRY_TOPIC) == 0;
}

bool plan_is_for_copies(const struct plan *plan, const char *topic)
{
    return plan->copiers && strcmp(topic, plan_topic(plan->topics - 1)) == 0;
}

const char *plan_group(int i)
{
    static const char *const names[GROUPS_MAX] = {"g0", "g1", "g2"};
    return names[i];
}

const char *fault_name(enum fault fault)
{
    static const char *const names[] = {
        "kill",    "stop",  "power",     "kill-all",  "power-all", "disk-fuse", "pause", "isolate", "halves",
        "one-way", "reset", "slow-link", "slow-disk", "clock",     "sniper",    "rot",   "sync",    "disk"};
    return names[fault];
}

void plan_print(const struct plan *plan, struct buf *out)
{
    buf_printf(
        out,
        "%d controllers and %d brokers on %d machines, %d producers, %d readers; %d topics of %d; flush=%d "
        "segment=%lld snapshot=%lld fetch=%lld heartbeat=%d hang=%d lag=%d; %d ms of",
        plan->controllers, plan->brokers, plan->nodes, plan->producers, plan->readers, plan->topics,
        plan->partitions, plan->flush, (long long)plan->segment_bytes, (long long)plan->snapshot_bytes,
        (long long)plan->fetch_bytes, plan->heartbeat_ms, plan->hang_ms, plan->lag_ms, plan->chaos_ms);
    for (int i = 0; i < FAULT_COUNT; i++)
        if (plan->faults[i])
            buf_printf(out, " %s", fault_name((enum fault)i));
    if (plan->features) {
        buf_printf(out, "; features:");
        features_print(plan->features, out);
    }
    if (plan->compact)
        buf_printf(out, "; compacted with %d keys every %d ms", plan->keys, plan->cleaner_ms);
    if (plan->journal_bytes)
        buf_printf(out, "; journal=%d", plan->journal_bytes);
    if (plan->cold_percent)
        buf_printf(out, "; %d %% cold", plan->cold_percent);
    if (plan->searches)
        buf_printf(out, "; searches");
    if (plan->source_brokers)
        buf_printf(out, "; mirrors from %d brokers", plan->source_brokers);
    tier_plan_print(&plan->tier, out);
    backup_plan_print(plan, out);
    balancer_plan_print(plan, out);
    table_plan_print(&plan->tables, out);
    if (plan->late_seed)
        buf_printf(out, "; late requests");
    if (plan->uneven)
        buf_printf(out, "; uneven files");
    if (plan->garbage)
        buf_printf(out, "; garbage in what was not synced");
    if (plan->trim)
        buf_printf(out, "; keeps %lld bytes and %lld ms", (long long)plan->retention_bytes,
                   (long long)plan->retention_ms);
    if (plan->codec)
        buf_printf(out, "; codec=%d unpack=%lld", plan->codec, (long long)plan->unpack_max);
    if (plan->blocks)
        buf_printf(out, "; loops get blocked");
    if (plan->loops > 1 || plan->fetchers > 1)
        buf_printf(out, "; %d loops%s, %d fetchers", plan->loops, plan->uneven_loops ? " at first" : "",
                   plan->fetchers);
    if (plan->slice_max)
        buf_printf(out, "; slices of %d replicas", plan->slice_max);
    if (plan->takers)
        buf_printf(out, "; %d takers, lock=%d deliveries=%d%s%s", plan->takers, plan->lock_ms,
                   plan->deliveries, plan->dlq ? " dlq" : "", plan->takes_committed ? " read_committed" : "");
    if (plan->takers && plan->member_records)
        buf_printf(out, " member_records=%d", plan->member_records);
    if (plan_has(plan, WITH_SHARE_WAITS))
        buf_printf(out, " backoff=%d delay=%d waiting=%d", plan->waits.backoff_ms,
                   plan->waits.has_delay ? plan->waits.delay_ms : -1, plan->waits.records_max);
    if (plan->groups)
        buf_printf(out, "; %d groups of %d members, protocols=%d session=%d rebalance=%d", plan->groups,
                   plan->members - plan->copiers, (int)plan->protocols, plan->group_session_ms,
                   plan->rebalance_ms);
    if (plan->streams)
        buf_printf(out, ", the first by streams%s", plan->counts ? " that count" : "");
    if (plan->copiers)
        buf_printf(out, "; %d copiers, timeout=%d last epoch=%d", plan->copiers, plan->txn_ms,
                   plan->last_epoch);
}

bool plan_may_break(uint64_t seed, const char *invariant)
{
    struct plan plan;
    plan_draw(&plan, &(struct prng){seed | (plan_seed(seed, invariant) & SEED_MIXED)});
    if (plan_has(&plan, WITH_DURABLE))
        return true;
    if (strcmp(invariant, "P17") == 0)
        return plan.late_seed != 0;
    if (strcmp(invariant, "I5") == 0 || strcmp(invariant, "S9") == 0)
        return plan.truncation_seed != 0;
    if (strcmp(invariant, "S6") == 0)
        return plan.compact && plan.scrub_ms > 0;
    if (strcmp(invariant, "N1") == 0)
        return plan.searches && plan.copiers > 0;
    if (strcmp(invariant, "N2") == 0)
        return plan.searches;
    if (strcmp(invariant, "T5") == 0)
        return plan.copiers > 0;
    if (strcmp(invariant, "T6") == 0)
        return plan.copiers > 0 && plan.late_seed != 0;
    return plan.faults[FAULT_ROT] || (strcmp(invariant, "S7") != 0 && strcmp(invariant, "S8") != 0);
}
