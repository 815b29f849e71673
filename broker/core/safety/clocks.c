/*
 * clocks.c - the quorum leader compares the nodes' clocks, and tells each node the agreed time.
 *
 * Every metadata fetch has its sender's wall clock. Every response has the range of replica/cluster_time.h
 * and the clocks that are off. Both are tagged fields, which older nodes ignore. A delay only makes a time
 * seem earlier, so it deletes nothing. Both also have the bound of replica/cut_clock.h while it is ahead.
 *
 * WHOSE CLOCKS COUNT. Those of a majority of the voters. Fewer than three voters cannot outvote one of their
 * own, so there the registered brokers count too, and it takes a majority of the nodes that are fetching.
 *
 * THE RECORDED TIME. The agreed time follows those clocks at once, however far they step. The controller
 * writes it to the metadata (clock_record.h) at intervals and after a step, which is how metadata/time_gaps.h
 * learns of gaps.
 *
 * AN ONLY VOTER can lead while all other nodes are down. After a restart it then goes on from the recorded
 * time, which it also writes when the last other node stops fetching. Its retention is late by the time that
 * it missed, until another node is back.
 *
 * LIMITS. One clock for each voter and registered broker. A response names CLOCKS_OFF_MAX at most.
 */
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/time_gaps.h"
#include "broker/core/controller/controller.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/wall_clock.h"
#include "broker/core/safety/safety.h"
#include "common/bugs.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    REVIEW_MS = 250,
    SAMPLE_AGE_MS_MAX = 10000,
    OUTVOTING_VOTERS = 3,
};

struct sample {
    int32_t node_id;
    int64_t offset_ms, at_ms;
};

static struct cluster_time *time_of(const struct quorum *quorum)
{
    return &quorum->replicas->time;
}

static struct clock_reading read_clocks(const struct quorum *quorum)
{
    return (struct clock_reading){env_now(quorum->runtime->env), env_wall(quorum->runtime->env)};
}

static bool is_time(int64_t wall_ms)
{
    return wall_ms > 0 && wall_ms < WALL_MS_MAX;
}

/* It is a millisecond less, so that rounding does not advance a bound that nodes pass back and forth. */
static int64_t cut_bound_to_send(const struct quorum *quorum)
{
    if (!time_of(quorum)->cut.base_ms)
        return 0;

    struct cut_times times = wall_clock_cut_times(quorum->replicas);
    return times.cut_ms > times.wall_ms ? times.cut_ms - 1 : 0;
}

/* ---- the leader ---- */

static void note_sample(struct quorum *quorum, int32_t node_id, int64_t wall_ms)
{
    struct clocks *clocks = &quorum->safety->clocks;
    int64_t now = env_now(quorum->runtime->env);
    struct sample *sample = map_get_int(&clocks->samples, node_id);

    if (!sample) {
        sample = mem_alloc(sizeof *sample);
        map_put_int(&clocks->samples, node_id, sample);
        clocks->review_ms = now;
    }
    *sample = (struct sample){node_id, wall_ms - now, now};
}

static int16_t on_fetch(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    int32_t node_id = request->version >= 15 ? asked->replica_state.replica_id : asked->replica_id;
    if (quorum->raft.role != RAFT_LEADER || node_id == quorum->runtime->id || !is_time(asked->wall_ms))
        return KE_NONE;
    if (!raft_voter_of(&quorum->raft, node_id) && !image_broker(quorum->view->image, node_id))
        return KE_NONE;

    note_sample(quorum, node_id, asked->wall_ms);
    wall_clock_note_reached(quorum->replicas, asked->cut_bound_ms);
    return KE_NONE;
}

static void drop_old_samples(struct clocks *clocks, int64_t now)
{
    struct sample *sample;
    for (size_t at = 0; map_next(&clocks->samples, &at, &sample);)
        if (now - sample->at_ms > SAMPLE_AGE_MS_MAX) {
            map_remove_int(&clocks->samples, sample->node_id);
            mem_free(sample);
        }
}

