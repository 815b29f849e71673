/*
 * rest_failovers.c - GET /v1/failovers: one history from the reports of all brokers; see rest_cluster.h.
 *
 * The result depends only on which brokers respond, not on the node that merges.
 *
 * THE BOUND. A broker measures a silence from the last sign of life until it applies the fencing, which is
 * after the record's timestamp. So the timestamp minus any such silence is not later than that sign, and
 * the shortest silence gives the closest bound. No two machines' clocks are compared for it.
 *
 * OUTAGES. Without a quorum nobody is fenced. A broker that failed then is fenced after the next election,
 * when its latest signs of life may be those of a new process. So its failure counts from the outage's begin.
 */
#include "broker/front/health/failovers.h"
#include "broker/front/health/node_report.h"
#include "broker/front/http/routes/rest_cluster.h"
#include "common/minmax.h"

#include <stdlib.h>

/* A new controller fences its predecessor within a session timeout. Clocks may differ a little. */
enum { FENCED_WITHIN_MS = 30000, CLOCK_SKEW_MS = 1000 };

/* An ordinary election takes less than the first. A restarted broker registers within the second. */
enum { OUTAGE_MS_MIN = 5000, REGISTERS_WITHIN_MS = 3000 };

struct outage {    /* A time without an active controller. */
    int32_t epoch; /* Of the election that ended it. */
    int64_t begin_ms, end_ms;
};

typedef VEC(struct outage) outages;

struct story { /* It has at least one of the two. */
    struct describe_node_response_failover *broker;
    struct describe_node_response_election *election;
    const struct outage *outage; /* In which the broker failed, or NULL. */
};

typedef VEC(struct story) stories;

/* Or -1. Sums and differences of such numbers do not overflow. */
static bool is_time(int64_t ms)
{
    return ms >= -1 && ms < INT64_MAX / 4;
}

static bool has_valid_times(const struct describe_node_response_failover *report)
{
    return is_time(report->begin_ms) && is_time(report->fenced_ms) && is_time(report->silent_ms);
}

/* A node that lags, or has skipped records by a snapshot, knows less. */
static bool knows_more(const struct describe_node_response_failover *one,
                       const struct describe_node_response_failover *other)
{
    int order = compare_ints(one->fenced_ms, other->fenced_ms);
    order = order ? order
                  : compare_ints((int64_t)one->partitions - one->offline,
                                 (int64_t)other->partitions - other->offline);
    order = order ? order : compare_ints(one->returned_ms >= 0, other->returned_ms >= 0);
    return order > 0;
}

static void add_failover(stories *all, struct describe_node_response_failover *report)
{
    for (size_t i = 0; i < all->count; i++) {
        struct describe_node_response_failover *known = all->items[i].broker;
        if (known->node_id != report->node_id || known->offset != report->offset)
            continue;
        int64_t silent_ms =
            known->silent_ms < 0 || (report->silent_ms >= 0 && report->silent_ms < known->silent_ms)
                ? report->silent_ms
                : known->silent_ms;
        all->items[i].broker = knows_more(report, known) ? report : known;
        all->items[i].broker->silent_ms = silent_ms;
        return;
    }
    vec_push(all, (struct story){.broker = report});
}

/* The new leader knows the time best, and otherwise the first to learn of it. */
static void add_election(stories *elections, struct describe_node_response_election *report, int32_t reporter,
                         struct map *by_leader)
{
    size_t i = 0;
    while (i < elections->count && elections->items[i].election->epoch != report->epoch)
        i++;
    if (i == elections->count)
        vec_push(elections, (struct story){.election = report});
    struct describe_node_response_election *known = elections->items[i].election;
    bool controlled = known->controlled || report->controlled;
    if (reporter == report->leader_id)
        map_put_int(by_leader, report->epoch, report);
    if (reporter == report->leader_id ||
        (!map_get_int(by_leader, report->epoch) && report->at_ms < known->at_ms))
        elections->items[i].election = report;
    elections->items[i].election->controlled = controlled;
}

/* A node that was cut off has waited longer than the cluster, so the shortest silence counts. */
static void add_outage(outages *all, const struct describe_node_response_election *report)
{
    struct outage outage = {report->epoch, report->at_ms - max_of(report->silent_ms, 0), report->at_ms};
    size_t i = 0;
    while (i < all->count && all->items[i].epoch != outage.epoch)
        i++;

    if (i == all->count)
        vec_push(all, outage);
    else if (outage.end_ms - outage.begin_ms < all->items[i].end_ms - all->items[i].begin_ms)
        all->items[i] = outage;
}

static int newest_outage_first(const void *a, const void *b)
{
    return compare_ints(((const struct outage *)b)->epoch, ((const struct outage *)a)->epoch);
}

