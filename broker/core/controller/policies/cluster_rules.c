/* cluster_rules.c - see cluster_rules.h. */
#include "broker/core/controller/policies/cluster_rules.h"

#include "broker/base/metadata/client_auth.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/reach.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/controller/config_request.h"
#include "broker/core/controller/policies/login_rules.h"
#include "broker/core/controller/policies/node_checks.h"
#include "broker/core/controller/roster.h"

enum { REVIEW_MS = 1000 };

/* One pass over the rules. */
struct review {
    struct controller *controller;
    const struct image *image;
    struct arena arena;
    struct rule_nodes nodes;
    size_t missing_brokers, missing_voters; /* Those without a report. */
};

struct report {
    int32_t id;
    bool is_broker;
    const char *roles;              /* NULL: the node has left the cluster. */
    const char *values[RULE_COUNT]; /* NULL: its file does not set it. */
    const char *client_auth;
};

static bool is_same(const char *a, const char *b)
{
    return str_is(str_of(a), b);
}

/* Returns whether the value has changed. `value` may point into the image. */
static bool store(struct review *review, int32_t type, const char *set, const char *key, const char *value)
{
    return controller_update_config(review->controller, type, str_of(set), str_of(key),
                                    arena_str(&review->arena, str_of(value)));
}

static bool store_rule(struct review *review, const char *set, const struct cluster_rule *rule,
                       const char *value)
{
    return store(review, RESOURCE_CLUSTER_RULES, set, rule->name, value);
}

static void store_of_node(struct review *review, const char *set, int32_t id, const char *value)
{
    store(review, RESOURCE_NODE_CONFIGS, set, id_as_text(id).text, value);
}

static void list_nodes(struct review *review)
{
    const struct id_list *voters = &review->controller->voters;
    const struct image_broker *broker;
    review->nodes = rule_nodes_of(review->image, &review->arena);
    review->missing_brokers = review->missing_voters = 0;

    for (size_t at = 0; map_next(&review->image->brokers, &at, &broker);)
        review->missing_brokers += !node_has_report(review->image, broker->info.id);
    for (int32_t i = 0; i < voters->count; i++)
        review->missing_voters += !node_has_report(review->image, voters->ids[i]) &&
                                  !image_broker(review->image, voters->ids[i]) &&
                                  !node_checks_leave_out(review->controller, voters->ids[i]);
}

static struct review begin_review(struct controller *controller)
{
    struct review review = {.controller = controller, .image = controller->image};
    list_nodes(&review);
    return review;
}

/* ---- reports ---- */

static bool has_other_broker(const struct review *review, int32_t id)
{
    for (size_t i = 0; i < review->nodes.count; i++)
        if (review->nodes.items[i].is_broker && review->nodes.items[i].id != id)
            return true;
    return false;
}

/*
 * A line that leaves the last of several brokers has left them all, which is a rolling change. If other
 * brokers still have the line, derive_kept() stores it again. A broker that leaves changes no file.
 */
static void store_report(struct review *review, const struct report *report)
{
    for (size_t i = 0; i < RULE_COUNT; i++) {
        const struct cluster_rule *rule = &cluster_rules[i];
        bool has_changed =
            store(review, RESOURCE_NODE_CONFIGS, id_as_text(report->id).text, rule->name, report->values[i]);

        bool has_lost_line = has_changed && !report->values[i] && report->roles;
        if (has_lost_line && report->is_broker && has_other_broker(review, report->id))
            store_rule(review, RULES_KEPT, rule, NULL);
    }
    store(review, RESOURCE_NODE_CONFIGS, id_as_text(report->id).text, CLIENT_AUTH_CONFIG,
          report->client_auth);
    store_of_node(review, RULES_ROLES, report->id, report->roles);
    list_nodes(review);
}

static bool is_member(const struct review *review, const struct rule_node *node)
{
    if (node->is_broker)
        return image_broker(review->image, node->id) != NULL;
    return roster_has(review->image, node->id) || ids_has(&review->controller->voters, node->id);
}

