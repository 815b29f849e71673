/*
 * registry_health.c - findings of `doctor` about a _schemas that could lose schemas.
 *
 * Where no broker serves it, _schemas is an ordinary topic and has no findings. All brokers give the same
 * texts, so each is printed once.
 */
#include "broker/front/health/node_health.h"

#include "broker/base/metadata/cordons.h"
#include "broker/services/registry/registry.h"
#include "broker/services/registry/topic_configs.h"

#define SET_CONFIG "cairn config set --topic " REGISTRY_TOPIC " "
#define LOSS " Records with the ids of lost schemas cannot be read."

enum { SAFE_REPLICAS = 3 };

struct report {
    const struct health *health;
    const struct topic *topic;
    struct arena *arena;
    struct describe_node_response *response;
};

static void add(const struct report *report, const char *text, const char *meaning, const char *cure)
{
    node_health_add_finding(
        report->arena, report->response,
        arena_printf(report->arena, "the schema registry's topic " REGISTRY_TOPIC " %s", text),
        str_of(meaning), str_of(cure));
}

static int32_t count_usable_brokers(const struct image *image)
{
    const struct image_broker *broker;
    int32_t count = 0;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        count += !broker->info.fenced && !broker_is_cordoned(image, &broker->info);
    return count;
}

/* Two replicas pass where the operator has chosen that number for the internal topics. */
static void check_replicas(const struct report *report)
{
    const struct cluster_view *view = report->health->view;
    const struct meta_partition *partition = &report->topic->partitions[0];
    int32_t replicas = partition->replicas.count - partition->removing.count;
    int64_t configured = config_int(report->health->runtime->config, REGISTRY_REPLICAS_CONFIG);

    bool has_too_few = replicas == 1 || (replicas < SAFE_REPLICAS && replicas < configured);
    if (has_too_few && count_usable_brokers(view->image) >= SAFE_REPLICAS)
        add(report, replicas == 1 ? "has only one replica" : "has only two replicas",
            "There are enough brokers for three, which protect the schemas better from failed disks." LOSS,
            "give it three replicas with kafka-reassign-partitions");

    if (replicas - partition->adding.count >= SAFE_REPLICAS &&
        topic_setting_int(&view->settings, STR(REGISTRY_TOPIC), "min.insync.replicas") < 2)
        add(report, "has min.insync.replicas=1",
            "A new schema may be acknowledged while only one disk has it." LOSS,
            SET_CONFIG "min.insync.replicas=2");
}

/* A managed topic never has an unclean election by its config. */
static void check_configs(const struct report *report)
{
    const struct cluster_view *view = report->health->view;
    struct str name = STR(REGISTRY_TOPIC);
    bool is_managed = topic_is_registry_managed(view->image, name);

    if (topic_setting_has(&view->settings, name, "cleanup.policy", "delete"))
        add(report, "has a cleanup.policy with delete", "Retention will delete the schemas." LOSS,
            SET_CONFIG "cleanup.policy=compact; if the topic is mirrored, set that at the source");

    if (!is_managed && topic_setting_bool(&view->settings, name, "unclean.leader.election.enable"))
        add(report, "has unclean.leader.election.enable=true",
            "A replica that lacks the newest schemas can become the leader." LOSS,
            SET_CONFIG "unclean.leader.election.enable=false");
}

void registry_health_describe(const struct health *health, struct arena *arena,
                              struct describe_node_response *response)
{
    const struct report report = {health, image_topic(health->view->image, STR(REGISTRY_TOPIC)), arena,
                                  response};
    bool is_served = health->has_registry_listener || registry_status_of(health->registry).is_following;
    if (!is_served || !report.topic || report.topic->partition_count == 0)
        return;

    if (report.topic->partition_count > 1) {
        add(&report, "has more than one partition", "The registry cannot read it, and every call fails.",
            "delete the topic if it has no schemas, or else copy its records to a new one with one "
            "partition");
        return;
    }

    check_configs(&report);
    check_replicas(&report);
}