static void keep_long_outages(outages *all)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++)
        if (all->items[i].end_ms - all->items[i].begin_ms >= OUTAGE_MS_MIN)
            all->items[kept++] = all->items[i];

    all->count = kept;
    sort_array(all, newest_outage_first);
}

static int64_t last_alive_ms(const struct story *story)
{
    if (story->broker) {
        int64_t alive_ms =
            story->broker->silent_ms < 0 ? -1 : story->broker->fenced_ms - story->broker->silent_ms;
        bool is_of_outage = story->outage && (alive_ms < 0 || alive_ms > story->outage->begin_ms);
        return is_of_outage ? story->outage->begin_ms : alive_ms;
    }
    return story->election->controlled || story->election->silent_ms < 0
               ? -1
               : story->election->at_ms - story->election->silent_ms;
}

/* What a controller decides after it has lost its majority is committed only when the outage ends. */
static void defer_decision(int64_t *at_ms, const struct outage *outage)
{
    if (*at_ms > outage->begin_ms && *at_ms < outage->end_ms)
        *at_ms = outage->end_ms;
}

static void attach_outage(struct story *story, const struct outage *outage)
{
    struct describe_node_response_failover *broker = story->broker;
    defer_decision(&broker->begin_ms, outage);
    defer_decision(&broker->fenced_ms, outage);
    for (int32_t i = 0; i < broker->takeovers.count; i++)
        defer_decision(&broker->takeovers.items[i].at_ms, outage);

    if (broker->controlled || story->outage)
        return;

    int64_t alive_ms = last_alive_ms(story), from_ms = outage->end_ms - CLOCK_SKEW_MS;
    bool is_fenced_after =
        broker->begin_ms >= from_ms && broker->begin_ms <= outage->end_ms + FENCED_WITHIN_MS;
    bool is_sign_doubtful =
        alive_ms < 0 || (alive_ms >= from_ms && alive_ms <= outage->end_ms + REGISTERS_WITHIN_MS);
    if (is_fenced_after && is_sign_doubtful)
        story->outage = outage;
}

/* Was the broker the active controller that this election replaced? */
static bool led_to(const struct story *story, const struct describe_node_response_election *election)
{
    const struct describe_node_response_failover *broker = story->broker;
    return broker && !story->election && broker->node_id == election->previous_id &&
           broker->begin_ms - (broker->controlled ? CLOCK_SKEW_MS : FENCED_WITHIN_MS) <= election->at_ms &&
           (broker->fenced_ms < 0 || broker->fenced_ms + CLOCK_SKEW_MS >= election->at_ms) &&
           last_alive_ms(story) - CLOCK_SKEW_MS <= election->at_ms;
}

/* If a node left several times within seconds, the election belongs to the nearest fencing. */
static void attach_election(stories *all, struct describe_node_response_election *election)
{
    struct story *best = NULL;
    for (size_t i = 0; i < all->count; i++)
        if (led_to(&all->items[i], election) &&
            (!best || llabs(all->items[i].broker->fenced_ms - election->at_ms) <
                          llabs(best->broker->fenced_ms - election->at_ms)))
            best = &all->items[i];
    if (best)
        best->election = election;
    else
        vec_push(all, (struct story){.election = election});
}

static int64_t begin_ms(const struct story *story)
{
    return story->broker && (!story->election || story->broker->begin_ms < story->election->at_ms)
               ? story->broker->begin_ms
               : story->election->at_ms;
}

static int32_t node_of(const struct story *story)
{
    return story->broker ? story->broker->node_id : story->election->previous_id;
}

static int newest_first(const void *a, const void *b)
{
    int order = compare_ints(begin_ms(b), begin_ms(a));
    return order ? order : compare_ints(node_of(a), node_of(b));
}

static void collect(struct rest_answers nodes, stories *all, outages *lost)
{
    stories elections = {0};
    struct map by_leader = {0}; /* Epochs whose leader has reported its own election. */
    for (size_t n = 0; n < nodes.count; n++) {
        const struct describe_node_response *node = described_node(nodes.items[n]);
        for (int32_t i = 0; node && i < node->failovers.count && i < FAILOVERS_KEPT; i++)
            if (has_valid_times(&node->failovers.items[i]))
                add_failover(all, &node->failovers.items[i]);
        for (int32_t i = 0; node && i < node->elections.count && i < FAILOVERS_KEPT; i++) {
            struct describe_node_response_election *election = &node->elections.items[i];
            if (!is_time(election->at_ms) || !is_time(election->silent_ms))
                continue;

            add_outage(lost, election);
            if (election->previous_id != election->leader_id)
                add_election(&elections, election, node->node_id, &by_leader);
        }
    }

    keep_long_outages(lost);
    for (size_t i = 0; i < all->count; i++)
        for (size_t o = 0; o < lost->count; o++)
            attach_outage(&all->items[i], &lost->items[o]);

    for (size_t i = 0; i < elections.count; i++)
        attach_election(all, elections.items[i].election);
    if (all->count)
        qsort(all->items, all->count, sizeof *all->items, newest_first);
    map_free(&by_leader);
    vec_free(&elections);
}

