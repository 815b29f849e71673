/*
 * loading.c - who asks a coordinator that still reads its log waits for it.
 *
 * Kafka sends him away to come back. Some clients leave their group for seconds then, hand the error to their
 * user, or cannot end their transaction any more.
 */
#include "broker/front/api/common/api_common.h"

#include "broker/front/api/common/seekers.h"
#include "common/marks.h"

enum { LOAD_MS = 2000 };

struct loading { /* In the request's arena. */
    enum coordinator_type type;
    struct str key;
    void (*handle)(struct request *request);
};

static bool is_loaded(const struct request *request)
{
    const struct api_common *common = api_common_of(request);
    const struct loading *loading = request->context;
    struct shard *shard;
    return coordinator_find(common->coordinators, loading->type, loading->key, &shard) !=
           KE_COORDINATOR_LOAD_IN_PROGRESS;
}

static void go_on(struct request *request)
{
    const struct loading *loading = request->context;
    request->context = NULL;
    loading->handle(request);
}

bool loads_first(struct api_common *common, struct request *request, enum coordinator_type type,
                 struct str key, void (*handle)(struct request *request))
{
    static const struct seeking loaded = {is_loaded, go_on, LOAD_MS, true};
    struct shard *shard;
    if (env_now(common->runtime->env) - request->arrived_ms >= LOAD_MS ||
        coordinator_find(common->coordinators, type, key, &shard) != KE_COORDINATOR_LOAD_IN_PROGRESS)
        return false;
    mark_reached("", "a request waits for its coordinator to load");
    struct loading *loading = arena_alloc(&request->arena, sizeof *loading);
    *loading = (struct loading){type, key, handle};
    request->context = loading;
    seek(common, request, &loaded);
    return true;
}
