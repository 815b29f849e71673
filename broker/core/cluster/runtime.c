/* runtime.c - see runtime.h. */
#include "broker/core/cluster/runtime.h"

void runtime_new_incarnation(struct runtime *runtime)
{
    uint8_t random[16];
    runtime->env->ops->random(runtime->env, random, sizeof random);

    bool signs = str_is_any_case(str_of(config_text(runtime->config, "admin.access")), "full") ||
                 *config_text(runtime->config, "admin.listeners");
    runtime->incarnation =
        signs ? node_key_init(&runtime->key, runtime->id, random) : incarnation_without_key(random);
}

uint64_t runtime_init(struct runtime *runtime, struct env *env, const struct config *config)
{
    uint64_t seed;
    env->ops->random(env, &seed, sizeof seed);
    runtime->env = env;
    runtime->timers.listens = true;
    runtime->config = config;
    runtime->prng.state = seed;
    runtime->id = (int32_t)config_int(config, "node.id");
    runtime_new_incarnation(runtime);
    runtime->roles = roles_parse(config);
    runtime->logger = (struct logger){.env = env,
                                      .budget = &runtime->log_budget,
                                      .node_id = runtime->id,
                                      .level = LOG_INFO,
                                      .json = strcmp(config_text(config, "log.format"), "json") == 0};
    log_level_parse(config_text(config, "log.level"), &runtime->logger.level);
    return get_be64(runtime->incarnation.bytes);
}

void runtime_free(struct runtime *runtime)
{
    vec_free(&runtime->timers.heap);
}