static struct time_range compare_samples(struct quorum *quorum)
{
    struct raft *raft = &quorum->raft;
    bool brokers_count = raft->voters.count < OUTVOTING_VOTERS;
    VEC(int64_t) offsets = {0};
    const struct sample *sample;

    for (size_t at = 0; map_next(&quorum->safety->clocks.samples, &at, &sample);)
        if (brokers_count || raft_voter_of(raft, sample->node_id))
            vec_push(&offsets, sample->offset_ms);

    size_t majority = brokers_count ? offsets.count / 2 + 1 : raft_majority(raft);
    struct time_range range = time_range_of(offsets.items, offsets.count, majority);
    vec_free(&offsets);
    return range;
}

static void list_clocks_off(struct quorum *quorum)
{
    struct clocks *clocks = &quorum->safety->clocks;
    int64_t earliest_ms = time_of(quorum)->earliest_ms, latest_ms = time_of(quorum)->latest_ms;
    const struct sample *sample;

    clocks->off_count = 0;
    if (earliest_ms == EARLIEST_UNKNOWN || latest_ms == LATEST_UNKNOWN)
        return;

    for (size_t at = 0; clocks->off_count < CLOCKS_OFF_MAX && map_next(&clocks->samples, &at, &sample);) {
        int64_t ahead_ms = sample->offset_ms - earliest_ms;
        bool is_disputed = ahead_ms > 0 && sample->offset_ms <= latest_ms + CLOCK_TOLERANCE_MS;
        if (llabs(ahead_ms) > CLOCK_TOLERANCE_MS)
            clocks->off[clocks->off_count++] = (struct clock_off){sample->node_id, ahead_ms, is_disputed};
    }
}

static void record_gaps(struct controller *controller, int64_t wall_ms)
{
    const char *stored = image_config(controller->image, RESOURCE_CLOCKS, STR(""), CLOCKS_KEY_GAPS);
    struct time_gaps gaps = image_time_gaps(controller->image);
    struct buf text = {0};

    time_gaps_record(&gaps, wall_ms);
    time_gaps_print(&gaps, &text);

    struct str value = gaps.count ? (struct str){(const char *)text.data, (int32_t)text.size} : STR_NULL;
    if (!str_is(value, stored))
        controller_set_config(controller, RESOURCE_CLOCKS, STR(""), STR(CLOCKS_KEY_GAPS), value);
    buf_free(&text);
}

static void record_time(struct quorum *quorum, int64_t wall_ms)
{
    char text[NUMBER_TEXT];
    int64_t end;

    snprintf(text, sizeof text, "%lld", (long long)wall_ms);
    quorum_brief_controller(quorum);
    record_gaps(quorum->controller, wall_ms);
    controller_set_config(quorum->controller, RESOURCE_CLOCKS, STR(""), STR(CLOCKS_KEY_RECORDED),
                          str_of(text));
    quorum_append_decided(quorum, &end);
}

/*
 * No other node is fetching, and one clock may be wrong. So it goes on from the recorded time. If its own
 * clock is far behind that, either may be the wrong one.
 */
static void review_as_only_voter(struct quorum *quorum, struct clock_reading own)
{
    struct cluster_time *time = time_of(quorum);
    int64_t last_ms = image_recorded_ms(quorum->controller->image);
    bool resumes = last_ms && (!cluster_time_is_known(time) ||
                               own.now_ms + time->earliest_ms + CLOCK_IGNORED_MS < last_ms);

    if (resumes && own.wall_ms + CLOCK_IGNORED_MS < last_ms) {
        time->earliest_ms = own.wall_ms - own.now_ms;
        if (time->latest_ms == LATEST_UNKNOWN)
            time->latest_ms = last_ms - own.now_ms;
        return;
    }

    /* The monotonic clock stands still while a machine is suspended, so it gives no latest time. */
    time->latest_ms = LATEST_UNKNOWN;
    if (resumes)
        time->earliest_ms = last_ms - own.now_ms;
}