static int64_t recovered_ms(const struct story *story)
{
    const struct describe_node_response_failover *broker = story->broker;
    if (!broker)
        return story->election->at_ms;
    int64_t at_ms = broker->controlled && broker->partitions ? -1 : broker->fenced_ms;
    for (int32_t i = 0; i < broker->takeovers.count; i++)
        at_ms = max_of(broker->takeovers.items[i].at_ms, at_ms);
    return broker->offline ? -1 : at_ms;
}

static void put_broker(struct json_out *out, const struct describe_node_response_failover *broker)
{
    static const struct describe_node_response_failover none = {.fenced_ms = -1, .returned_ms = -1};
    broker = broker ? broker : &none;
    json_out_count(out, "fencedMs", broker->fenced_ms);
    json_out_int(out, "partitions", broker->partitions);
    json_out_int(out, "followed", broker->followed);
    json_out_array(out, "takeovers");
    for (int32_t i = 0; i < broker->takeovers.count; i++) {
        json_out_object(out, NULL);
        json_out_int(out, "broker", broker->takeovers.items[i].broker_id);
        json_out_int(out, "partitions", broker->takeovers.items[i].partitions);
        json_out_int(out, "atMs", broker->takeovers.items[i].at_ms);
        json_out_end(out);
    }
    json_out_end(out);
    json_out_int(out, "offline", broker->offline);
    json_out_count(out, "returnedMs", broker->returned_ms);
}

static void put_story(struct rest_call *call, const struct story *story)
{
    struct json_out *out = &call->out;
    int64_t alive_ms = last_alive_ms(story), end_ms = recovered_ms(story);
    json_out_object(out, NULL);
    if (story->broker) {
        json_out_str(
            out, "id",
            arena_printf(&call->arena, "broker-%d-%lld", node_of(story), (long long)story->broker->offset));
        json_out_text(out, "kind", story->broker->controlled ? "shutdown" : "failure");
    } else {
        json_out_str(out, "id", arena_printf(&call->arena, "epoch-%d", story->election->epoch));
        json_out_text(out, "kind", story->election->controlled ? "resignation" : "failure");
    }
    json_out_int(out, "node", node_of(story));
    json_out_int(out, "atMs", begin_ms(story));
    json_out_count(out, "lastAliveMs", alive_ms);
    if (story->election) {
        json_out_object(out, "election");
        json_out_int(out, "leader", story->election->leader_id);
        json_out_int(out, "epoch", story->election->epoch);
        json_out_int(out, "atMs", story->election->at_ms);
        json_out_end(out);
    } else {
        json_out_text(out, "election", NULL);
    }
    put_broker(out, story->broker);
    json_out_count(out, "recoveredMs", end_ms);
    json_out_count(out, "waitedAtMostMs", alive_ms < 0 || end_ms < 0 ? -1 : end_ms - alive_ms);
    json_out_end(out);
}

static void put_outage(struct json_out *out, struct outage outage)
{
    json_out_object(out, NULL);
    json_out_int(out, "beginMs", outage.begin_ms);
    json_out_count(out, "endMs", outage.end_ms);
    json_out_end(out);
}

static void put_outages(struct rest_call *call, const outages *lost)
{
    const struct admin *admin = call->admin;
    int64_t silent_ms = node_report_quorum_silence_ms(&admin->health);

    json_out_array(&call->out, "outages");
    if (raft_known_leader(&admin->quorum->raft) < 0 && silent_ms >= OUTAGE_MS_MIN)
        put_outage(&call->out,
                   (struct outage){.begin_ms = env_wall(admin->runtime->env) - silent_ms, .end_ms = -1});
    for (size_t i = 0; i < lost->count; i++)
        put_outage(&call->out, lost->items[i]);
    json_out_end(&call->out);
}

static void reply_failovers(struct rest_call *call)
{
    const struct rest_answers *nodes = call->state;
    stories all = {0};
    outages lost = {0};
    collect(*nodes, &all, &lost);
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "failovers");
    for (size_t i = 0; i < all.count; i++)
        put_story(call, &all.items[i]);
    json_out_end(&call->out);
    put_outages(call, &lost);
    rest_put_unreachable(call, *nodes);
    json_out_end(&call->out);
    vec_free(&all);
    vec_free(&lost);
    rest_reply(call, 200);
}

void rest_get_failovers(struct rest_call *call)
{
    struct rest_answers *nodes = call->state = arena_alloc(&call->arena, sizeof *nodes);
    if (!rest_authorize_cluster(call))
        return;
    *nodes =
        rest_ask_all(call, API_DESCRIBE_NODE, 0, &(struct describe_node_request){.include_failovers = true});
    rest_then(call, reply_failovers);
}
