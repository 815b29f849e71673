/* topic_configs.h - the configs of a new _schemas, for the registry and for `cairn restore`. PURE. */
#ifndef BROKER_REGISTRY_TOPIC_CONFIGS_H
#define BROKER_REGISTRY_TOPIC_CONFIGS_H

#include "broker/base/metadata/registry_topic.h"
#include "common/config.h"
#include "messages.h"

#define REGISTRY_REPLICAS_CONFIG "offsets.topic.replication.factor"

struct registry_topic_configs {
    struct create_topics_request_config items[6]; /* Each text ends with a NUL. */
};

static inline struct registry_topic_configs registry_topic_configs(const struct config *config)
{
    const char *min_isr = config_text(config, "transaction.state.log.min.isr");

    return (struct registry_topic_configs){{{STR(REGISTRY_MANAGED), STR("true")},
                                            {STR("cleanup.policy"), STR("compact")},
                                            {STR("flush.messages"), STR("1")},
                                            {STR("max.message.bytes"), STR("2097152")},
                                            {STR("min.insync.replicas"), str_of(min_isr)},
                                            {STR("unclean.leader.election.enable"), STR("false")}}};
}

#endif
