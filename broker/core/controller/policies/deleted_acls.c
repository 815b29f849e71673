/* deleted_acls.c - see deleted_acls.h. */
#include "broker/core/controller/policies/deleted_acls.h"

#include "broker/base/metadata/levels.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum { CHANGES_TOLD = 5, RECORD_BYTES = 64, PRINCIPAL_TOLD_MAX = 200 };

static const struct config_set *stored_sets(const struct image *image)
{
    return image_config_set(image, RESOURCE_DELETED_TOPIC, DELETED_ACL_SETS);
}

/* ---- recording ---- */

static size_t count_bytes(const struct image *image)
{
    const struct config_set *sets = stored_sets(image);
    const struct topic *topic;
    const char *value;
    size_t bytes = 0;

    for (size_t at = 0; sets && map_next(&sets->values, &at, (void *)&value);)
        bytes += RECORD_BYTES + strlen(value);
    for (size_t at = 0; map_next(&image->deleted, &at, (void *)&topic);)
        if ((value = image_config(image, RESOURCE_DELETED_TOPIC, str_of(topic->name), DELETED_KEY_ACLS)))
            bytes += RECORD_BYTES + strlen(value);
    return bytes;
}

/* What does not fit counts as well, so that a large set is not encoded again for each topic of a request. */
static bool store(struct controller *controller, struct str name, struct str key, const struct buf *value)
{
    controller->deletions.acl_bytes += RECORD_BYTES + value->size;
    if (controller->deletions.acl_bytes > DELETED_ACLS_BYTES_MAX)
        return false;

    controller_set_config(controller, RESOURCE_DELETED_TOPIC, name, key, buf_text(value));
    return true;
}

static void record_sets(struct controller *controller, enum acl_resource resource, struct str name,
                        struct buf *references)
{
    acl_sets sets = acls_covering(&controller->image->acls, resource, name);
    struct buf text = {0};

    for (size_t i = 0; i < sets.count && controller->deletions.acl_bytes <= DELETED_ACLS_BYTES_MAX; i++) {
        buf_put_str(references, resource == ACL_TOPIC ? STR(" t") : STR(" c"));
        deleted_acls_put_digest(references, sets.items[i]);

        const struct config_set *stored = stored_sets(controller->image);
        struct str digest = str_after(buf_text(references), (int32_t)references->size - DELETED_DIGEST_SIZE);
        if (stored && map_get_str(&stored->values, digest))
            continue;

        text.size = 0;
        deleted_acls_put_set(&text, sets.items[i]);
        store(controller, DELETED_ACL_SETS, digest, &text);
    }
    buf_free(&text);
    vec_free(&sets);
}

void controller_record_acls(struct controller *controller, struct str name)
{
    const struct acl_rules *rules = controller->deletions.client.rules;
    const char *time = image_config(controller->image, RESOURCE_DELETED_TOPIC, name, DELETED_KEY_TIME);
    struct buf references = {0};
    verify(time != NULL);
    if (!rules || image_feature(controller->image, CAIRN_FEATURE) < CAIRN_JOURNAL)
        return;

    if (!controller->deletions.acl_bytes)
        controller->deletions.acl_bytes = count_bytes(controller->image);
    buf_printf(&references, "%s %d", time, !rules->on || rules->open);
    if (rules->on) {
        record_sets(controller, ACL_TOPIC, name, &references);
        record_sets(controller, ACL_CLUSTER, ACL_CLUSTER_NAME, &references);
    }

    if (!store(controller, name, STR(DELETED_KEY_ACLS), &references))
        log_event(
            controller->logger, LOG_WARN, "controller",
            "only a super user can undelete this topic, since the ACLs of deleted topics take too much space",
            "topic=%.*s limit_bytes=%d", STR_ARG(name), DELETED_ACLS_BYTES_MAX);
    buf_free(&references);
}

