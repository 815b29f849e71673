/* access_rules.c - see access_rules.h. */
#include "broker/core/cluster/access_rules.h"

#include "broker/base/metadata/rules.h"
#include "common/bugs.h"
#include "protocol/record_iter.h"

enum { READ_BYTES = 1024 * 1024 };

static bool has_own_authorizer(const struct cluster_view *view)
{
    return *config_text(view->runtime->config, AUTHORIZER_CONFIG);
}

/* ---- the log at startup ---- */

static void take_batch(struct image *access, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);

    while (!err && record_next(&iter, &record)) {
        struct arena arena = {0};
        struct meta_record change;
        size_t size = record.value.size > 0 ? (size_t)record.value.size : 0;
        err = meta_decode(record.value.data, size, &arena, &change);

        if (!err && change.type == META_CONFIG && change.config.type == RESOURCE_CLUSTER_RULES &&
            str_is(change.config.name, RULES_ACCESS))
            image_apply(access, &change);
        arena_free(&arena);
    }
    record_iter_free(&iter);
}

/* Decoding the whole log would double the time of a start, so only batches with that name are decoded. */
static bool may_have_access_record(const uint8_t *data, size_t size)
{
    const size_t length = sizeof RULES_ACCESS - 1;
    for (size_t at = 0; at + length <= size; at++)
        if (data[at] == RULES_ACCESS[0] && memcmp(data + at, RULES_ACCESS, length) == 0)
            return true;
    return false;
}

static struct image *copy_access(const struct image *image)
{
    struct image *access = image_new();
    for (size_t i = 0; i < RULE_COUNT; i++) {
        const char *name = cluster_rules[i].name, *value = rules_value(image, RULES_ACCESS, name);
        if (value)
            image_apply(access, &(struct meta_record){.type = META_CONFIG,
                                                      .config = {RESOURCE_CLUSTER_RULES, STR(RULES_ACCESS),
                                                                 str_of(name), str_of(value)}});
    }
    return access;
}

/* An error only ends the reading: the replay of the log reports it. */
void access_rules_read_log(struct cluster_view *view, struct plog *log)
{
    if (has_own_authorizer(view) || !view->runtime->roles.controller)
        return;

    struct image *access = copy_access(view->image);
    struct buf bytes = {0};
    enum err err = OK;
    int64_t offset = view->image->next_offset;
    for (int64_t before = -1; !err && offset > before && offset < log->end_offset;) {
        struct plog_want want = {offset, log->end_offset, READ_BYTES, .whole_batch = true};
        struct record_batch batch;
        before = offset;
        bytes.size = 0;
        err = plog_read_into(log, &want, &bytes);

        for (size_t at = 0; !err && at < bytes.size && !batch_view(bytes.data + at, bytes.size - at, &batch);
             at += (size_t)batch.size) {
            offset = batch_next_offset(&batch);
            if (!(batch.attributes & BATCH_CONTROL) &&
                may_have_access_record(bytes.data + at, (size_t)batch.size) && batch_crc_ok(&batch))
                take_batch(access, &batch);
        }
    }
    buf_free(&bytes);

    if (rules_value(access, RULES_ACCESS, AUTHORIZER_CONFIG))
        view->logged_access = access;
    else
        image_free(access);
    access_rules_refresh(view);
}

/* ---- the rules ---- */

static bool is_false(const char *value)
{
    return value && strcmp(value, "true") != 0;
}

static void adopt(struct cluster_view *view, const struct image *image)
{
    const struct config *config = view->runtime->config;
    struct acl_rules *rules = &view->acl_rules;
    bool was_on = rules->on, is_known = rules->known;
    bool is_on = rules_value(image, RULES_ACCESS, AUTHORIZER_CONFIG) != NULL;
    if ((!is_on && !was_on) || has_bug(BUG_OWN_AUTHORIZER))
        return;

    struct arena arena = {0};
    const char *users = rule_in_file(rule_named(STR(SUPER_USERS_CONFIG)), config, &arena);
    const char *own_open = rule_in_file(rule_named(STR(ALLOW_EVERYONE_CONFIG)), config, &arena);
    bool is_open = str_is(str_of(rules_value(image, RULES_ACCESS, ALLOW_EVERYONE_CONFIG)), "true") &&
                   !is_false(own_open);
    if (!users)
        users = rules_value(image, RULES_ACCESS, SUPER_USERS_CONFIG);

    /* Without a class no list is an error, and entries that name no user are skipped. */
    struct buf why = {0};
    acl_rules_free(rules);
    enum err err = acl_rules_init(rules, STR_NULL, str_of(users), is_open, &why);
    verify(!err);
    rules->on = is_on;
    rules->known = is_known;
    arena_free(&arena);

    if (is_on != was_on)
        log_event(&view->runtime->logger, LOG_WARN, "acl",
                  is_on ? "the cluster has an authorizer and this node's file has none; enforcing the "
                          "cluster's. Set authorizer.class.name and super.users as on the other nodes"
                        : "the cluster's authorizer is off; this node no longer enforces ACLs",
                  "node=%d", view->runtime->id);
}

static bool reports_open(const struct image *image, int32_t id)
{
    return str_is(str_of(rule_reported(image, rule_named(STR(ALLOW_EVERYONE_CONFIG)), id)), "true");
}

static bool are_most_brokers_open(const struct image *image)
{
    struct arena arena = {0};
    const struct rule_nodes nodes = rule_nodes_of(image, &arena);
    size_t all = 0, open = 0;

    for (size_t i = 0; i < nodes.count; i++)
        if (nodes.items[i].is_broker && nodes.items[i].has_authorizer) {
            all++;
            open += reports_open(image, nodes.items[i].id);
        }
    arena_free(&arena);
    return all == 0 || 2 * open > all;
}

/* One file alone opens nothing, also not before the controller has compared it with the others. */
static bool may_open(const struct cluster_view *view)
{
    const struct image *image = view->image;
    const char *former = rules_value(image, RULES_AGREED, ALLOW_EVERYONE_CONFIG);
    if (former)
        return !is_false(former);

    bool is_closed_somewhere = is_false(rules_value(image, RULES_ACCESS, ALLOW_EVERYONE_CONFIG));
    return !is_closed_somewhere || (reports_open(image, view->runtime->id) && are_most_brokers_open(image));
}

void access_rules_refresh(struct cluster_view *view)
{
    if (view->acl_rules.known && view->logged_access) {
        image_free(view->logged_access);
        view->logged_access = NULL;
    }

    struct acl_rules *rules = &view->acl_rules;
    bool was_on = rules->on, was_open = rules->open;
    if (has_own_authorizer(view))
        rules->open = config_bool(view->runtime->config, ALLOW_EVERYONE_CONFIG) &&
                      (may_open(view) || has_bug(BUG_ONE_FILE_OPENS));
    else
        adopt(view, view->logged_access ? view->logged_access : view->image);

    view->image->topics_version += rules->on != was_on || rules->open != was_open;
}