/* The only node has no other clock to compare with, so its own is the cluster's. */
static void review_as_only_node(struct quorum *quorum, struct clock_reading own)
{
    time_of(quorum)->earliest_ms = own.wall_ms - own.now_ms;
    time_of(quorum)->latest_ms = LATEST_UNKNOWN;
}

static void review_record(struct quorum *quorum, bool has_others, int64_t now)
{
    const struct cluster_time *time = time_of(quorum);
    const struct image *image = quorum->controller->image;
    if (!cluster_time_is_known(time) || time->source == TIME_PENDING || !image_checks_nodes(image))
        return;

    int64_t last_ms = image_recorded_ms(image), agreed_ms = now + time->earliest_ms;
    bool lost_others = quorum->safety->clocks.had_others && !has_others && quorum->raft.voters.count == 1;
    quorum->safety->clocks.had_others = has_others;

    /* If the time of one clock that is far behind were recorded, its correction would leave a gap. */
    bool is_disputed =
        time->source == TIME_AGREED && time->latest_ms > time->earliest_ms + CLOCK_IGNORED_MS / 2;
    if (is_disputed && (!last_ms || agreed_ms < last_ms))
        return;

    if ((lost_others || llabs(agreed_ms - last_ms) >= CLOCKS_RECORD_INTERVAL_MS) && is_time(agreed_ms))
        record_time(quorum, agreed_ms);
}

/* Returns whether there were enough clocks to agree on a time. */
static bool agree(struct quorum *quorum, struct clock_reading own)
{
    if (is_time(own.wall_ms))
        note_sample(quorum, quorum->runtime->id, own.wall_ms);
    drop_old_samples(&quorum->safety->clocks, own.now_ms);

    /* Before its controller starts, a leader may not have read the recorded time. */
    if (!quorum->controller)
        return false;

    struct time_range range = compare_samples(quorum);
    if (range.earliest_ms == EARLIEST_UNKNOWN)
        return false;

    cluster_time_take(time_of(quorum), range);
    return true;
}

static void on_controller_start(struct quorum *quorum)
{
    agree(quorum, read_clocks(quorum));
}

static void review(struct quorum *quorum, struct clock_reading own)
{
    bool has_others = agree(quorum, own);
    quorum->safety->clocks.review_ms = own.now_ms + REVIEW_MS;

    if (quorum->controller && quorum_still_leads(quorum)) {
        bool is_alone = quorum->raft.voters.count == 1 && !has_others;
        if (is_alone && time_of(quorum)->source == TIME_OWN && image_checks_nodes(quorum->controller->image))
            review_as_only_node(quorum, own);
        else if (is_alone)
            review_as_only_voter(quorum, own);
        review_record(quorum, has_others, own.now_ms);
    }
    list_clocks_off(quorum);
}

static void describe_response(const struct quorum *quorum, struct fetch_response *response,
                              struct arena *arena)
{
    const struct clocks *clocks = &quorum->safety->clocks;
    const struct cluster_time *time = time_of(quorum);
    int64_t now = env_now(quorum->runtime->env);
    if (quorum->raft.role != RAFT_LEADER || !cluster_time_is_known(time))
        return;

    response->cut_bound_ms = cut_bound_to_send(quorum);
    wire_array(arena, &response->agreed_times, fetch_response_agreed_time, 1);
    struct fetch_response_agreed_time *out = &response->agreed_times.items[0];
    out->earliest_ms = now + time->earliest_ms;
    out->latest_ms = time->latest_ms == LATEST_UNKNOWN ? 0 : now + time->latest_ms;

    wire_array(arena, &out->wrong_clocks, fetch_response_wrong_clock, (int32_t)clocks->off_count);
    for (size_t i = 0; i < clocks->off_count; i++)
        out->wrong_clocks.items[i] = (struct fetch_response_wrong_clock){
            clocks->off[i].node_id, clocks->off[i].ahead_ms, clocks->off[i].is_disputed};
}

/* ---- a follower ---- */