static void drop_former_nodes(struct review *review)
{
    const struct rule_nodes nodes = review->nodes;
    for (size_t i = 0; i < nodes.count; i++) {
        const struct rule_node *node = &nodes.items[i];
        if (is_member(review, node))
            continue;

        store_report(review, &(struct report){.id = node->id, .is_broker = node->is_broker});
        store_of_node(review, RULES_DIFFERS, node->id, NULL);
        store_of_node(review, REACH_SET, node->id, NULL);
        login_rules_forget(review->controller, node->id);
    }
}

/* ---- values in force ---- */

/* The safest value that the files set, of the nodes that use it. NULL: no file sets one. */
static const char *safest_reported(struct review *review, const struct cluster_rule *rule)
{
    const char *safest = NULL;
    for (size_t i = 0; i < review->nodes.count; i++)
        if (rule_applies(rule, &review->nodes.items[i]))
            safest = rule_safer(rule, safest, rule_reported(review->image, rule, review->nodes.items[i].id),
                                &review->arena);
    return safest;
}

static void derive_kept(struct review *review, const struct cluster_rule *rule)
{
    const char *value = safest_reported(review, rule);
    if (!value)
        return;

    /* After a restore, the brokers that have not reported yet may have the former value. */
    if (review->missing_brokers > 0)
        value = rule_safer(rule, value, rules_value(review->image, RULES_KEPT, rule->name), &review->arena);

    bool keeps_more = !is_same(rule_safer(rule, rule->fallback, value, &review->arena), rule->fallback);
    store_rule(review, RULES_KEPT, rule, keeps_more ? value : NULL);
}

/* NULL: no node that uses it has reported. */
static const char *safest_value(struct review *review, const struct cluster_rule *rule)
{
    const char *kept = rules_value(review->image, RULES_KEPT, rule->name), *safest = NULL;
    for (size_t i = 0; i < review->nodes.count; i++) {
        const struct rule_node *node = &review->nodes.items[i];
        if (!rule_applies(rule, node))
            continue;

        const char *value = rule_on_node(review->image, rule, node->id, &review->arena);
        if (!rule_dynamic(review->image, rule, node->id, &review->arena))
            value = rule_safer(rule, value, kept, &review->arena);
        safest = rule_safer(rule, safest, value, &review->arena);
    }
    return safest;
}

static void derive_in_force(struct review *review, const struct cluster_rule *rule)
{
    if (rule->effect == RULE_KEEPS)
        derive_kept(review, rule);

    const char *value = safest_value(review, rule);
    bool is_suspended = image_feature(review->image, CAIRN_FEATURE) < rule_level(rule);
    if (!value && !is_suspended)
        return;

    if (rule->effect == RULE_VETOED && is_same(value, "true"))
        value = NULL;
    if (store_rule(review, RULES_IN_FORCE, rule, value) && rule->effect != RULE_KEEPS)
        review->controller->review_due = true;
}

/* ---- the authorizer ---- */

static bool has_authorizer(const struct review *review, bool has_super_users)
{
    const struct image *image = review->image;
    size_t count = 0, all = review->nodes.count + review->missing_brokers + review->missing_voters;
    for (size_t i = 0; i < review->nodes.count; i++)
        count += review->nodes.items[i].has_authorizer;

    /* A few nodes without super users would lock all nodes out of the cluster. */
    bool is_expected = has_super_users && (image->acls.count > 0 || image->partition_count == 0);
    return count > 0 &&
           (rules_value(image, RULES_ACCESS, AUTHORIZER_CONFIG) || 2 * count > all || is_expected);
}

