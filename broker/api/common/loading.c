/*
 * loading.c - who asks a coordinator that still reads its log waits for it.
 *
 * Kafka sends him away to come back. Some clients leave their group for seconds then, hand the error to their
 * user, or cannot end their transaction any more.
 */
#include "broker/api/api.h"

enum { LOAD_MS = 2000 };

struct loading { /* In the request's arena. */
    enum coordinator_type type;
    struct str key;
    void (*handle)(struct node *node, struct request *request);
};

static bool is_loaded(const struct node *node, const struct request *request)
{
    const struct loading *loading = request->context;
    struct shard *shard;
    return coordinator_find(&node->coordinators, loading->type, loading->key, &shard) !=
           KE_COORDINATOR_LOAD_IN_PROGRESS;
}

static void go_on(struct node *node, struct request *request)
{
    const struct loading *loading = request->context;
    request->context = NULL;
    loading->handle(node, request);
}

bool loads_first(struct node *node, struct request *request, enum coordinator_type type, struct str key,
                 void (*handle)(struct node *node, struct request *request))
{
    static const struct seeking loaded = {is_loaded, go_on, LOAD_MS, true};
    struct shard *shard;
    if (env_now(node->runtime.env) - request->arrived_ms >= LOAD_MS ||
        coordinator_find(&node->coordinators, type, key, &shard) != KE_COORDINATOR_LOAD_IN_PROGRESS)
        return false;
    struct loading *loading = arena_alloc(&request->arena, sizeof *loading);
    *loading = (struct loading){type, key, handle};
    request->context = loading;
    seek(node, request, &loaded);
    return true;
}
