/* token_claims.c - see token_claims.h. */
#include "broker/core/cluster/token_claims.h"

#include "broker/base/metadata/client_auth.h"
#include "broker/base/net/migration.h"
#include "broker/base/sasl/groups_claim.h"
#include "broker/base/sasl/sasl.h"

#define CLAIM(config, role)                                                                   \
    {                                                                                         \
        config, role,                                                                         \
            "this node's " config                                                             \
            " differs from other nodes', so it takes no such login; give all nodes the same " \
            "value, or finish the rolling change"                                             \
    }

enum claim_role { NAMES_USER, NAMES_GROUPS, ADMITS };

struct claim {
    const char *config;
    enum claim_role role;
    const char *problem;
};

static const struct claim listener_claims[] = {
    CLAIM(OAUTH_GROUPS_CLAIM, NAMES_GROUPS),
    CLAIM("sasl.oauthbearer.sub.claim.name", NAMES_USER),
};

static const struct claim single_sign_on_claims[] = {
    CLAIM("admin.oidc.groups.claim.name", NAMES_GROUPS),
    CLAIM("admin.oidc.sub.claim.name", ADMITS),
    CLAIM("admin.oidc.principal.prefix", ADMITS),
    CLAIM("admin.oidc.required.claims", ADMITS),
    CLAIM("admin.oidc.scope", ADMITS),
};

/* It is empty for the default, stated or not, and null if that node has no such login. */
static struct str value_on(const struct image *image, int32_t id, const char *listener, const char *config)
{
    struct client_auth_gap item;
    struct str value;

    for (const char *at = client_auth_reported(image, id); client_auth_next(&at, &item, &value);)
        if (str_is(item.config, config) && str_is(item.listener, listener))
            return str_is(value, "default") ? STR("") : value;
    return STR_NULL;
}

static size_t count_equal(const struct str *values, size_t count, struct str wanted)
{
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        found += str_eq(values[i], wanted);
    return found;
}

static bool must_yield(const struct cluster_view *view, const char *listener, const struct claim *claim)
{
    struct str own = value_on(view->image, view->runtime->id, listener, claim->config);
    if (own.size < 0)
        return false;

    struct arena arena = {0};
    const struct rule_nodes nodes = rule_nodes_of(view->image, &arena);
    struct str *values = arena_alloc(&arena, (nodes.count + 1) * sizeof *values);
    for (size_t i = 0; i < nodes.count; i++)
        values[i] = value_on(view->image, nodes.items[i].id, listener, claim->config);

    bool default_counts = claim->role != NAMES_GROUPS, yields = false;
    size_t alike = own.size > 0 || default_counts ? count_equal(values, nodes.count, own) : 0;
    for (size_t i = 0; i < nodes.count && !yields; i++) {
        bool counts = values[i].size > 0 || (values[i].size == 0 && default_counts);
        yields = counts && !str_eq(values[i], own) && count_equal(values, nodes.count, values[i]) >= alike;
    }

    arena_free(&arena);
    return yields;
}

static bool matters_now(const struct cluster_view *view, enum claim_role role)
{
    const struct acls *acls = &view->image->acls;
    int64_t denies = role == NAMES_GROUPS ? acls->group_denies : acls->user_denies;
    return role == ADMITS || (view->acl_rules.on && denies > 0);
}

static const char *listener_problem(const struct cluster_view *view, int listener, bool is_lasting)
{
    for (size_t i = 0; i < countof(listener_claims); i++) {
        const struct claim *claim = &listener_claims[i];
        bool matters = is_lasting || matters_now(view, claim->role);
        if (matters && must_yield(view, view->listeners.list[listener].name, claim))
            return claim->problem;
    }
    return NULL;
}

static bool has_acls(const struct cluster_view *view, struct str user)
{
    return view->acl_rules.on && !map_get_str(&view->acl_rules.super_users, user);
}

const char *token_claims_problem(const struct cluster_view *view, int listener, struct str user,
                                 bool is_lasting)
{
    return has_acls(view, user) ? listener_problem(view, listener, is_lasting) : NULL;
}

/* Whoever may act as a node can read everything anyway, and replication has to go on. */
static bool may_be_node(const struct cluster_view *view, const struct conn *conn, struct str user)
{
    const struct acl_who who = {&view->acl_rules, &view->image->acls, user, conn_host(conn), conn->groups};
    bool is_node_listener = conn->controller || conn->listener == view->listeners.inter_broker;
    return is_node_listener && acl_may(&who, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

const char *token_claims_conn_problem(const struct cluster_view *view, const struct conn *conn,
                                      struct str user)
{
    const char *problem = token_claims_problem(view, conn->listener, user, false);
    return problem && !may_be_node(view, conn, user) ? problem : NULL;
}

const char *token_claims_single_sign_on_problem(const struct cluster_view *view)
{
    for (size_t i = 0; i < countof(single_sign_on_claims); i++) {
        const struct claim *claim = &single_sign_on_claims[i];
        if (matters_now(view, claim->role) && must_yield(view, "ADMIN", claim))
            return claim->problem;
    }
    return NULL;
}

static void end_on_listener(const struct cluster_view *view, struct server *control, int listener)
{
    for (struct conn *conn = NULL; (conn = roll_next(&control->roll, conn));) {
        bool has_token = !conn_is_ending(conn) && conn->listener == listener && conn->user &&
                         !conn->acts_as && conn->sasl && conn->sasl->mechanism == SASL_OAUTHBEARER;

        if (has_token && has_acls(view, conn_user(conn)) && !may_be_node(view, conn, conn_user(conn)))
            conn_close_or_cancel(conn, "this node reads a token's claims unlike other nodes");
    }
}

void token_claims_end_connections(const struct cluster_view *view, struct server *control)
{
    for (int i = 0; i < view->listeners.count; i++)
        if (listener_problem(view, i, false))
            end_on_listener(view, control, i);
}

/* Later DENYs change nothing, as no such login was taken since the first. */
void token_claims_on_record(const struct cluster_view *view, struct server *control,
                            const struct meta_record *record)
{
    const struct acls *acls = &view->image->acls;
    bool is_report = record->type == META_CONFIG && record->config.type == RESOURCE_NODE_CONFIGS;
    bool may_be_first_deny = record->type == META_ACL &&
                             (acls->group_denies == 1 || acls->user_denies == 1) &&
                             record->acl.permission == ACL_DENY;

    if (is_report || may_be_first_deny)
        token_claims_end_connections(view, control);
}
