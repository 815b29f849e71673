/*
 * listener_configs.c - a broker checks the changes to its own listeners before it forwards them to the
 * controller, and adds their marks. See cluster/listener_plan.h.
 */
#include "broker/front/api/admin/admin_api.h"

#include "broker/base/config/dynamic_review.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/core/cluster/listener_plan.h"
#include "broker/core/cluster/security.h"
#include "broker/core/controller/config_request.h"
#include "broker/core/controller/controller.h"
#include "broker/front/api/common/access.h"

typedef struct incremental_alter_configs_request_config change;
typedef struct incremental_alter_configs_request_resource resource;

enum { CHANGES_MAX = 2000 }; /* The controller rejects more. */

/* One resource of a request, and what would come of it. */
struct proposal {
    const struct admin_api *api;
    struct arena *arena;
    const struct map *before; /* The broker's dynamic configs; never NULL. */
    struct map after;
    VEC(struct str) named; /* The keys that the request sets or deletes. */
    VEC(change) marks;     /* To be added to the request. */
    struct listeners wanted;
    struct buf why;
};

/* ---- what the request would store ---- */

static void put_after(struct proposal *proposal, struct str key, struct str value)
{
    if (value.size < 0)
        map_remove_str(&proposal->after, key);
    else
        map_put_str(&proposal->after, key, (void *)(uintptr_t)arena_str(proposal->arena, value).data);
}

/* A mark is for one value, so the controller must not compute another. */
static void resolve_list(const struct proposal *proposal, change *config)
{
    const struct option *option = broker_option(config->name);
    const char *stored = map_get_str(proposal->before, config->name);
    bool appends = config->config_operation == OP_APPEND;
    if ((!appends && config->config_operation != OP_SUBTRACT) || option->type != OPTION_LIST)
        return;
    config->value =
        controller_edit_list(stored ? stored : option->value, arena_str(proposal->arena, config->value).data,
                             appends, proposal->arena);
    config->config_operation = OP_SET;
}

static void read_changes(struct proposal *proposal, resource *asked, bool replaces_all)
{
    struct str key;
    char *value;
    for (size_t at = 0; map_next_key(proposal->before, &at, &key, &value);) {
        if (!replaces_all)
            map_put_str(&proposal->after, key, value);
        else if (!dynamic_is_mark(key))
            vec_push(&proposal->named, key);
    }
    for (int32_t i = 0; i < asked->configs.count; i++) {
        change *config = &asked->configs.items[i];
        if (dynamic_needs_mark(config->name))
            resolve_list(proposal, config);
        vec_push(&proposal->named, config->name);
        put_after(
            proposal, config->name,
            config->config_operation == OP_DELETE
                ? STR_NULL
                : controller_plain_value(RESOURCE_BROKER, config->name, config->value, proposal->arena));
    }
}

static bool is_changed(const struct proposal *proposal, struct str key)
{
    const char *given = map_get_str(&proposal->api->runtime->config->values, key);
    const char *before = map_get_str(proposal->before, key), *after = map_get_str(&proposal->after, key);
    before = before ? before : given;
    after = after ? after : given;
    return before && after ? strcmp(before, after) != 0 : before != after;
}

/* Is it a listener's own config that is read only when the listener is opened? */
static bool is_fixed_key_of(const struct listener *listener, struct str key)
{
    return listener_key_is_of(listener->name, key) && dynamic_config_of(key).effect != DYNAMIC_APPLIED;
}

/* ---- marks ---- */

/* The listeners that this request adds, and those that earlier ones added. */
static void put_added(const struct proposal *proposal, const char *listeners, struct buf *mark)
{
    const struct listeners *open = &proposal->api->view->listeners;
    struct str item;
    for (int count = 0; count < LISTENERS_MAX && list_next(&listeners, &item); count++) {
        const char *colon = memchr(item.data, ':', (size_t)item.size);
        bool added = true;
        item.size = colon ? (int32_t)(colon - item.data) : 0;
        for (int i = 0; i < open->count; i++)
            if (!open->list[i].removed && str_is_any_case(item, open->list[i].name))
                added = open->list[i].added;
        if (added)
            buf_printf(mark, ",%.*s", STR_ARG(item));
    }
}

