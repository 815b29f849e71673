/*
 * rule_findings.c - what `cairn doctor` says of configs in which nodes differ, of limits for topics
 * that cannot work, and of wrong addresses.
 *
 * All but a broker's defaults comes from the metadata, so every broker words it alike, also for stopped
 * nodes.
 */
#include "broker/front/health/node_health.h"

#include "broker/base/metadata/client_auth.h"
#include "broker/base/metadata/reach.h"
#include "broker/base/metadata/rules.h"
#include "broker/base/sasl/groups_claim.h"
#include "broker/core/cluster/token_claims.h"
#include "broker/core/controller/policies/topic_limits.h"
#include "common/minmax.h"

enum { SHOWN_VALUE_MAX = 300, SHOWN_VALUES_MAX = 8 };

struct rule_survey {
    const struct cluster_view *view;
    const struct image *image;
    struct rule_nodes nodes;
    struct arena *arena;
    struct describe_node_response *response;
};

#define TEXT(...) arena_printf(survey->arena, __VA_ARGS__)

static void add(const struct rule_survey *survey, struct str text, struct str meaning, struct str cure)
{
    node_health_add_finding(survey->arena, survey->response, text, meaning, cure);
}

static const char *shown(const struct rule_survey *survey, const char *value)
{
    if (!*value)
        return "none";
    return strlen(value) > SHOWN_VALUE_MAX ? TEXT("%.*s...", SHOWN_VALUE_MAX, value).data : value;
}

/* ---- configs ---- */

/* For each node its value, or NULL if it is not compared. A line that only controllers obey counts anywhere.
 */
static const char **list_values(const struct rule_survey *survey, const struct cluster_rule *rule)
{
    const char **values = arena_zalloc(survey->arena, (survey->nodes.count + 1) * sizeof *values);
    for (size_t i = 0; i < survey->nodes.count; i++) {
        const struct rule_node *node = &survey->nodes.items[i];
        if (rule_applies(rule, node) ||
            (rule->scope == RULE_ON_CONTROLLERS && rule_reported(survey->image, rule, node->id)))
            values[i] = rule_on_node(survey->image, rule, node->id, survey->arena);
    }
    return values;
}

/* Appends "VALUE on nodes 1, 2" for the value at `first`, and takes those nodes out of `values`. */
static void put_group(const struct rule_survey *survey, const char **values, size_t first, struct buf *text)
{
    const char *value = values[first];
    struct buf ids = {0};
    size_t count = 0;
    for (size_t i = first; i < survey->nodes.count; i++)
        if (values[i] && strcmp(values[i], value) == 0) {
            buf_printf(&ids, "%s%d", count++ ? ", " : "", survey->nodes.items[i].id);
            values[i] = NULL;
        }

    buf_printf(text, "%s%s on %s %.*s", text->size ? "; " : "", shown(survey, value),
               count > 1 ? "nodes" : "node", (int)ids.size, (char *)ids.data);
    buf_free(&ids);
}

static struct str explain_difference(const struct rule_survey *survey, const struct cluster_rule *rule)
{
    static const char balancer[] = "The balancer gives nothing to a broker that differs.";
    const char *in_force = rules_value(survey->image, RULES_IN_FORCE, rule->name);
    const char *agreed = rules_value(survey->image, RULES_AGREED, rule->name);

    if (in_force)
        return TEXT("Until they agree, the cluster uses the safest value: %s. %s", shown(survey, in_force),
                    balancer);
    if (strcmp(rule->name, ALLOW_EVERYONE_CONFIG) == 0 && str_is(str_of(agreed), "false"))
        return TEXT("Until they agree, all nodes use false. %s", balancer);
    if (rule->scope == RULE_ON_CONTROLLERS)
        return STR("Only the controllers' value has an effect.");
    return TEXT("Each node uses its own value, so the result depends on which node is asked. %s", balancer);
}

