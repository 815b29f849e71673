/*
 * producer_ids.c - InitProducerId for idempotent producers.
 *
 * Ids come from the controller in blocks, so that none is ever given twice, whatever restarts.
 */
#include "broker/base/net/local_call.h"
#include "broker/core/quorum/channel.h"
#include "broker/core/replica/replicas.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/txn/txn_api.h"

enum { CALL_TIMEOUT_MS = 5000 };

struct id_wait {
    struct list link; /* First: in api->id_waits. */
    void (*ready)(void *context, int64_t id);
    void *context;
};

static void ask_for_block(struct txn_api *api);
static void give_id(struct request *request);

static void serve_waits(struct txn_api *api)
{
    while (!list_empty(&api->id_waits) && api->producer_id < api->producer_id_end) {
        struct id_wait *wait = (struct id_wait *)(void *)api->id_waits.next;
        list_unlink(&wait->link);
        wait->ready(wait->context, api->producer_id++);
        mem_free(wait);
    }
    if (!list_empty(&api->id_waits))
        ask_for_block(api);
}

static void on_block(void *context, enum err err, void *body, struct arena *arena)
{
    struct txn_api *api = context;
    const struct allocate_producer_ids_response *response = body;
    (void)arena;
    api->fetching_ids = false;
    if (!err && !response->error_code) {
        api->producer_id = response->producer_id_start;
        api->producer_id_end = response->producer_id_start + response->producer_id_len;
        serve_waits(api);
        return;
    }
    producer_ids_fail(api); /* Without a controller the producers ask again themselves. */
}

void producer_ids_fail(struct txn_api *api)
{
    while (!list_empty(&api->id_waits)) {
        struct id_wait *wait = (struct id_wait *)(void *)api->id_waits.next;
        list_unlink(&wait->link);
        wait->ready(wait->context, -1);
        mem_free(wait);
    }
}

static void ask_for_block(struct txn_api *api)
{
    if (api->fetching_ids)
        return;
    struct arena arena = {0};
    struct allocate_producer_ids_request *request = wire_new(&arena, allocate_producer_ids_request);
    request->broker_id = api->runtime->id;
    request->broker_epoch = api->replicas->broker_epoch;
    api->fetching_ids = true;
    channel_call(api->quorum,
                 &(struct call){.on_reply = on_block,
                                .context = api,
                                .key = API_ALLOCATE_PRODUCER_IDS,
                                .version = 0,
                                .timeout_ms = CALL_TIMEOUT_MS},
                 request);
    arena_free(&arena);
}

void producer_ids_init(struct txn_api *api)
{
    list_init(&api->id_waits);
}

static void on_id_from_control(void *context, enum err err, void *body, struct arena *arena)
{
    struct id_wait *wait = context;
    (void)arena;
    wait->ready(wait->context, err ? -1 : ((const struct init_producer_id_response *)body)->producer_id);
    mem_free(wait);
}

void take_producer_id(struct txn_api *api, void (*ready)(void *context, int64_t id), void *context)
{
    struct id_wait *wait = mem_zalloc(sizeof *wait);
    wait->ready = ready;
    wait->context = context;
    if (!api->quorum) { /* A data loop asks the control loop, as an idempotent producer would. */
        local_call(api->common->loop->server, &(struct local_target){.loop = CONTROL_LOOP, .handle = give_id},
                   &(struct call){on_id_from_control, wait, API_INIT_PRODUCER_ID, 0, 0},
                   &(struct init_producer_id_request){.transactional_id = STR_NULL});
        return;
    }
    list_push(&api->id_waits, &wait->link);
    serve_waits(api);
}

static void on_id(void *context, int64_t id)
{
    struct request *request = context;
    struct init_producer_id_response *response = wire_new(&request->arena, init_producer_id_response);
    response->producer_id = id;
    response->producer_epoch = id < 0 ? -1 : 0;
    response->error_code = id < 0 ? KE_COORDINATOR_LOAD_IN_PROGRESS : KE_NONE;
    request_reply(request, response);
}

static void give_id(struct request *request)
{
    take_producer_id(txn_api_of(request), on_id, request);
}

void handle_init_producer_id(struct txn_api *api, struct request *request)
{
    const struct init_producer_id_request *asked = request->body;
    if (asked->transactional_id.size < 0 && api->view->acl_rules.on && !may_write_somewhere(request)) {
        request_refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED, STR_NULL);
        return;
    }
    if (asked->transactional_id.size < 0) {
        take_producer_id(api, on_id, request);
        return;
    }
    handle_init_transactional_id(request);
}
