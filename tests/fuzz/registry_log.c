/* registry_log.c - the batches of _schemas, which another registry may have written. */
#include "broker/services/registry/parts.h"
#include "tests/fuzz/fuzz.h"

enum { STABLE_OFFSET = 1000 };

static int64_t now_ms(struct env *env)
{
    (void)env;
    return 0;
}

/* Returns whether the state has advanced. */
static bool replay_once(struct registry *registry, const uint8_t *data, size_t size)
{
    const struct registry_follower *follower = &registry->follower;
    int64_t before = follower->next_offset;
    aborted_list aborted = {0};

    vec_push(&aborted, ((struct aborted_txn){.producer_id = 1, .first_offset = 2}));
    enum err err = replay_fetched(
        registry,
        &(struct fetched){.data = data, .size = size, .aborted = &aborted, .stable_offset = STABLE_OFFSET});
    vec_free(&aborted);

    verify(err == OK || err == ERR_CORRUPT);
    verify(follower->next_offset >= before && follower->next_offset <= STABLE_OFFSET);
    registry_state_check(follower->state);
    return follower->next_offset > before;
}

void fuzz_registry_log(const uint8_t *data, size_t size)
{
    static const struct env_ops ops = {.now_ms = now_ms};
    struct env env = {.ops = &ops};
    struct config config = {0};
    struct runtime runtime = {.env = &env, .config = &config};
    struct cluster_view view = {.image = image_new()};
    uint8_t *signed_data = fuzz_sign_all(data, size);

    view.settings = (struct settings){.config = &config, .image = view.image};
    struct registry *registry = registry_new(&(struct registry_parts){.runtime = &runtime, .view = &view});

    /* A leader sends the batch that holds the fetch offset, so some records come twice. */
    if (replay_once(registry, signed_data, size))
        replay_once(registry, signed_data, size);

    registry_close(registry);
    registry_free(registry);
    mem_free(signed_data);
    image_free(view.image);
}