static void report_difference(const struct rule_survey *survey, const struct cluster_rule *rule)
{
    const char **values = list_values(survey, rule);
    struct buf groups = {0};
    size_t count = 0;
    for (size_t i = 0; i < survey->nodes.count && count < SHOWN_VALUES_MAX; i++)
        if (values[i]) {
            put_group(survey, values, i, &groups);
            count++;
        }

    if (count > 1)
        add(survey, TEXT("%s differs between nodes: %.*s", rule->name, (int)groups.size, (char *)groups.data),
            explain_difference(survey, rule),
            TEXT("give %s the same value on all of them and restart the changed ones, or finish the rolling "
                 "change; unregister a node that is gone for good",
                 rule->name));
    buf_free(&groups);
}

static void report_lost_line(const struct rule_survey *survey, const struct cluster_rule *rule)
{
    const char *kept = rules_value(survey->image, RULES_KEPT, rule->name);
    bool is_used = false;
    for (size_t i = 0; kept && i < survey->nodes.count; i++) {
        const struct rule_node *node = &survey->nodes.items[i];
        if (node->is_broker && rule_reported(survey->image, rule, node->id))
            return;
        is_used |= node->is_broker && !rule_dynamic(survey->image, rule, node->id, survey->arena);
    }

    if (is_used)
        add(survey, TEXT("%s was %s, and no broker's file sets it any more", rule->name, shown(survey, kept)),
            STR("The default would delete more, so the cluster still keeps what the former value keeps."),
            TEXT("put the line back, or write %s=%s to confirm the default, and restart", rule->name,
                 rule->fallback));
}

static void report_missing_authorizers(const struct rule_survey *survey)
{
    for (size_t i = 0; i < survey->nodes.count; i++) {
        const struct rule_node *node = &survey->nodes.items[i];
        if (!node->has_authorizer)
            add(survey,
                TEXT("%s %d has no authorizer in its file (" AUTHORIZER_CONFIG "), but the cluster has one",
                     node->is_broker ? "broker" : "controller", node->id),
                STR("It enforces the ACLs all the same, with the cluster's super users."),
                STR("set " AUTHORIZER_CONFIG " and " SUPER_USERS_CONFIG " in its file and restart it. To "
                    "switch the authorizer off, remove it from all files and then run: cairn config "
                    "unset " AUTHORIZER_CONFIG " --all-brokers"));
    }
}

static void report_groups_claim(const struct rule_survey *survey, int32_t id)
{
    struct str listener = token_claims_find_odd_listener(survey->image, id);
    if (listener.size > 0 && image_broker(survey->image, id))
        add(survey,
            TEXT(OAUTH_GROUPS_CLAIM
                 " differs between listeners that take the same tokens: see listener %.*s on node %d",
                 STR_ARG(listener), id),
            STR("While an ACL denies a group, that listener and the node's HTTP listeners refuse tokens."),
            STR("give " OAUTH_GROUPS_CLAIM
                " the same value for those listeners, and restart the changed nodes"));
}

static void report_client_auth(const struct rule_survey *survey, int32_t id)
{
    struct client_auth_gap gap = client_auth_find_gap(survey->image, &survey->nodes, id,
                                                      client_auth_reported(survey->image, id), false);
    if (gap.requiring_id < 0) {
        report_groups_claim(survey, id);
        return;
    }

    if (!str_is(gap.config, CLIENT_AUTH_CONFIG))
        add(survey,
            TEXT("%.*s differs between nodes: listener %.*s has one value on node %d, and another on node %d",
                 STR_ARG(gap.config), STR_ARG(gap.listener), gap.requiring_id, id),
            STR("A client's login or principal depends on the node. The balancer gives nothing to such a "
                "broker."),
            TEXT("give %.*s the same value on all nodes and restart the changed ones, or finish the rolling "
                 "change",
                 STR_ARG(gap.config)));
    else
        add(survey,
            TEXT(CLIENT_AUTH_CONFIG " differs between nodes: listener %.*s requires a client certificate on "
                                    "node %d, and not on node %d",
                 STR_ARG(gap.listener), gap.requiring_id, id),
            STR("Clients without a certificate get in there. The balancer gives nothing to such a broker."),
            STR("give " CLIENT_AUTH_CONFIG
                " the same value on all nodes and restart the changed ones, or finish the rolling change"));
}

/* ---- limits for topics ---- */

