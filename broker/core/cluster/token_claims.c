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
static struct str value_on(const struct image *image, int32_t id, struct str listener, const char *config)
{
    struct client_auth_gap item;
    struct str value;

    for (const char *at = client_auth_reported(image, id); client_auth_next(&at, &item, &value);)
        if (str_is(item.config, config) && str_eq(item.listener, listener))
            return str_is(value, "default") ? STR("") : value;
    return STR_NULL;
}

/* How one listener of one node reads a claim. */
struct reading {
    int32_t id;
    struct str listener, value;
};

typedef VEC(struct reading) reading_list;

static bool take_same_tokens(const struct image *image, const struct reading *one,
                             const struct reading *other)
{
    static const char *const configs[] = {"sasl.oauthbearer.expected.issuer",
                                          "sasl.oauthbearer.expected.audience"};

    for (size_t i = 0; i < countof(configs); i++) {
        struct str value = value_on(image, one->id, one->listener, configs[i]);
        if (str_empty(value) || !str_eq(value, value_on(image, other->id, other->listener, configs[i])))
            return false;
    }
    return true;
}

static void add_readings(const struct image *image, int32_t id, const struct claim *claim,
                         const struct reading *own, reading_list *readings)
{
    struct client_auth_gap item;
    struct str value;

    for (const char *at = client_auth_reported(image, id); client_auth_next(&at, &item, &value);) {
        if (!str_is(item.config, claim->config))
            continue;

        struct reading other = {id, item.listener, str_is(value, "default") ? STR("") : value};
        bool is_namesake = str_eq(other.listener, own->listener);
        bool has_groups = other.value.size > 0 && (is_namesake || take_same_tokens(image, own, &other));
        if (claim->role == NAMES_GROUPS ? has_groups : is_namesake)
            vec_push(readings, other);
    }
}

static size_t count_value(const reading_list *readings, struct str value)
{
    size_t found = 0;
    for (size_t i = 0; i < readings->count; i++)
        found += str_eq(readings->items[i].value, value);
    return found;
}

/* A node may have a listener without groups beside one that reads them, if no other node's namesake does. */
static bool is_bare_by_choice(const reading_list *readings, const struct reading *own)
{
    bool has_sibling = false, has_namesake = false;
    for (size_t i = 0; i < readings->count; i++) {
        has_sibling |= readings->items[i].id == own->id;
        has_namesake |= str_eq(readings->items[i].listener, own->listener);
    }
    return own->value.size == 0 && has_sibling && !has_namesake;
}

static bool must_yield(const struct image *image, int32_t id, struct str listener, const struct claim *claim)
{
    const struct reading own = {id, listener, value_on(image, id, listener, claim->config)};
    if (own.value.size < 0)
        return false;

    struct arena arena = {0};
    const struct rule_nodes nodes = rule_nodes_of(image, &arena);
    reading_list readings = {0};
    for (size_t i = 0; i < nodes.count; i++)
        add_readings(image, nodes.items[i].id, claim, &own, &readings);

    size_t alike = count_value(&readings, own.value);
    bool is_outnumbered = false;
    for (size_t i = 0; i < readings.count && !is_outnumbered; i++) {
        struct str value = readings.items[i].value;
        is_outnumbered = !str_eq(value, own.value) && count_value(&readings, value) >= alike;
    }

    bool yields = is_outnumbered && !is_bare_by_choice(&readings, &own);
    vec_free(&readings);
    arena_free(&arena);
    return yields;
}

struct str token_claims_find_odd_listener(const struct image *image, int32_t id)
{
    const struct claim *groups = &listener_claims[0];
    struct client_auth_gap item;
    struct str value;

    for (const char *at = client_auth_reported(image, id); client_auth_next(&at, &item, &value);) {
        if (str_is(item.config, groups->config) && must_yield(image, id, item.listener, groups))
            return item.listener;
    }
    return STR_NULL;
}

static bool matters_now(const struct cluster_view *view, enum claim_role role)
{
    const struct acls *acls = &view->image->acls;
    int64_t denies = role == NAMES_GROUPS ? acls->group_denies : acls->user_denies;
    return role == ADMITS || (view->acl_rules.on && denies > 0);
}

static const char *listener_problem(const struct cluster_view *view, int listener, bool is_lasting)
{
    struct str name = str_of(view->listeners.list[listener].name);

    for (size_t i = 0; i < countof(listener_claims); i++) {
        const struct claim *claim = &listener_claims[i];
        bool matters = is_lasting || matters_now(view, claim->role);
        if (matters && must_yield(view->image, view->runtime->id, name, claim))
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
        if (matters_now(view, claim->role) && must_yield(view->image, view->runtime->id, STR("ADMIN"), claim))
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
