/* runtime.c - see runtime.h. */
#include "broker/cluster/runtime.h"

uint64_t runtime_init(struct runtime *runtime, struct env *env, const struct config *config)
{
    uint64_t seed;
    uint8_t random[16];
    env->ops->random(env, &seed, sizeof seed);
    env->ops->random(env, random, sizeof random);
    runtime->env = env;
    runtime->timers.listens = true;
    runtime->config = config;
    runtime->prng.state = seed;
    runtime->incarnation = uuid_make(random);
    runtime->id = (int32_t)config_int(config, "node.id");
    runtime->roles = roles_parse(config);
    runtime->logger = (struct logger){.env = env,
                                      .budget = &runtime->log_budget,
                                      .node_id = runtime->id,
                                      .level = LOG_INFO,
                                      .json = strcmp(config_text(config, "log.format"), "json") == 0};
    log_level_parse(config_text(config, "log.level"), &runtime->logger.level);
    return get_be64(random);
}

void runtime_free(struct runtime *runtime)
{
    vec_free(&runtime->timers.heap);
}
