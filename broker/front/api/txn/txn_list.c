/*
 * txn_list.c - ListTransactions: which there are on this broker, and of those the ones that are wanted.
 *
 * WHY SOME WAIT. A client can ask for names that match a pattern of its own, and there can be very many. So
 * the list is made at once, and names are matched in as many turns as that takes, a little in each. Who asks
 * with a pattern waits in line with his like.
 */
#include "broker/base/net/local_call.h"
#include "broker/coordinators/txn/txn.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/txn/txn_api.h"
#include "common/pattern.h"

enum { TURN_STEPS = 50000 }; /* As pattern.h counts them. */

struct listing {
    struct list link; /* First: in api->listings. */
    struct request *request;
    const struct list_transactions_request *asked;
    struct list_transactions_response *response;
    VEC(struct list_transactions_response_transaction_state) list;
    struct map states, producers; /* That are wanted; none: all of them. */
    struct pattern *pattern;      /* NULL: any name will do. */
    size_t seen, kept;            /* So many names of the list were matched, and so many of them do. */
};

/* ---- the list ---- */

static bool is_wanted(const struct txn *txn, const struct listing *listing, int64_t wall_ms)
{
    int64_t longer_ms = listing->asked->duration_filter;
    bool long_enough = longer_ms < 0 || txn->start_ms < wall_ms - longer_ms;
    return (listing->asked->state_filters.count == 0 ||
            map_get_str(&listing->states, str_of(txn_state_name(txn->state)))) &&
           (listing->asked->producer_id_filters.count == 0 ||
            map_get_int(&listing->producers, txn->producer_id)) &&
           long_enough;
}

static void collect(struct txn_api *api, struct listing *listing)
{
    struct request *request = listing->request;
    int64_t wall_ms = replicas_stamp(api->coordinators->replicas);
    struct shard *shard;
    for (size_t at = 0; map_next(&api->coordinators->shards[COORDINATOR_TXN], &at, &shard);) {
        const struct txns *txns = shard->state;
        struct txn *txn;
        if (shard->loading)
            listing->response->error_code = KE_COORDINATOR_LOAD_IN_PROGRESS;
        for (size_t t = 0; !shard->loading && map_next(&txns->by_id, &t, &txn);) {
            struct str id = str_of(txn->id);
            if (txn->is_deferred || !is_wanted(txn, listing, wall_ms) ||
                !may_quietly(request, ACL_DESCRIBE, ACL_TXN_ID, id))
                continue;
            if (listing->pattern) /* It may be gone when its turn comes. */
                id = arena_str(&request->arena, id);
            vec_push(&listing->list, ((struct list_transactions_response_transaction_state){
                                         id, txn->producer_id, str_of(txn_state_name(txn->state))}));
        }
    }
}

/* What the client asks for, in words that are quick to look up. */
static void read_filters(struct listing *listing)
{
    const struct list_transactions_request *asked = listing->asked;
    struct list_transactions_response *response = listing->response;
    enum txn_state state;
    response->unknown_state_filters.items =
        arena_alloc(&listing->request->arena, ((size_t)asked->state_filters.count + 1) * sizeof(struct str));
    for (int32_t i = 0; i < asked->state_filters.count; i++)
        if (txn_state_parse(asked->state_filters.items[i], &state))
            map_put_str(&listing->states, asked->state_filters.items[i], listing);
        else
            response->unknown_state_filters.items[response->unknown_state_filters.count++] =
                asked->state_filters.items[i];
    for (int32_t i = 0; i < asked->producer_id_filters.count; i++)
        map_put_int(&listing->producers, asked->producer_id_filters.items[i], listing);
}

/* ---- its end ---- */

static void let_go(struct listing *listing)
{
    list_unlink(&listing->link);
    vec_free(&listing->list);
    map_free(&listing->states);
    map_free(&listing->producers);
    pattern_free(listing->pattern);
    mem_free(listing);
}

static void answer(struct listing *listing)
{
    listing->response->transaction_states.items = listing->list.items;
    listing->response->transaction_states.count = (int32_t)listing->list.count;
    request_reply(listing->request, listing->response);
    let_go(listing);
}

/* ---- names that match ---- */

static bool match(struct listing *listing)
{
    for (int64_t steps = TURN_STEPS; steps > 0 && listing->seen < listing->list.count; listing->seen++) {
        int left = PATTERN_STEPS;
        if (pattern_matches_in(listing->pattern, listing->list.items[listing->seen].transactional_id, &left))
            listing->list.items[listing->kept++] = listing->list.items[listing->seen];
        steps -= PATTERN_STEPS - left + 1;
    }
    if (listing->seen < listing->list.count)
        return false;
    listing->list.count = listing->kept;
    return true;
}

static void on_turn(struct timer *timer)
{
    (void)timer; /* That there is a turn is enough. */
}

void listings_init(struct txn_api *api)
{
    list_init(&api->listings);
}

void listings_settle(struct txn_api *api)
{
    if (list_empty(&api->listings))
        return;
    struct listing *listing = (struct listing *)(void *)api->listings.next;
    struct request *request = listing->request;
    if (request_is_abandoned(request)) {
        let_go(listing);
        request_abort(request);
    } else if (match(listing)) {
        answer(listing);
    } else {
        list_unlink(&listing->link);
        list_push(&api->listings, &listing->link);
    }
    if (list_empty(&api->listings))
        return;
    request = ((struct listing *)(void *)api->listings.next)->request;
    request->timer.fire = on_turn;
    timer_set(&api->runtime->timers, &request->timer, env_now(api->runtime->env));
}

void listings_free(struct txn_api *api)
{
    while (!list_empty(&api->listings)) {
        struct listing *listing = (struct listing *)(void *)api->listings.next;
        struct request *request = listing->request;
        let_go(listing);
        request_abort(request);
    }
}

void handle_list_transactions(struct txn_api *api, struct request *request)
{
    const struct list_transactions_request *asked = request->body;
    struct list_transactions_response *response = wire_new(&request->arena, list_transactions_response);
    struct buf why = {0};
    struct pattern *pattern = str_empty(asked->transactional_id_pattern)
                                  ? NULL
                                  : pattern_new(asked->transactional_id_pattern, &why);
    if (why.size > 0) {
        response->error_code = KE_INVALID_REGULAR_EXPRESSION;
        buf_free(&why);
        request_reply(request, response);
        return;
    }
    struct listing *listing = mem_zalloc(sizeof *listing);
    *listing = (struct listing){.request = request, .asked = asked, .response = response, .pattern = pattern};
    read_filters(listing);
    collect(api, listing);
    list_push(&api->listings, &listing->link);
    if (!pattern)
        answer(listing);
}