/* When no file has an authorizer any more, the last values stay. */
static void derive_access(struct review *review)
{
    const struct cluster_rule *class = rule_named(STR(AUTHORIZER_CONFIG));
    const struct cluster_rule *users = rule_named(STR(SUPER_USERS_CONFIG));
    const struct cluster_rule *everyone = rule_named(STR(ALLOW_EVERYONE_CONFIG));
    const char *super_users = safest_reported(review, users);
    if (!has_authorizer(review, super_users && *super_users))
        return;

    if (super_users)
        store_rule(review, RULES_ACCESS, users, super_users);
    store_rule(review, RULES_ACCESS, everyone, safest_value(review, everyone));

    if (store_rule(review, RULES_ACCESS, class, safest_reported(review, class)))
        log_event(review->controller->logger, LOG_INFO, "controller",
                  "the cluster has an authorizer; nodes whose files lack it enforce it too", "nodes=%zu",
                  review->nodes.count);
}

/* Whether this deletes the cluster's authorizer.class.name, as a default of all brokers, and nothing else. */
static bool is_switch_off(const struct controller *controller, const config_resource *resource)
{
    return resource->resource_type == RESOURCE_BROKER && str_empty(resource->resource_name) &&
           resource->configs.count == 1 && str_is(resource->configs.items[0].name, AUTHORIZER_CONFIG) &&
           resource->configs.items[0].config_operation == OP_DELETE &&
           rules_value(controller->image, RULES_ACCESS, AUTHORIZER_CONFIG);
}

