/*
 * producer_ids.c - InitProducerId for idempotent producers.
 *
 * Ids come from the controller in blocks, so that none is ever given twice, whatever restarts.
 */
#include "broker/api/api.h"

enum { CALL_TIMEOUT_MS = 5000 };

struct id_wait {
    struct list link; /* First: in node->id_waits. */
    void (*ready)(void *context, int64_t id);
    void *context;
};

static void ask_for_block(struct node *node);

static void serve_waits(struct node *node)
{
    while (!list_empty(&node->id_waits) && node->producer_id < node->producer_id_end) {
        struct id_wait *wait = (struct id_wait *)(void *)node->id_waits.next;
        list_unlink(&wait->link);
        wait->ready(wait->context, node->producer_id++);
        mem_free(wait);
    }
    if (!list_empty(&node->id_waits))
        ask_for_block(node);
}

static void on_block(void *context, enum err err, void *body, struct arena *arena)
{
    struct node *node = context;
    const struct allocate_producer_ids_response *response = body;
    (void)arena;
    node->fetching_ids = false;
    if (!err && !response->error_code) {
        node->producer_id = response->producer_id_start;
        node->producer_id_end = response->producer_id_start + response->producer_id_len;
        serve_waits(node);
        return;
    }
    /* Without a controller the producers ask again themselves. */
    while (!list_empty(&node->id_waits)) {
        struct id_wait *wait = (struct id_wait *)(void *)node->id_waits.next;
        list_unlink(&wait->link);
        wait->ready(wait->context, -1);
        mem_free(wait);
    }
}

static void ask_for_block(struct node *node)
{
    if (node->fetching_ids)
        return;
    struct arena arena = {0};
    struct allocate_producer_ids_request *request = wire_new(&arena, allocate_producer_ids_request);
    request->broker_id = node->runtime.id;
    request->broker_epoch = node->replicas.broker_epoch;
    node->fetching_ids = true;
    channel_call(&node->quorum,
                 &(struct call){.on_reply = on_block,
                                .context = node,
                                .key = API_ALLOCATE_PRODUCER_IDS,
                                .version = 0,
                                .timeout_ms = CALL_TIMEOUT_MS},
                 request);
    arena_free(&arena);
}

void take_producer_id(struct node *node, void (*ready)(void *context, int64_t id), void *context)
{
    struct id_wait *wait = mem_zalloc(sizeof *wait);
    wait->ready = ready;
    wait->context = context;
    list_push(&node->id_waits, &wait->link);
    serve_waits(node);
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

void handle_init_producer_id(struct node *node, struct request *request)
{
    const struct init_producer_id_request *asked = request->body;
    if (asked->transactional_id.size < 0 && node->view.acl_rules.on && !may_write_somewhere(request)) {
        request_refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED, STR_NULL);
        return;
    }
    if (asked->transactional_id.size < 0) {
        take_producer_id(node, on_id, request);
        return;
    }
    handle_init_transactional_id(request);
}