static void describe_fetch(const struct quorum *quorum, const struct safety_fetch *fetch)
{
    if (fetch->request->replica_state.replica_id < 0) /* It only introduces this process. */
        return;

    fetch->request->wall_ms = env_wall(quorum->runtime->env);
    fetch->request->cut_bound_ms = cut_bound_to_send(quorum);
}

static void on_accepted(struct quorum *quorum, const struct fetch_response *response, int64_t asked_ms)
{
    struct clocks *clocks = &quorum->safety->clocks;
    int64_t now = env_now(quorum->runtime->env);
    if (!response || response->agreed_times.count != 1 ||
        !is_time(response->agreed_times.items[0].earliest_ms) || now - asked_ms > SAMPLE_AGE_MS_MAX)
        return;

    const struct fetch_response_agreed_time *leader = response->agreed_times.items;
    struct time_range range = {leader->earliest_ms - now, LATEST_UNKNOWN};
    if (is_time(leader->latest_ms) && leader->latest_ms >= leader->earliest_ms)
        range.latest_ms = leader->latest_ms - now;
    cluster_time_take(time_of(quorum), range);
    wall_clock_note_reached(quorum->replicas, response->cut_bound_ms);

    clocks->off_count = 0;
    for (int32_t i = 0; i < leader->wrong_clocks.count && i < CLOCKS_OFF_MAX; i++) {
        const struct fetch_response_wrong_clock *off = &leader->wrong_clocks.items[i];
        if (off->ahead_ms > -WALL_MS_MAX && off->ahead_ms < WALL_MS_MAX)
            clocks->off[clocks->off_count++] =
                (struct clock_off){off->node_id, off->ahead_ms, off->is_disputed};
    }
}

/* ---- every node ---- */

static enum time_source find_source(const struct quorum *quorum)
{
    const struct image *image = quorum->view->image;
    int32_t id = quorum->runtime->id;
    if (!quorum->runtime->published && !quorum->controller)
        return time_of(quorum)->source;

    bool is_only_voter = quorum->raft.voters.count == 1 && quorum->raft.voters.items[0].id == id;
    bool is_only_node = is_only_voter && image->brokers.count == (image_broker(image, id) ? 1U : 0U);
    return is_only_node || !image_checks_nodes(image) ? TIME_OWN : TIME_AGREED;
}

static void log_own_clock(struct quorum *quorum)
{
    int64_t error_ms = wall_clock_error_ms(quorum->replicas);

    if (error_ms && !quorum->safety->clocks.is_own_off)
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "the system clock differs from the time that the other nodes agree on. Check NTP",
                  "ahead_seconds=%lld", (long long)error_ms / 1000);
    quorum->safety->clocks.is_own_off = error_ms != 0;
}

/* A clock that is behind revives no credential, and one that is ahead must not lock everybody out. */
static void publish_lag(const struct quorum *quorum)
{
    const struct env_ops *ops = quorum->runtime->env->ops;
    int64_t error_ms = wall_clock_error_ms(quorum->replicas);
    if (ops->set_clock_lag)
        ops->set_clock_lag(error_ms < 0 ? -error_ms : 0);
}

static void settle(struct quorum *quorum)
{
    /* Metadata that can change the source makes a review due. */
    bool is_due = env_now(quorum->runtime->env) >= quorum->safety->clocks.review_ms;
    if (!is_due && time_of(quorum)->source != TIME_PENDING)
        return;

    enum time_source source = find_source(quorum);
    bool has_changed = source != time_of(quorum)->source;
    time_of(quorum)->source = source;
    if (!has_changed && !is_due)
        return;

    struct clock_reading own = read_clocks(quorum);
    quorum->safety->clocks.review_ms = own.now_ms + REVIEW_MS;
    if (quorum->raft.role == RAFT_LEADER)
        review(quorum, own);

    wall_clock_review_cut(quorum->replicas);
    log_own_clock(quorum);
    publish_lag(quorum);
}

static void clocks_close(struct quorum *quorum)
{
    drop_old_samples(&quorum->safety->clocks, INT64_MAX / 2);
    map_free(&quorum->safety->clocks.samples);
}