void controller_sweep_acls(struct controller *controller)
{
    const struct image *image = controller->image;
    if (controller->deletions.swept_version == image->topics_version + 1)
        return;

    struct map used = {0};
    const struct topic *topic;
    struct str digest;
    for (size_t at = 0; map_next(&image->deleted, &at, (void *)&topic);) {
        struct str references = deleted_acls_references(image, topic, &(bool){false});
        while (deleted_acls_next(&references, &(enum acl_resource){ACL_TOPIC}, &digest))
            map_put_str(&used, digest, controller);
    }

    const struct config_set *stored = stored_sets(image);
    struct arena arena = {0};
    VEC(struct str) unused = {0};
    const char *value;
    for (size_t at = 0; stored && map_next_key(&stored->values, &at, &digest, (void *)&value);)
        if (!map_get_str(&used, digest))
            vec_push(&unused, arena_str(&arena, digest));
    for (size_t i = 0; i < unused.count; i++)
        controller_set_config(controller, RESOURCE_DELETED_TOPIC, DELETED_ACL_SETS, unused.items[i],
                              STR_NULL);

    controller->deletions.swept_version = image->topics_version + 1;
    controller->deletions.acl_bytes = 0;
    vec_free(&unused);
    arena_free(&arena);
    map_free(&used);
}

/* ---- the rights of the time of the deletion ---- */

struct deleted_acls_reader controller_former_rights(const struct controller *controller)
{
    verify(!controller->asker.may || controller->deletions.client.rules);
    return (struct deleted_acls_reader){.image = controller->image,
                                        .only = controller->asker.may ? &controller->deletions.client : NULL};
}

/* ---- undeleting ---- */

bool controller_plan_acls(const struct controller *controller, const struct topic *topic, struct str name,
                          struct acl_comparison *plan)
{
    if (!controller->asker.may || has_bug(BUG_UNDELETED_UNGUARDED))
        return true;

    struct deleted_acls_reader reader = {.image = controller->image};
    struct acl_coverage then, now = {acls_covering(&controller->image->acls, ACL_TOPIC, name),
                                     controller->deletions.client.rules->open};
    bool is_known = deleted_acls_read(&reader, topic, ACL_TOPIC, &then);
    acl_plan_return(plan, &(struct acl_return){.topic = name, .then = is_known ? &then : NULL, .now = &now});

    vec_free(&then.sets);
    vec_free(&now.sets);
    deleted_acls_reader_free(&reader);

    int64_t bytes = 0;
    for (size_t i = 0; i < plan->changes.count; i++) {
        const struct acl *acl = &plan->changes.items[i].acl;
        bytes += RECORD_BYTES + acl->name.size + acl->principal.size + acl->host.size;
    }
    return bytes <= DELETED_ACLS_BYTES_MAX;
}

static void describe_changes(const struct acl_comparison *plan, struct buf *text)
{
    for (size_t i = 0; i < plan->changes.count && i < CHANGES_TOLD; i++) {
        const struct acl_change *change = &plan->changes.items[i];
        struct str principal = change->acl.principal;
        buf_printf(text, "%s %s %s %s for %.*s from host %.*s", i ? "," : ":",
                   change->is_removal ? "removed" : "added", acl_permission_name(change->acl.permission),
                   acl_operation_name(change->acl.operation), min_of(principal.size, PRINCIPAL_TOLD_MAX),
                   principal.data, min_of(change->acl.host.size, PRINCIPAL_TOLD_MAX), change->acl.host.data);
    }
    if (plan->changes.count > CHANGES_TOLD)
        buf_printf(text, ", and %zu more", plan->changes.count - CHANGES_TOLD);
}

struct str controller_change_acls(struct controller *controller, const struct acl_comparison *plan,
                                  struct arena *arena)
{
    if (plan->changes.count == 0)
        return STR_NULL;

    for (size_t i = 0; i < plan->changes.count; i++) {
        const struct acl_change *change = &plan->changes.items[i];
        controller_decide(
            controller,
            &(struct meta_record){.type = change->is_removal ? META_ACL_GONE : META_ACL, .acl = change->acl});
    }

    struct buf text = {0};
    buf_printf(&text,
               "The topic's ACLs were changed, so that it has no reader that it lacked before its deletion");
    if (controller_may_quietly(controller, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME))
        describe_changes(plan, &text);
    buf_printf(&text, ". Review them with `cairn acl list`.");

    struct str sentence = arena_str(arena, buf_text(&text));
    buf_free(&text);
    return sentence;
}
