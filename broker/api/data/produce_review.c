/*
 * produce_review.c - records that take long to look at; see producing.h.
 *
 * A megabyte of compressed records may unfold to a hundred. Beyond a modest size helpers look at them, before
 * anything else is done with the batch, and the node serves everybody else meanwhile. Whoever sent it is not
 * heard until then, so that all he writes keeps its order.
 */
#include "broker/api/data/producing.h"

/* What is looked at here and now: of a batch, and of all in one request. */
enum { PACKED_MOST = 64 * 1024, UNPACKED_MOST = 256 * 1024, REQUEST_UNPACKED_MOST = 16 * 1024 * 1024 };
enum { OPENING_BYTES = 1024 }; /* To begin with a batch takes as long as to unpack so many. */
enum { HELPERS_LEAST = 2 };

void reviews_init(struct node *node)
{
    list_init(&node->reviews);
    node->review_most = UNPACKED_MOST;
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
    if (produced->reviewing || reviewing_is_needless(produced, partition))
        return;
    if (batch_view(records->data, (size_t)records->size, &batch) || batch.size != records->size ||
        batch.size > partition->max_message_bytes)
        return; /* What is wrong with it the log finds out. */
    struct reviewing *reviewing = arena_zalloc(&produced->producing->request->arena, sizeof *reviewing);
    reviewing->produced = produced;
    reviewing->batch = batch;
    reviewing->state = batch.size <= PACKED_MOST ? REVIEW_DUE : REVIEW_TOO_LONG;
    review_begin(&reviewing->review, partition, &reviewing->batch,
                 env_wall(producing_node(produced->producing)->runtime.env));
    produced->reviewing = reviewing;
}

bool reviewing_is_quick(const struct produced *produced, int shard)
{
    struct reviewing *reviewing = produced->reviewing;
    struct node *node = producing_node(produced->producing);
    int64_t *unpacked = &produced->producing->unpacked;
    if (!reviewing || reviewing->state != REVIEW_DUE)
        return !reviewing || reviewing->state == REVIEW_DONE;
    if (__atomic_load_n(unpacked, __ATOMIC_RELAXED) > REQUEST_UNPACKED_MOST)
        return false;
    struct review *review = &reviewing->review;
    review->rules.spare = &node->codec_spares[shard];
    bool done = review_work(review, node->review_most);
    review->rules.spare = NULL;
    reviewing->state = done ? REVIEW_DONE : REVIEW_TOO_LONG;
    size_t bytes = done && !review->report.error ? review_cost(review) : node->review_most;
    __atomic_add_fetch(unpacked, (int64_t)bytes + OPENING_BYTES, __ATOMIC_RELAXED);
    return done;
}

/* ---- helpers ---- */

static void start_reviews(struct node *node)
{
    int shards = node->replicas.shards.count, most = shards > HELPERS_LEAST ? shards : HELPERS_LEAST;
    while (node->reviewing < most && !list_empty(&node->reviews)) {
        struct reviewing *next = container_of(node->reviews.next, struct reviewing, link);
        list_unlink(&next->link);
        node->reviewing++;
        next->begin_ns = env_now_ns(node->runtime.env);
        node->runtime.env->ops->submit(node->runtime.env, &next->job);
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
    if (--producing->reviews == 0)
        line_call_back(producing);
}

static void on_reviewed(struct job *job)
{
    struct reviewing *reviewing = (struct reviewing *)(void *)job;
    struct producing *producing = reviewing->produced->producing;
    struct node *node = producing_node(producing);
    struct rate *rate = request_quota_as(node, producing->request, producing->user, QUOTA_REQUEST);
    if (rate)
        charge_time(node, rate, reviewing->begin_ns);
    reviewing->state = REVIEW_DONE;
    producing->expired |= !producing->request->conn; /* What came behind it has not waited. */
    node->reviewing--;
    start_reviews(node);
    if (producing->lines_up)
        line_join(reviewing->produced);
    else
        produced_resume(reviewing->produced);
    let_others_on(producing);
    producing->waiting--;
    producing_go_on(producing);
}

void reviewing_hand_over(struct produced *produced)
{
    struct producing *producing = produced->producing;
    struct node *node = producing_node(producing);
    produced->reviewing->job = (struct job){.work = work, .done = on_reviewed, .lane = &node->reviews};
    if (!producing->user.data)
        producing->user = arena_str(&producing->request->arena, request_user(producing->request));
    producing->waiting++;
    producing->reviews++;
    conn_hold(producing->request->conn);
    list_push(&node->reviews, &produced->reviewing->link);
    start_reviews(node);
}

bool reviewing_withdraw(struct produced *produced)
{
    if (!produced->reviewing || !produced->reviewing->link.next)
        return false;
    list_unlink(&produced->reviewing->link);
    let_others_on(produced->producing);
    return true;
}