static void report_limits(const struct rule_survey *survey, int32_t controller_id)
{
    const struct settings *settings = &survey->view->settings;
    struct topic_limits limits = topic_limits_on_node(survey->image, controller_id, survey->arena);
    if (limits.min_factor > (int64_t)survey->image->brokers.count) {
        add(survey,
            TEXT(POLICY_MIN_FACTOR "=%lld is above the number of brokers, %zu", (long long)limits.min_factor,
                 (size_t)survey->image->brokers.count),
            STR("Only super users can create topics."), STR("lower the limit, or add brokers"));
        limits.min_factor = 0;
    }

    struct buf why = {0};
    bool creates = broker_setting_bool(settings, "auto.create.topics.enable") ||
                   broker_setting_bool(settings, "errors.deadletterqueue.auto.create.topics.enable");
    if (creates && topic_limits_refuse_defaults(limits, settings, &why))
        add(survey,
            TEXT("the brokers' defaults break a limit for topics: %.*s", (int)why.size, (char *)why.data),
            STR("Automatic creation fails, and so does any other that relies on that default."),
            STR("change the default or the limit, or switch automatic creation off"));
    buf_free(&why);
}

/* ---- addresses ---- */

static struct str inter_broker_address(const struct rule_survey *survey, const struct meta_broker *broker)
{
    const struct listeners *listeners = &survey->view->listeners;
    const char *name = listeners->list[listeners->inter_broker].name;
    for (int32_t i = 0; i < broker->endpoint_count; i++)
        if (str_is(broker->endpoints[i].listener, name))
            return TEXT("%s://%.*s:%d", name, STR_ARG(broker->endpoints[i].host), broker->endpoints[i].port);
    return TEXT("for listener %s, which it lacks", name);
}

static void report_address(const struct rule_survey *survey, const struct meta_broker *broker)
{
    enum reach reach = broker_reach(survey->image, broker->id);
    if (reach == REACH_NO)
        add(survey,
            TEXT("other brokers cannot reach broker %d at its advertised address %s", broker->id,
                 inter_broker_address(survey, broker).data),
            STR("Nothing answers there, the login fails, or another node answers. The balancer gives the "
                "broker nothing, and it leads only where no other replica can."),
            TEXT("correct advertised.listeners of broker %d and restart it, or check the network, TLS and "
                 "SASL between the brokers",
                 broker->id));

    for (int32_t i = 0; reach == REACH_SHARED && i < broker->endpoint_count; i++) {
        const struct endpoint *endpoint = &broker->endpoints[i];
        int32_t other = broker_sharing_address(survey->image, broker->id, endpoint);
        if (other >= 0)
            add(survey,
                TEXT("brokers %d and %d both advertise %.*s://%.*s:%d", min_of(other, broker->id),
                     max_of(other, broker->id), STR_ARG(endpoint->listener), STR_ARG(endpoint->host),
                     endpoint->port),
                STR("Clients of that listener reach only one of them. The balancer gives nothing to it or to "
                    "both."),
                STR("give each broker its own address in advertised.listeners, and restart it"));
    }
}

void rule_findings_describe(const struct health *health, struct arena *arena,
                            struct describe_node_response *response)
{
    const struct cluster_view *view = health->view;
    const struct rule_survey survey = {view, view->image, rule_nodes_of(view->image, arena), arena, response};
    bool has_authorizer = rules_value(view->image, RULES_ACCESS, AUTHORIZER_CONFIG) != NULL;
    if (has_authorizer)
        report_missing_authorizers(&survey);

    for (size_t i = 0; i < RULE_COUNT; i++) {
        if (!has_authorizer || strcmp(cluster_rules[i].name, AUTHORIZER_CONFIG) != 0)
            report_difference(&survey, &cluster_rules[i]);
        report_lost_line(&survey, &cluster_rules[i]);
    }

    for (size_t i = 0; i < survey.nodes.count; i++) {
        int32_t id = survey.nodes.items[i].id;
        report_client_auth(&survey, id);
        if (survey.nodes.items[i].is_controller)
            report_limits(&survey, id);
        if (image_broker_alive(view->image, id))
            report_address(&survey, image_broker(view->image, id));
    }
}
