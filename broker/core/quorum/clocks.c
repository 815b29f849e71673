/* clocks.c - see clocks.h. */
#include "broker/core/quorum/clocks.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/time_gaps.h"
#include "broker/core/controller/controller.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/wall_clock.h"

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
    struct clocks *clocks = &quorum->clocks;
    int64_t now = env_now(quorum->runtime->env);
    struct sample *sample = map_get_int(&clocks->samples, node_id);

    if (!sample) {
        sample = mem_alloc(sizeof *sample);
        map_put_int(&clocks->samples, node_id, sample);
        clocks->review_ms = now;
    }
    *sample = (struct sample){node_id, wall_ms - now, now};
}

void clocks_on_fetch(struct quorum *quorum, int32_t node_id, const struct fetch_request *request)
{
    if (quorum->raft.role != RAFT_LEADER || node_id == quorum->runtime->id || !is_time(request->wall_ms))
        return;
    if (!raft_voter_of(&quorum->raft, node_id) && !image_broker(quorum->view->image, node_id))
        return;

    note_sample(quorum, node_id, request->wall_ms);
    wall_clock_note_reached(quorum->replicas, request->cut_bound_ms);
}

void clocks_brief_controller(const struct quorum *quorum)
{
    struct cut_times times = wall_clock_cut_times(quorum->replicas);
    quorum->controller->wall_ms = times.wall_ms;
    quorum->controller->cut_ahead_ms = times.cut_ms - times.wall_ms;
    quorum->controller->deletions.stamp_ms = replicas_stamp(quorum->replicas);
    quorum->controller->holds.agreed_ms = replicas_wall(quorum->replicas);
}

void clocks_brief_deletions(const struct quorum *quorum)
{
    struct controller *controller = quorum->controller;
    if (controller->image->deleted.count > 0)
        controller->deletions.expiry_ms =
            wall_clock_for_retention(quorum->replicas, deleted_retention_ms(&controller->settings));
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

    for (size_t at = 0; map_next(&quorum->clocks.samples, &at, &sample);)
        if (brokers_count || raft_voter_of(raft, sample->node_id))
            vec_push(&offsets, sample->offset_ms);

    size_t majority = brokers_count ? offsets.count / 2 + 1 : raft_majority(raft);
    struct time_range range = time_range_of(offsets.items, offsets.count, majority);
    vec_free(&offsets);
    return range;
}

static void list_clocks_off(struct quorum *quorum)
{
    struct clocks *clocks = &quorum->clocks;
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
    bool lost_others = quorum->clocks.had_others && !has_others && quorum->raft.voters.count == 1;
    quorum->clocks.had_others = has_others;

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
    drop_old_samples(&quorum->clocks, own.now_ms);

    /* Before its controller starts, a leader may not have read the recorded time. */
    if (!quorum->controller)
        return false;

    struct time_range range = compare_samples(quorum);
    if (range.earliest_ms == EARLIEST_UNKNOWN)
        return false;

    cluster_time_take(time_of(quorum), range);
    return true;
}

void clocks_on_controller_start(struct quorum *quorum)
{
    agree(quorum, read_clocks(quorum));
    clocks_brief_controller(quorum);
}

static void review(struct quorum *quorum, struct clock_reading own)
{
    bool has_others = agree(quorum, own);
    quorum->clocks.review_ms = own.now_ms + REVIEW_MS;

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

void clocks_put(const struct quorum *quorum, struct arena *arena, struct fetch_response *response)
{
    const struct clocks *clocks = &quorum->clocks;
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

void clocks_ask(const struct quorum *quorum, struct fetch_request *request)
{
    request->wall_ms = env_wall(quorum->runtime->env);
    request->cut_bound_ms = cut_bound_to_send(quorum);
}

void clocks_on_response(struct quorum *quorum, const struct fetch_response *response, int64_t asked_ms)
{
    struct clocks *clocks = &quorum->clocks;
    int64_t now = env_now(quorum->runtime->env);
    const struct fetch_response_agreed_time *leader = response->agreed_times.items;
    if (response->agreed_times.count != 1 || !is_time(leader->earliest_ms) ||
        now - asked_ms > SAMPLE_AGE_MS_MAX)
        return;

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

    if (error_ms && !quorum->clocks.is_own_off)
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "the system clock differs from the time that the other nodes agree on. Check NTP",
                  "ahead_seconds=%lld", (long long)error_ms / 1000);
    quorum->clocks.is_own_off = error_ms != 0;
}

/* A clock that is behind revives no credential, and one that is ahead must not lock everybody out. */
static void publish_lag(const struct quorum *quorum)
{
    const struct env_ops *ops = quorum->runtime->env->ops;
    int64_t error_ms = wall_clock_error_ms(quorum->replicas);
    if (ops->set_clock_lag)
        ops->set_clock_lag(error_ms < 0 ? -error_ms : 0);
}

bool clocks_own_may_be_ahead(const struct quorum *quorum)
{
    struct clock_reading own = read_clocks(quorum);
    return own.wall_ms - CLOCK_TOLERANCE_MS > replicas_wall(quorum->replicas);
}

void clocks_settle(struct quorum *quorum)
{
    /* Metadata that can change the source makes a review due. */
    bool is_due = env_now(quorum->runtime->env) >= quorum->clocks.review_ms;
    if (!is_due && time_of(quorum)->source != TIME_PENDING)
        return;

    enum time_source source = find_source(quorum);
    bool has_changed = source != time_of(quorum)->source;
    time_of(quorum)->source = source;
    if (!has_changed && !is_due)
        return;

    struct clock_reading own = read_clocks(quorum);
    quorum->clocks.review_ms = own.now_ms + REVIEW_MS;
    if (quorum->raft.role == RAFT_LEADER)
        review(quorum, own);

    wall_clock_review_cut(quorum->replicas);
    log_own_clock(quorum);
    publish_lag(quorum);
}

void clocks_free(struct clocks *clocks)
{
    drop_old_samples(clocks, INT64_MAX / 2);
    map_free(&clocks->samples);
}