static int16_t switch_off(struct controller *controller, const config_resource *resource, bool validates_only,
                          struct buf *why)
{
    verify(is_switch_off(controller, resource));
    if (!controller_may(controller, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME) ||
        !controller_may(controller, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        buf_printf(why, "Cluster authorization failed.");
        return KE_CLUSTER_AUTHORIZATION_FAILED;
    }

    struct review review = begin_review(controller);
    int16_t error = KE_NONE;
    for (size_t i = 0; !error && i < review.nodes.count; i++)
        if (review.nodes.items[i].has_authorizer) {
            buf_printf(why,
                       "The authorizer stays on, because the file of node %d still sets " AUTHORIZER_CONFIG
                       ". Remove it from every node's file and restart the nodes in turn, then try again.",
                       review.nodes.items[i].id);
            error = KE_INVALID_CONFIG;
        }

    if (!error && !validates_only) {
        log_event(controller->logger, LOG_WARN, "controller",
                  "the authorizer was switched off; every client may perform every operation", "acls=%zu",
                  (size_t)controller->image->acls.count);
        for (size_t i = 0; i < RULE_COUNT; i++)
            store_rule(&review, RULES_ACCESS, &cluster_rules[i], NULL);
    }
    arena_free(&review.arena);
    return error;
}

/* ---- differences ---- */

/* The value of all nodes that use it. NULL: they disagree, or there are none. */
static const char *common_value(struct review *review, const struct cluster_rule *rule, bool *differs)
{
    const char *common = NULL;
    *differs = false;
    for (size_t i = 0; i < review->nodes.count && !*differs; i++) {
        if (!rule_applies(rule, &review->nodes.items[i]))
            continue;

        const char *value = rule_on_node(review->image, rule, review->nodes.items[i].id, &review->arena);
        *differs = common && !is_same(common, value);
        common = value;
    }
    return *differs ? NULL : arena_str(&review->arena, str_of(common)).data;
}

static size_t count_running_with(const struct review *review, const char *const *values, const char *value)
{
    size_t count = 0;
    for (size_t i = 0; i < review->nodes.count; i++)
        count += is_same(values[i], value) && image_broker_alive(review->image, review->nodes.items[i].id);
    return count;
}

/*
 * Brokers are measured against the value that all had before, as long as a running one has it, so that
 * repairs always have somewhere to go. Otherwise the value of most running brokers counts.
 */
static void find_differing(struct review *review, const struct cluster_rule *rule, const char **marks)
{
    const char **values = arena_zalloc(&review->arena, review->nodes.count * sizeof *values);
    for (size_t i = 0; i < review->nodes.count; i++)
        if (review->nodes.items[i].is_broker && rule_applies(rule, &review->nodes.items[i]))
            values[i] = rule_on_node(review->image, rule, review->nodes.items[i].id, &review->arena);

    const char *usual = rules_value(review->image, RULES_AGREED, rule->name);
    bool is_agreed = usual && count_running_with(review, values, usual) > 0;
    size_t most = 0;
    for (size_t i = 0; !is_agreed && i < review->nodes.count; i++) {
        size_t count = values[i] ? count_running_with(review, values, values[i]) : 0;
        if (count > most) {
            most = count;
            usual = values[i];
        }
    }

    for (size_t i = 0; usual && i < review->nodes.count; i++)
        if (values[i] && !marks[i] && !is_same(values[i], usual))
            marks[i] = rule->name;
}

/* `before`: for each rule the value that all nodes had just now, if there was one. It may be NULL. */
static void derive_differences(struct review *review, const char *const *before)
{
    const char **marks = arena_zalloc(&review->arena, (review->nodes.count + 1) * sizeof *marks);
    for (size_t i = 0; i < RULE_COUNT; i++) {
        const struct cluster_rule *rule = &cluster_rules[i];
        bool differs;
        common_value(review, rule, &differs);

        if (!differs)
            store_rule(review, RULES_AGREED, rule, NULL);
        else if (before && before[i])
            store_rule(review, RULES_AGREED, rule, before[i]);
        if (differs)
            find_differing(review, rule, marks);
    }

    for (size_t i = 0; i < review->nodes.count; i++) {
        int32_t id = review->nodes.items[i].id;
        const char *client_auth = client_auth_reported(review->image, id);
        struct client_auth_gap gap =
            client_auth_find_gap(review->image, &review->nodes, id, client_auth, false);
        if (review->nodes.items[i].is_broker && gap.requiring_id >= 0)
            marks[i] = arena_str(&review->arena, gap.config).data;

        if (marks[i] && !broker_differs_in(review->image, id))
            log_event(review->controller->logger, LOG_INFO, "controller",
                      "a broker's config differs from the cluster's; the balancer gives it nothing meanwhile",
                      "broker=%d config=%s", id, marks[i]);
        store_of_node(review, RULES_DIFFERS, id, marks[i]);
    }
}

/* ---- the whole ---- */

static void derive(struct review *review, const char *const *before)
{
    for (size_t i = 0; i < RULE_COUNT; i++)
        if (cluster_rules[i].effect != RULE_COMPARED)
            derive_in_force(review, &cluster_rules[i]);

    derive_differences(review, before);
    derive_access(review);
    login_rules_review(review->controller, &review->nodes,
                       review->missing_brokers + review->missing_voters == 0);
}

void cluster_rules_review(struct controller *controller)
{
    if (!image_checks_nodes(controller->image))
        return;

    struct review review = begin_review(controller);
    drop_former_nodes(&review);
    derive(&review, NULL);
    arena_free(&review.arena);
}

void cluster_rules_tick(struct controller *controller, int64_t now_ms)
{
    if (controller->rules_ms && now_ms - controller->rules_ms < REVIEW_MS)
        return;

    controller->rules_ms = now_ms;
    cluster_rules_review(controller);
    login_rules_tick(controller, now_ms);
}

int64_t cluster_rules_deadline(const struct controller *controller)
{
    bool waits = !image_checks_nodes(controller->image) || login_rules_is_due(controller->image);
    return waits ? controller->rules_ms + REVIEW_MS : INT64_MAX;
}

/* The nodes of a new or upgraded cluster report in any order, so the first ones set no standard. */
static bool has_standard(const struct review *review, const struct report *report)
{
    int32_t reporter = report->id;
    for (size_t i = 0; i < review->nodes.count; i++) {
        const struct rule_node *node = &review->nodes.items[i];
        if (node->id == reporter)
            return node->is_broker || !report->is_broker || review->image->partition_count > 0;
    }

    bool is_late =
        image_broker_alive(review->image, reporter) || ids_has(&review->controller->voters, reporter);
    return review->image->partition_count > 0 && !is_late;
}

static void take_report(struct controller *controller, const struct report *report)
{
    struct review review = begin_review(controller);
    const char *before[RULE_COUNT] = {0};
    bool differs, was_due = controller->review_due;
    for (size_t i = 0; i < RULE_COUNT && has_standard(&review, report); i++)
        before[i] = common_value(&review, &cluster_rules[i], &differs);

    /* A restore keeps the login configs of a report. */
    bool is_first =
        !node_has_report(review.image, report->id) && !client_auth_reported(review.image, report->id);
    controller->review_due = false;
    store_report(&review, report);
    if (is_first)
        login_rules_make_due(controller);
    derive(&review, before);
    arena_free(&review.arena);

    /* Eligible replicas must change in the same batch as the min.insync.replicas that the leaders get. */
    if (controller->review_due)
        controller_review_leaders(controller);
    controller->review_due = was_due;
}

static void take_value(struct report *report, struct str name, struct str value, struct arena *arena)
{
    if (str_is(name, CLIENT_AUTH_CONFIG) && value.size > 0 && value.size <= RULE_VALUE_MAX &&
        !str_has_nul(value))
        report->client_auth = arena_str(arena, value).data;

    const struct cluster_rule *rule = rule_named(name);
    if (!rule || value.size > RULE_VALUE_MAX)
        return;

    const char *normal = rule_normalize(rule, value, arena);
    if (normal && (*normal || rule->kind == RULE_POLICY))
        report->values[rule - cluster_rules] = normal;
}

/* The first entry of a report has the node's roles. Without it there is no report. */
static bool is_report(struct str first_name)
{
    return str_is(first_name, "process.roles");
}

enum { ENTRIES_MAX = 4 * RULE_COUNT }; /* A later release may report more configs. */

static bool read_broker(const struct controller *controller,
                        const struct broker_registration_request *request, struct arena *arena,
                        struct report *report)
{
    const struct broker_registration_request_config *items = request->configs.items;
    if (!image_checks_nodes(controller->image) || request->configs.count < 1 || !is_report(items[0].name))
        return false;