static void make_marks(struct proposal *proposal, const resource *asked)
{
    for (int32_t i = 0; i < asked->configs.count; i++) {
        struct str key = asked->configs.items[i].name;
        if (!dynamic_needs_mark(key))
            continue;
        const char *value = map_get_str(&proposal->after, key);
        change mark = {arena_printf(proposal->arena, DYNAMIC_MARK_PREFIX "%.*s", STR_ARG(key)),
                       value ? OP_SET : OP_DELETE, STR_NULL};
        if (value) {
            struct buf text = {0};
            listener_mark_put(&text, value);
            if (str_is(key, "listeners"))
                put_added(proposal, value, &text);
            mark.value = arena_str(proposal->arena, (struct str){(char *)text.data, (int32_t)text.size});
            buf_free(&text);
        }
        put_after(proposal, mark.name, mark.value);
        vec_push(&proposal->marks, mark);
    }
}

/* Marks come first and `listeners` last: a listener is never opened before all its configs are applied. */
static void add_marks(const struct proposal *proposal, resource *asked)
{
    change *all =
        arena_alloc(proposal->arena, (proposal->marks.count + (size_t)asked->configs.count) * sizeof *all);
    int32_t count = 0;
    for (size_t i = 0; i < proposal->marks.count; i++)
        all[count++] = proposal->marks.items[i];
    for (int last = 0; last < 2; last++)
        for (int32_t i = 0; i < asked->configs.count; i++)
            if (str_is(asked->configs.items[i].name, "listeners") == last)
                all[count++] = asked->configs.items[i];
    asked->configs.items = all;
    asked->configs.count = count;
}

/* ---- checks ---- */

/* Kafka looks at the configs of existing listeners only if one of these changes with them. */
static bool is_reconfigurable(struct str key)
{
    return str_is(key, "max.connections") || str_is(key, "max.connection.creation.rate") ||
           str_is(key, "num.network.threads") ||
           (dynamic_config_of(key).per_broker && !str_is(key, "cordoned.log.dirs") &&
            !(key.size > 14 && memcmp(key.data, LISTENER_PREFIX, 14) == 0));
}

static bool names_fixed_key(const struct proposal *proposal, const struct listener *listener, bool changed)
{
    for (size_t i = 0; i < proposal->named.count; i++)
        if (is_fixed_key_of(listener, proposal->named.items[i]) &&
            (!changed || is_changed(proposal, proposal->named.items[i])))
            return true;
    return false;
}

static bool check_existing(struct proposal *proposal, const struct listeners *listeners)
{
    bool reconfigures = false;
    for (size_t i = 0; i < proposal->named.count; i++)
        reconfigures |=
            is_reconfigurable(proposal->named.items[i]) && is_changed(proposal, proposal->named.items[i]);
    for (int i = 0; reconfigures && i < listeners->count; i++) {
        const struct listener *listener = &listeners->list[i];
        if (listeners_find(&proposal->api->view->listeners, listener->name) >= 0 &&
            names_fixed_key(proposal, listener, true)) {
            buf_printf(&proposal->why,
                       "Configs cannot be updated dynamically for existing listener %s, restart broker or "
                       "create a new listener for update",
                       listener->name);
            return false;
        }
    }
    return true;
}

static bool only_deletes_configs(const struct proposal *proposal)
{
    for (size_t i = 0; i < proposal->named.count; i++)
        if (dynamic_defines_listeners(proposal->named.items[i]) ||
            map_get_str(&proposal->after, proposal->named.items[i]))
            return false;
    return true;
}

/* Opens and closes each listener that the request adds, or whose next opening it affects. */
static bool try_listeners(struct proposal *proposal)
{
    const struct listener_auth *auth = proposal->api->auth;
    bool general = false;
    for (size_t i = 0; i < proposal->named.count; i++)
        general |= dynamic_needs_mark(proposal->named.items[i]) &&
                   !dynamic_defines_listeners(proposal->named.items[i]);
    for (int i = 0; auth->try_listener && i < proposal->wanted.count; i++) {
        const struct listener *listener = &proposal->wanted.list[i];
        bool is_closed = listeners_find(&proposal->api->view->listeners, listener->name) < 0;
        /* The keys that keep a listener closed can be deleted one by one. */
        if (is_closed && only_deletes_configs(proposal))
            continue;
        bool affected =
            general || is_closed || (listener->added && names_fixed_key(proposal, listener, false));
        if (affected && !listener->controller &&
            !auth->try_listener(auth->live_listeners, &proposal->after, &proposal->wanted, i, &proposal->why))
            return false;
    }
    return true;
}

