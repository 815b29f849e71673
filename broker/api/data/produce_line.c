/*
 * produce_line.c - batches that wait for the next round of the shards; see producing.h and replica/shards.h.
 *
 * To stand in line is like arriving a moment later: nothing is decided before the round. A shard does only
 * what goes well at once. Where a batch is refused or has to wait for anybody, it stops; the node takes that
 * batch and all behind it in that partition the ordinary way.
 *
 * The round is at the end of the turn, so nobody waits for company on a quiet node. It is earlier if there is
 * enough to do, and a little later while large requests are pouring in, of which a turn seldom brings more
 * than one to its end.
 */
#include "broker/api/data/produce_line.h"

#include "broker/api/common/quotas.h"
#include "broker/api/data/produce_append.h"
#include "broker/api/data/produce_review.h"
#include "broker/api/data/producing.h"
#include "common/bugs.h"

enum { SHARD_BYTES = 1024 * 1024 }; /* For each shard in a round: a millisecond at worst. */
enum { SHARES_MOST = 8 };           /* So many of those at most: all may be for one partition. */
enum { UNFOLDING = 8 };             /* A packed byte is about that much more work. */
enum { PATIENCE_NS = 1000000 };

struct lined {
    struct chore chore; /* First. */
    struct list link;   /* In the line, or `behind` another request. */
    struct produced *produced;
    bool tried; /* By a shard, and this has come of it: */
    int16_t error;
    struct append_result appended;
};

static struct lined *lined_of(struct list *link)
{
    return container_of(link, struct lined, link);
}

void line_init(struct produce_api *api)
{
    list_init(&api->line.batches);
    api->line.shard_bytes = SHARD_BYTES;
    api->line_join = line_join;
    api->line_call_back = line_call_back;
}

/* Who pays for the time that his requests take has them done while it is measured. */
bool line_is_for(const struct request *request)
{
    struct produce_api *api = produce_api_of(request);
    return request->conn->unwritten ||
           (api->replicas->shards.count > 1 && !request_quota(api->common, request, QUOTA_REQUEST));
}

/* ---- the line ---- */

static void enter(struct lined *lined)
{
    const struct produced *produced = lined->produced;
    struct producing *producing = produced->producing;
    struct produce_api *api = producing_api(producing);
    const struct partition *partition = produced_partition(produced);
    bool plain = !partition || reviewing_is_needless(produced, partition);
    list_push(&api->line.batches, &lined->link);
    api->line.bytes += CHORE_BYTES + (size_t)produced->asked->records.size + (plain ? 0 : api->review_most);
    if (producing->request->conn)
        producing->request->conn->unwritten++;
}

static bool work(struct chore *chore, struct partition *partition, int shard)
{
    struct lined *lined = (struct lined *)(void *)chore;
    const struct produced *produced = lined->produced;
    if (produced->producing->expired || !reviewing_is_quick(produced, shard) ||
        produced_needs_guard(produced, partition))
        return false;
    lined->tried = true;
    lined->error = produced_write(produced, partition, &lined->appended);
    return !lined->error;
}

void line_join(struct produced *produced)
{
    struct lined *lined = arena_alloc(&produced->producing->request->arena, sizeof *lined);
    *lined = (struct lined){.chore = {.work = work}, .produced = produced};
    produced->producing->waiting++;
    produced->producing->lined++;
    enter(lined);
}

void line_call_back(struct producing *producing)
{
    list_each_safe(&producing->behind, link) {
        list_unlink(link);
        enter(lined_of(link));
    }
}

/* ---- the round ---- */

static void hand_in(struct produce_api *api, struct lined *lined)
{
    struct produced *produced = lined->produced;
    struct partition *partition = produced_partition(produced);
    if (!partition || partition_check_leader(partition, -1))
        return;
    reviewing_begin(produced, partition);
    bool unfolds = produced->reviewing && produced->reviewing->state == REVIEW_DUE;
    lined->chore.bytes = (size_t)produced->asked->records.size * (unfolds ? UNFOLDING : 1);
    shards_add(&api->replicas->shards, partition, &lined->chore);
}

/* An earlier request of the same client, if helpers have some of it; otherwise NULL. */
static struct producing *find_ahead(const struct request *request)
{
    if (!request->conn || !request->conn->holds || has_bug(BUG_LINE_OVERTAKES))
        return NULL;
    for (struct list *link = request->conn->requests.next; link != &request->link; link = link->next) {
        const struct request *earlier = (const struct request *)(void *)link;
        struct producing *producing = earlier->context;
        if (earlier->key == API_PRODUCE && !earlier->answered && producing->reviews)
            return producing;
    }
    return NULL;
}

static void take_back(struct lined *lined)
{
    struct produced *produced = lined->produced;
    struct producing *producing = produced->producing, *ahead = NULL;
    list_unlink(&lined->link);
    if (lined->tried)
        produced_conclude(produced, produced_partition(produced), lined->error, &lined->appended);
    else if ((ahead = find_ahead(producing->request)))
        list_push(&ahead->behind, &lined->link);
    else
        produced_resume(produced);
    if (producing->request->conn)
        conn_written(producing->request->conn);
    if (ahead)
        return;
    producing->lined--;
    producing->waiting--;
    producing_go_on(producing);
}

static void write_all(struct produce_api *api)
{
    struct list *batches = &api->line.batches;
    list_each(batches, link)
        hand_in(api, lined_of(link));
    shards_run(&api->replicas->shards, api->runtime->env);
    while (!list_empty(batches))
        take_back(lined_of(batches->next));
    api->line.bytes = 0;
}

/* The time goes to the account of who has filled it up: mostly, of those who ask for most (net/turns.h). */
void line_keep_short(struct produce_api *api)
{
    int shards = api->replicas->shards.count;
    if (api->line.bytes >= api->line.shard_bytes * (size_t)(shards < SHARES_MOST ? shards : SHARES_MOST))
        write_all(api);
}

void line_settle(struct produce_api *api)
{
    if (list_empty(&api->line.batches))
        return;
    const struct request *first = lined_of(api->line.batches.next)->produced->producing->request;
    if (!api->server->pouring || env_now_ns(api->runtime->env) - first->arrived_ns >= PATIENCE_NS)
        write_all(api);
}

void line_free(struct produce_api *api)
{
    while (!list_empty(&api->line.batches)) {
        struct lined *lined = lined_of(api->line.batches.next);
        lined->produced->producing->expired = true;
        take_back(lined);
    }
}
