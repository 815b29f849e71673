/*
 * produce_review.c - records that take long to look at; see producing.h.
 *
 * A megabyte of compressed records may unfold to a hundred. Beyond a modest size helpers look at them, before
 * anything else is done with the batch, and the node serves everybody else meanwhile. Whoever sent it is not
 * heard until then, so that all he writes keeps its order.
 */
#include "broker/front/api/data/produce_review.h"

#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/data/produce_append.h"
#include "broker/front/api/data/produce_validation.h"
#include "broker/front/api/data/producing.h"
#include "common/job_lanes.h"

/* What is looked at here and now: of a batch, and of all in one request. */
enum { PACKED_MOST = 64 * 1024, UNPACKED_MOST = 256 * 1024, REQUEST_UNPACKED_MOST = 16 * 1024 * 1024 };
enum { OPENING_BYTES = 1024 }; /* To begin with a batch takes as long as to unpack so many. */

void reviews_init(struct produce_api *api)
{
    list_init(&api->reviews);
    api->review_most = UNPACKED_MOST;
}

bool reviewing_is_needless(const struct produced *produced, const struct partition *partition)
{
    const struct records *records = &produced->asked->records;
    int codec =
        records->size > BATCH_HEADER ? records->data[BATCH_ATTRIBUTES_AT + 1] & BATCH_CODEC : CODEC_NONE;
    return codec == CODEC_NONE && partition->codec <= CODEC_NONE;
}

void reviewing_begin(struct produced *produced, const struct partition *partition)
{
    const struct records *records = &produced->asked->records;
    struct record_batch batch;
    bool is_cheap = reviewing_is_needless(produced, partition);
    if (produced->reviewing || (is_cheap && !partition->validation))
        return;
    if (batch_view(records->data, (size_t)records->size, &batch) || batch.size != records->size ||
        batch.size > partition->max_message_bytes)
        return; /* What is wrong with it the log finds out. */
    struct reviewing *reviewing = arena_zalloc(&produced->producing->request->arena, sizeof *reviewing);
    reviewing->produced = produced;
    reviewing->batch = batch;
    reviewing->state = is_cheap || batch.size <= PACKED_MOST ? REVIEW_DUE : REVIEW_TOO_LONG;
    review_begin(&reviewing->review, partition, &reviewing->batch, replicas_stamp(partition->replicas));
    produced->reviewing = reviewing;
    if (partition->validation)
        validating_begin(produced, partition);
}

bool reviewing_is_quick(const struct produced *produced)
{
    struct reviewing *reviewing = produced->reviewing;
    struct produce_api *api = producing_api(produced->producing);
    int64_t *unpacked = &produced->producing->unpacked;
    if (!reviewing || reviewing->state != REVIEW_DUE)
        return !reviewing || reviewing->state == REVIEW_DONE;
    if (*unpacked > REQUEST_UNPACKED_MOST)
        return false;
    struct review *review = &reviewing->review;
    review->rules.spare = &api->codec_spare;
    bool done = review_work(review, api->review_most);
    review->rules.spare = NULL;
    reviewing->state = done ? REVIEW_DONE : REVIEW_TOO_LONG;
    size_t bytes = done && !review->report.error ? review_cost(review) : api->review_most;
    *unpacked += (int64_t)bytes + OPENING_BYTES;
    return done;
}

/* ---- helpers ---- */

static void start_reviews(struct produce_api *api)
{
    while (api->reviewing < REVIEWERS_MAX && !list_empty(&api->reviews)) {
        struct reviewing *next = container_of(api->reviews.next, struct reviewing, link);
        list_unlink(&next->link);
        api->reviewing++;
        next->begin_ns = env_now_ns(api->runtime->env);
        api->runtime->env->ops->submit(api->runtime->env, &next->job);
    }
}

static void work(struct job *job)
{
    review_work(&((struct reviewing *)(void *)job)->review, BATCH_UNPACKED_MAX);
}

static void let_others_on(struct producing *producing)
{
    if (producing->request->conn)
        conn_release(producing->request->conn);
    producing->reviews--;
}

static void on_reviewed(struct job *job)
{
    struct reviewing *reviewing = (struct reviewing *)(void *)job;
    struct producing *producing = reviewing->produced->producing;
    struct produce_api *api = producing_api(producing);
    struct rate *rate = request_quota_as(api->common, producing->request, producing->user, QUOTA_REQUEST);
    if (rate)
        charge_time(api->common, rate, reviewing->begin_ns, NULL);
    reviewing->state = REVIEW_DONE;
    producing->expired |= !producing->request->conn; /* What came behind it has not waited. */
    api->reviewing--;
    start_reviews(api);
    produced_resume(reviewing->produced);
    let_others_on(producing);
    producing->waiting--;
    producing_go_on(producing);
}

void reviewing_hand_over(struct produced *produced)
{
    struct producing *producing = produced->producing;
    struct produce_api *api = producing_api(producing);
    produced->reviewing->job = (struct job){.work = work, .done = on_reviewed, .lane = &job_lane_cpu};
    if (!producing->user.data)
        producing->user = arena_str(&producing->request->arena, request_user(producing->request));
    producing->waiting++;
    producing->reviews++;
    conn_hold(producing->request->conn);
    list_push(&api->reviews, &produced->reviewing->link);
    start_reviews(api);
}

bool reviewing_withdraw(struct produced *produced)
{
    if (!produced->reviewing || !produced->reviewing->link.next)
        return false;
    list_unlink(&produced->reviewing->link);
    let_others_on(produced->producing);
    return true;
}

/* ---- the way down ---- */

void produced_take(struct produced *produced, struct partition *partition)
{
    bool leads = partition->role == PARTITION_LEADER;
    if (leads)
        reviewing_begin(produced, partition);
    bool quick = !leads || reviewing_is_quick(produced);
    bool validates = leads && produced->reviewing && produced->reviewing->validating;
    if (!quick && !produced->producing->request->conn)
        produced_reject(produced, KE_REQUEST_TIMED_OUT);
    else if (!quick)
        reviewing_hand_over(produced);
    else if (!validates || validating_decide(produced))
        produced_hand_in(produced, partition);
}

void produced_resume(struct produced *produced)
{
    struct partition *partition = replicas_peek(producing_api(produced->producing)->replicas,
                                                produced->topic_id, produced->asked->index);
    if (produced->producing->expired)
        produced_reject(produced, KE_REQUEST_TIMED_OUT);
    else if (!partition)
        produced->result->error_code = KE_NOT_LEADER_OR_FOLLOWER;
    else
        produced_take(produced, partition);
}
