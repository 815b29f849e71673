/* node_checks.c - see node_checks.h. */
#include "broker/core/controller/policies/node_checks.h"

#include "broker/core/controller/directories.h"
#include "broker/core/controller/policies/cluster_rules.h"
#include "broker/core/controller/policies/deleted_topics.h"
#include "broker/core/controller/policies/login_rules.h"

#define NODE_CHECKS_HOLD "node.checks"
#define JOURNAL_HOLD "journal"

static bool is_held(const struct controller *controller, const char *key)
{
    return image_config(controller->image, RESOURCE_LEVEL_HOLD, STR(""), key) != NULL;
}

static void set_hold(struct controller *controller, const char *key, bool holds)
{
    if (holds != is_held(controller, key))
        controller_set_config(controller, RESOURCE_LEVEL_HOLD, STR(""), str_of(key),
                              holds ? STR("true") : STR_NULL);
}

static bool has_never_joined(const struct controller *controller, int32_t id)
{
    return !node_is_registered(controller->image, id) &&
           !image_config_set(controller->image, RESOURCE_UNREGISTERED, str_of(id_as_text(id).text));
}

bool node_checks_leave_out(const struct controller *controller, int32_t id)
{
    return ids_has(&controller->down_voters, id) && has_never_joined(controller, id);
}

enum support { SUPPORTED, AWAITS_FIRST_REGISTRATION, UNSUPPORTED };

static enum support find_support(const struct controller *controller, int32_t level)
{
    enum support support = SUPPORTED;
    for (int32_t i = 0; i < controller->voters.count; i++) {
        int32_t id = controller->voters.ids[i];
        if (id == controller->settings.node_id || node_checks_leave_out(controller, id) ||
            node_supports_level(controller->image, id, level))
            continue;

        if (!has_never_joined(controller, id))
            return UNSUPPORTED;
        support = AWAITS_FIRST_REGISTRATION;
    }
    return brokers_support_level(controller->image, level) ? support : UNSUPPORTED;
}

bool node_checks_keep_waiting(const struct controller *controller, int32_t id)
{
    if (image_checks_nodes(controller->image))
        return !login_rules_admit(controller->image, id);
    return !controller->has_seen_older_node && !is_held(controller, NODE_CHECKS_HOLD) &&
           find_support(controller, CAIRN_NODE_CHECKS) != UNSUPPORTED;
}

static bool has_older_node(const struct controller *controller, int32_t level)
{
    for (int32_t i = 0; i < controller->voters.count; i++) {
        int32_t id = controller->voters.ids[i];
        if (node_is_registered(controller->image, id) && !node_supports_level(controller->image, id, level))
            return true;
    }
    return !brokers_support_level(controller->image, level);
}

void node_checks_note_releases(struct controller *controller)
{
    if (!image_checks_nodes(controller->image) && has_older_node(controller, CAIRN_NODE_CHECKS))
        controller->has_seen_older_node = true;
}

static void review_node_checks(struct controller *controller)
{
    if (has_older_node(controller, CAIRN_NODE_CHECKS))
        set_hold(controller, NODE_CHECKS_HOLD, false);

    if (find_support(controller, CAIRN_NODE_CHECKS) == SUPPORTED && !is_held(controller, NODE_CHECKS_HOLD)) {
        controller_raise_level(controller, CAIRN_NODE_CHECKS);
        login_rules_make_due(controller);
        if (controller->has_seen_older_node)
            login_rules_on_upgrade(controller);
        else if (controller->image->topics.count == 0) /* The cluster is new. */
            controller_keep_deleted_by_default(controller);
    }
    directories_begin(controller);
}

static void review_journal(struct controller *controller)
{
    if (has_older_node(controller, CAIRN_JOURNAL))
        set_hold(controller, JOURNAL_HOLD, false);

    if (find_support(controller, CAIRN_JOURNAL) == SUPPORTED && !is_held(controller, JOURNAL_HOLD))
        controller_raise_level(controller, CAIRN_JOURNAL);
}

void node_checks_review(struct controller *controller)
{
    if (!controller->image->cluster_id)
        return;

    if (!image_checks_nodes(controller->image))
        review_node_checks(controller);
    if (image_feature(controller->image, CAIRN_FEATURE) == CAIRN_NODE_CHECKS)
        review_journal(controller);
}

static void on_level_request(struct controller *controller, int32_t former_level)
{
    int32_t level = image_feature(controller->image, CAIRN_FEATURE);
    set_hold(controller, JOURNAL_HOLD, level == CAIRN_NODE_CHECKS && former_level > level);
    controller->review_due = true; /* The default of min.insync.replicas depends on the level. */

    bool had_node_checks = former_level >= CAIRN_NODE_CHECKS;
    if (had_node_checks == image_checks_nodes(controller->image)) {
        cluster_rules_review(controller); /* See rule_level(). */
        return;
    }

    set_hold(controller, NODE_CHECKS_HOLD, !image_checks_nodes(controller->image));
    if (image_checks_nodes(controller->image))
        login_rules_on_upgrade(controller);
    directories_begin(controller);
}

const struct policy node_checks_policy = {.on_level_request = on_level_request};