/* Other requests must succeed even if what is stored about listeners no longer fits server.properties. */
static bool needs_plan(const struct proposal *proposal)
{
    for (size_t i = 0; i < proposal->named.count; i++) {
        struct str key = proposal->named.items[i];
        if (dynamic_needs_mark(key) || (listener_key_is_of_added(proposal->before, key) &&
                                        dynamic_config_of(key).effect != DYNAMIC_APPLIED))
            return true;
    }
    return false;
}

static bool check_guards(struct proposal *proposal)
{
    const struct dynamic_change asked = {
        .file = proposal->api->runtime->config, .before = proposal->before, .after = &proposal->after};
    return !dynamic_review_change(&asked, &proposal->why);
}

static bool check_proposal(struct request *request, struct proposal *proposal, resource *asked)
{
    const struct cluster_view *view = proposal->api->view;
    /*
     * The controller rejects it and logs that. Until then it must not show which files exist, which ports are
     * free, or whether a value is the one that a secret config has.
     */
    if (!may_quietly(request, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return true;
    if (!needs_plan(proposal))
        return check_existing(proposal, &view->listeners) && check_guards(proposal);
    make_marks(proposal, asked);
    if (listener_plan(view, &proposal->after, false, &proposal->wanted, &proposal->why) ||
        !check_existing(proposal, &proposal->wanted) || !check_guards(proposal) || !try_listeners(proposal))
        return false;
    add_marks(proposal, asked);
    return true;
}

/* Null: all keys may pass this broker. */
static struct str find_misplaced(const resource *asked, bool is_own, struct arena *arena)
{
    for (int32_t i = 0; i < asked->configs.count; i++) {
        const change *config = &asked->configs.items[i];
        if (dynamic_is_mark(config->name) && (is_own || config->config_operation != OP_DELETE))
            return arena_printf(arena, "Cannot update these configs dynamically: %.*s",
                                STR_ARG(config->name));
        if (!is_own && !str_empty(asked->resource_name) && config->config_operation != OP_DELETE &&
            dynamic_needs_mark(config->name))
            return arena_printf(arena,
                                "%.*s: only broker %.*s can check this change; send it there while it runs",
                                STR_ARG(config->name), STR_ARG(asked->resource_name));
    }
    return STR_NULL;
}

int16_t listener_configs_check(struct request *request, resource *asked, struct str *why)
{
    static const struct map none;
    const struct admin_api *api = admin_api_of(request);
    bool is_own = view_is_own_name(api->view, asked->resource_name);
    struct str misplaced = find_misplaced(asked, is_own, &request->arena);
    if (misplaced.size >= 0) {
        *why = misplaced;
        return KE_INVALID_REQUEST;
    }
    if (!is_own || asked->configs.count > CHANGES_MAX)
        return KE_NONE;
    const struct map *stored = node_own_settings(api->view, api->view->image);
    struct proposal proposal = {.api = api, .arena = &request->arena, .before = stored ? stored : &none};
    read_changes(&proposal, asked, request->key == API_ALTER_CONFIGS);
    bool good = check_proposal(request, &proposal, asked);
    if (!good) /* It may quote a value, and the response has room for one only. */
        *why = arena_printf(&request->arena, "%.*s", proposal.why.size < 4096 ? (int)proposal.why.size : 4096,
                            (char *)proposal.why.data);
    map_free(&proposal.after);
    vec_free(&proposal.named);
    vec_free(&proposal.marks);
    buf_free(&proposal.why);
    return good ? KE_NONE : KE_INVALID_REQUEST;
}

void listener_configs_to_legacy(const resource *checked, struct arena *arena,
                                struct alter_configs_request_resource *legacy)
{
    if (checked->configs.count == legacy->configs.count)
        return;
    wire_array(arena, &legacy->configs, alter_configs_request_config, checked->configs.count);
    for (int32_t i = 0; i < checked->configs.count; i++) {
        legacy->configs.items[i].name = checked->configs.items[i].name;
        legacy->configs.items[i].value = checked->configs.items[i].value;
    }
}