    *report = (struct report){.id = request->broker_id,
                              .is_broker = true,
                              .roles = rules_roles_text(true, !str_is(items[0].value, "broker"))};
    for (int32_t i = 1; i < request->configs.count && i < ENTRIES_MAX; i++)
        take_value(report, items[i].name, items[i].value, arena);
    return true;
}

bool cluster_rules_rejects(const struct controller *controller,
                           const struct broker_registration_request *request)
{
    const struct meta_broker *known = image_broker(controller->image, request->broker_id);
    if (known && uuid_eq(known->incarnation, request->incarnation_id))
        return false;

    struct arena arena = {0};
    struct report report;
    bool rejects = false;
    if (read_broker(controller, request, &arena, &report)) {
        const struct rule_nodes nodes = rule_nodes_of(controller->image, &arena);
        rejects = client_auth_find_gap(controller->image, &nodes, report.id, report.client_auth, true)
                      .requiring_id >= 0;
    }
    arena_free(&arena);
    return rejects;
}

void cluster_rules_on_broker(struct controller *controller, const struct broker_registration_request *request)
{
    struct arena arena = {0};
    struct report report;
    if (read_broker(controller, request, &arena, &report))
        take_report(controller, &report);
    arena_free(&arena);
}

/* A controller that was given a running broker's id does not replace that broker's report. */
void cluster_rules_on_controller(struct controller *controller,
                                 const struct controller_registration_request *request)
{
    const struct controller_registration_request_config *items = request->configs.items;
    if (!image_checks_nodes(controller->image) || request->configs.count < 1 || !is_report(items[0].name) ||
        image_broker_alive(controller->image, request->controller_id))
        return;

    struct arena arena = {0};
    struct report report = {.id = request->controller_id, .roles = rules_roles_text(false, true)};
    for (int32_t i = 1; i < request->configs.count && i < ENTRIES_MAX; i++)
        take_value(&report, items[i].name, items[i].value, &arena);

    take_report(controller, &report);
    arena_free(&arena);
}

const struct policy cluster_rules_policy = {
    .on_broker_configs = cluster_rules_review, .owns_resource = is_switch_off, .alter_resource = switch_off};