/* ---- findings ---- */

/* It is rounded, so that all brokers report the same text. */
static struct str describe_span(struct arena *arena, int64_t ms)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"days", 86400000}, {"hours", 3600000}, {"minutes", 60000}, {"seconds", 1000}};

    size_t i = 0;
    while (i + 1 < countof(units) && ms < units[i].ms * 7 / 4)
        i++;

    return arena_printf(arena, "%lld %s", (long long)((ms + units[i].ms / 2) / units[i].ms), units[i].name);
}

static const char *meaning_of(const struct quorum *quorum, const struct clock_off *off)
{
    if (quorum->replicas->time.source != TIME_AGREED)
        return "Until cairn.version is 8, each broker deletes by its own clock.";
    if (off->is_disputed)
        return "No majority tells which clock is right, so retention goes by the earlier one.";
    return "Retention goes by the time of the majority, and certificates and tokens expire by the later "
           "time.";
}

/* A gap begins at the last recorded time, which may be CLOCKS_RECORD_INTERVAL_MS before the downtime. */
static void note_gaps(struct quorum *quorum, const struct safety_report *report)
{
    int64_t wall_ms = replicas_wall(quorum->replicas);
    struct time_gaps gaps = wall_clock_open_gaps(quorum->replicas, wall_ms);
    if (!gaps.count)
        return;

    struct str length = describe_span(report->arena, time_gaps_delay_ms(&gaps, wall_ms, INT64_MAX));
    if (has_bug(BUG_GAP_FAILS_DOCTOR))
        report->add_finding(report->arena, report->response, length, length, length);
    report->add_note(
        report->arena, report->response,
        arena_printf(
            report->arena,
            "the cluster was down, or its clocks stepped ahead, for up to %.*s. Deletion by age catches up "
            "once it has run for about as long; newer data expires as usual. To catch up now, if the "
            "clocks are right: cairn config set clock.confirmed.ms=%lld --all-brokers",
            STR_ARG(length), (long long)gaps.items[0].end_ms));
}

static void note_step_back(struct quorum *quorum, const struct safety_report *report)
{
    int64_t ahead_ms = wall_clock_cut_ahead_ms(quorum->replicas);
    if (ahead_ms <= CLOCK_TOLERANCE_MS)
        return;

    struct str length = describe_span(report->arena, ahead_ms);
    report->add_note(
        report->arena, report->response,
        arena_printf(report->arena,
                     "the clocks were set back, so the times of the backup and of transaction markers are "
                     "%.*s ahead. They run at half speed until the clocks catch up",
                     STR_ARG(length)));
}

static void add_findings(struct quorum *quorum, const struct safety_report *report)
{
    const struct clocks *clocks = &quorum->safety->clocks;
    for (size_t i = 0; i < clocks->off_count; i++) {
        const struct clock_off *off = &clocks->off[i];
        struct str difference = describe_span(report->arena, llabs(off->ahead_ms));
        struct str text = arena_printf(report->arena, "the clock of node %d is %.*s %s %s", off->node_id,
                                       STR_ARG(difference), off->ahead_ms > 0 ? "ahead of" : "behind",
                                       off->is_disputed ? "another node's" : "the other nodes'");
        struct str cure =
            off->is_disputed
                ? STR("compare the clocks of all nodes, and check NTP")
                : arena_printf(report->arena, "set the clock of node %d, and check NTP", off->node_id);

        report->add_finding(report->arena, report->response, text, str_of(meaning_of(quorum, off)), cure);
    }

    note_gaps(quorum, report);
    note_step_back(quorum, report);
}

const struct safety_check CLOCKS_CHECK = {
    .close = clocks_close,
    .on_request[SAFETY_COUNT_FETCH] = on_fetch,
    .describe_response = describe_response,
    .describe_fetch = describe_fetch,
    .on_accepted = on_accepted,
    .on_controller_start = on_controller_start,
    .settle = settle,
    .findings = add_findings,
    .subject = SAFETY_TIME,
};
