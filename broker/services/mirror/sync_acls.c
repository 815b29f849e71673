/*
 * sync_acls.c - the task SYNC_ACLS:
 *
 *     Metadata --> DescribeAcls --> Metadata again, if there are changes --> UpdateMirror --> are they here?
 *
 * acl_plan.h has the rules. The plan includes the source's topics that are not created here yet, and
 * SYNC_TOPICS waits for it wherever such a topic would be open to a user whom the source denies.
 *
 * The second Metadata finds a topic that was deleted after the first, whose ACLs may be gone already.
 */
#include "broker/services/mirror/sync.h"

#include "broker/base/metadata/client_auth.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/services/mirror/acl_plan.h"
#include "protocol/kafka_error.h"

enum { DESCRIBE_ACLS_MIN = 1, DESCRIBE_ACLS_MAX = 3 };
enum { CHANGES_MAX = 2000 }; /* Of one round; the next one follows soon. */

struct acls_work {
    struct update_mirror_request *request;
    struct str *coming; /* The topics that the mirror is about to create. */
    size_t coming_count;
    struct str *copied; /* The mirrored topics that the source had when the plan was made. */
    size_t copied_count;
};

static const struct acl_rules *rules_of(const struct sync_task *task)
{
    return &task->sync->mirror->mirrors->view->acl_rules;
}

static const struct config_set *made_by(const struct sync_task *task)
{
    return image_config_set(sync_image(task), RESOURCE_MIRROR_ACL, str_of(task->sync->mirror->name));
}

bool sync_awaits_acls(const struct sync *sync, struct str topic)
{
    const struct sync_task *task = &sync->tasks[SYNC_ACLS];
    bool is_first_round = !task->good_round && task->failing_ms < 0;
    bool exposed = rules_of(task)->on && (rules_of(task)->open || made_by(task) || is_first_round);

    return exposed && sync_is_enabled(task) && !map_get_str(&sync->guarded, topic);
}

/* ---- the facts ---- */

/* What `promote --deny-writes` adds, and also what makes a topic read-only. */
static bool denies_all_writes(const struct acl *acl)
{
    return acl->resource == ACL_TOPIC && acl->pattern == ACL_LITERAL && !str_is(acl->name, "*") &&
           acl->permission == ACL_DENY && acl->operation == ACL_WRITE && str_is(acl->principal, "User:*") &&
           str_is(acl->host, "*");
}

/*
 * Such a DENY is copied if it is older than the topic here. A later one may only stop the producers for the
 * move, and would then keep them from the promoted topic.
 */
static bool takes_write_deny(struct sync_task *task, const struct acl *acl)
{
    struct mirrored_topic mirrored;

    if (acls_has(&sync_image(task)->acls, acl))
        return true;
    if (!image_topic(sync_image(task), acl->name))
        return mirror_state(sync_settings(task)) == MIRROR_MIRRORING &&
               selection_has_topic(&task->sync->selection, acl->name);

    if (sync_topic(task, acl->name, &mirrored) && !mirrored.promoting)
        sync_problem(
            task,
            "the source's ACL DENY WRITE for User:* on topic %.*s is not copied, because it may only stop "
            "producers for the move; add it here if the topic is to stay read-only after its promotion",
            STR_ARG(acl->name));
    return false;
}

#define REPLACE_ACLS "replace them at the source with ACLs for its members"

static void review_denied_principal(struct sync_task *task, struct str principal)
{
    struct str name = principal;
    if (str_take_prefix(&name, "User:"))
        return;

    const char *missing = client_auth_missing_groups_claim(sync_image(task));
    if (!acl_principal_is_group(principal))
        sync_problem(task, "the source's DENY ACLs for %.*s have no effect here; " REPLACE_ACLS,
                     STR_ARG(principal));
    else if (missing)
        sync_problem(task,
                     "the source's DENY ACLs for %.*s have no effect here on logins without groups; set %s, "
                     "or " REPLACE_ACLS,
                     STR_ARG(principal), missing);
}

static void list_acls(struct sync_task *task, const struct describe_acls_response_resource *resource,
                      acl_list *acls)
{
    int8_t type = resource->resource_type;

    if (type != ACL_TOPIC && type != ACL_GROUP && type != ACL_TXN_ID)
        return;

    for (int32_t i = 0; i < resource->acls.count; i++) {
        const struct describe_acls_response_acl *told = &resource->acls.items[i];
        struct acl acl = {.resource = type,
                          .pattern = resource->pattern_type,
                          .operation = told->operation,
                          .permission = told->permission_type,
                          .name = resource->resource_name,
                          .principal = told->principal,
                          .host = told->host};
        if (acl_fault(&acl)) {
            sync_problem(task, "an ACL of the source on %s %.*s is not copied: %s", acl_resource_name(type),
                         STR_ARG(acl.name), acl_fault(&acl));
            continue;
        }

        if (acl.permission == ACL_DENY)
            review_denied_principal(task, acl.principal);
        if (!denies_all_writes(&acl) || takes_write_deny(task, &acl))
            vec_push(acls, acl);
    }
}

static void list_topics(struct sync_task *task, struct acl_facts *facts)
{
    struct acls_work *work = task->work;
    const struct image *image = sync_image(task);
    const struct topic *topic;

    work->copied = arena_alloc(&task->arena, image->topics.count * sizeof *work->copied);
    for (size_t at = 0; image_next_visible(image, &at, &topic);) {
        struct plan_topic listed = {str_of(topic->name), PLAN_LOCAL};
        struct mirrored_topic mirrored;
        if (topic_is_internal(listed.name))
            continue;

        bool is_mirrored = sync_topic(task, listed.name, &mirrored) != NULL;
        const struct source_topic *source = is_mirrored ? sync_source_of(task, listed.name, &mirrored) : NULL;
        if (source) {
            listed.kind = PLAN_MIRRORED;
            work->copied[work->copied_count++] = source->name;
        } else if (is_mirrored || mirrored.promoted_epoch) {
            listed.kind = PLAN_PROMOTED;
        }
        facts->shared |= !str_is(str_of(mirrored.mirror), task->sync->mirror->name);
        vec_push(&facts->topics, listed);
    }

    for (size_t i = 0; i < work->coming_count; i++)
        if (!image_topic(image, work->coming[i]))
            vec_push(&facts->topics, ((struct plan_topic){work->coming[i], PLAN_MIRRORED}));
}

/* ---- the changes ---- */

static void put_changes(struct sync_task *task, const acl_list *acls, bool remove)
{
    struct update_mirror_request *request = ((struct acls_work *)task->work)->request;
    struct arena *arena = &task->arena;

    for (size_t i = 0; i < acls->count && request->acls.count < CHANGES_MAX; i++) {
        const struct acl *acl = &acls->items[i];
        request->acls.items[request->acls.count++] =
            (struct update_mirror_request_acl){.remove = remove,
                                               .resource_type = acl->resource,
                                               .pattern_type = acl->pattern,
                                               .operation = acl->operation,
                                               .permission = acl->permission,
                                               .name = arena_str(arena, acl->name),
                                               .principal = arena_str(arena, acl->principal),
                                               .host = arena_str(arena, acl->host)};
    }
}

static void put_plan(struct sync_task *task, const struct acl_plan *plan)
{
    struct update_mirror_request *request = ((struct acls_work *)task->work)->request;

    for (size_t i = 0; i < plan->left_out.count; i++) {
        const struct acl *acl = &plan->left_out.items[i];
        sync_problem(
            task,
            "the source's ACL %s %s for %.*s on %s * is not copied, because it would also apply to clients "
            "that are not mirrored; add it here if that is intended",
            acl_permission_name(acl->permission), acl_operation_name(acl->operation), STR_ARG(acl->principal),
            acl_resource_name(acl->resource));
    }

    wire_array(&task->arena, &request->acls, update_mirror_request_acl, CHANGES_MAX);
    request->acls.count = 0;
    put_changes(task, &plan->add, false);
    put_changes(task, &plan->remove, true);
    request->forget_acls.items = arena_alloc(&task->arena, CHANGES_MAX * sizeof(struct str));
    for (size_t i = 0; i < plan->forget.count && i < CHANGES_MAX; i++)
        request->forget_acls.items[request->forget_acls.count++] =
            arena_str(&task->arena, plan->forget.items[i]);

    task->incomplete |= plan->add.count + plan->remove.count > CHANGES_MAX;
}

static void compare(struct sync_task *task, const struct describe_acls_response *response)
{
    const struct map none = {0};
    const struct config_set *made = made_by(task);
    struct acl_facts facts = {.here = &sync_image(task)->acls,
                              .made = made ? &made->values : &none,
                              .selection = &task->sync->selection,
                              .open = rules_of(task)->open};
    struct acl_plan plan;

    for (int32_t i = 0; i < response->resources.count; i++)
        list_acls(task, &response->resources.items[i], &facts.source);
    list_topics(task, &facts);

    if (acl_plan_make(&facts, &plan))
        put_plan(task, &plan);
    else
        sync_fail(task,
                  "ACLs are not copied: there would be %d or more, or thousands on one resource; set "
                  "acl.sync.enable=false",
                  PLAN_ACLS_MAX);

    acl_plan_free(&plan);
    vec_free(&facts.source);
    vec_free(&facts.topics);
}

/* The controller leaves out what does not fit into its batch. */
static void confirm(struct sync_task *task)
{
    const struct acls_work *work = task->work;

    for (int32_t i = 0; i < work->request->acls.count; i++) {
        const struct update_mirror_request_acl *sent = &work->request->acls.items[i];
        struct acl acl = {sent->resource_type, sent->pattern_type, sent->operation, sent->permission,
                          sent->name,          sent->principal,    sent->host};
        if (acls_has(&sync_image(task)->acls, &acl) == sent->remove)
            sync_retry(task, "the controller has not stored all ACLs of the source yet");
    }

    map_free(&task->sync->guarded);
    for (size_t i = 0; !task->source_failed && !task->incomplete && i < work->coming_count; i++)
        map_put_str(&task->sync->guarded, work->coming[i], task);
}

static void send_changes(struct sync_task *task)
{
    const struct acls_work *work = task->work;
    task->next = confirm;

    for (size_t i = 0; i < work->copied_count; i++) {
        struct mirrored_topic mirrored = image_mirrored_topic(sync_image(task), work->copied[i]);
        if (!sync_source_of(task, work->copied[i], &mirrored)) {
            if (!task->source_failed)
                sync_retry(task, "the source's topics have changed while its ACLs were read");
            work->request->acls.count = 0;
            return;
        }
    }

    if (work->request->acls.count || work->request->forget_acls.count)
        sync_send_update(task, work->request);
}

static void recheck_topics(struct sync_task *task)
{
    const struct acls_work *work = task->work;
    if (!work->request->acls.count || !work->copied_count) {
        send_changes(task);
        return;
    }

    map_free(&task->source_topics);
    sync_ask_metadata(task, NULL, -1);
    task->next = send_changes;
}

/* ---- DescribeAcls ---- */

/* Such a source keeps its rights elsewhere. That holds up a promotion only if its topics would be open. */
static void on_unsupported(struct sync_task *task, void *item)
{
    (void)item;
    if (!rules_of(task)->on)
        return;

    sync_problem(task, "ACLs are not copied: the source does not support DescribeAcls; add ACLs for its "
                       "clients here, then set acl.sync.enable=false");
    task->source_failed |= rules_of(task)->open;
}

static void on_acls(struct sync_task *task, void *item, const void *body)
{
    const struct describe_acls_response *response = body;
    bool authorizer = rules_of(task)->on;

    if (response->error_code == KE_SECURITY_DISABLED || !sync_settings(task))
        return;
    if (response->error_code == KE_UNSUPPORTED_VERSION) {
        on_unsupported(task, item);
        return;
    }

    if (response->error_code == KE_CLUSTER_AUTHORIZATION_FAILED)
        sync_problem(task,
                     "ACLs are not copied: the mirror's user needs the Describe right on the source cluster; "
                     "or set acl.sync.enable=false");
    else if (response->error_code)
        sync_problem(task,
                     "ACLs are not copied: the source answers DescribeAcls with %s; if that lasts, set "
                     "acl.sync.enable=false",
                     kafka_error_name(response->error_code));
    else if (authorizer)
        compare(task, response);
    else if (response->resources.count > 0)
        sync_problem(task, "the source has ACLs, and this cluster has no authorizer to enforce them; set "
                           "authorizer.class.name, or acl.sync.enable=false");
    task->source_failed |= response->error_code && authorizer;
}

static void list_coming(struct sync_task *task, struct acls_work *work)
{
    const struct source_topic *source;

    if (mirror_state(sync_settings(task)) != MIRROR_MIRRORING)
        return;

    work->coming = arena_alloc(&task->arena, task->source_topics.count * sizeof *work->coming);
    for (size_t at = 0; map_next(&task->source_topics, &at, &source);)
        if (!source->internal && !topic_name_fault(source->name) &&
            !image_topic(sync_image(task), source->name) &&
            selection_has_topic(&task->sync->selection, source->name))
            work->coming[work->coming_count++] = source->name;
}

static void describe(struct sync_task *task)
{
    if (task->cluster_id.size < 0)
        return;

    struct acls_work *work = task->work = arena_zalloc(&task->arena, sizeof *work);
    work->request = sync_new_update(task);
    list_coming(task, work);

    struct arena arena = {0};
    struct describe_acls_request *request = wire_new(&arena, describe_acls_request);
    request->resource_type_filter = request->pattern_type_filter = ACL_ANY;
    request->operation = request->permission_type = ACL_ANY;
    request->resource_name_filter = request->principal_filter = request->host_filter = STR_NULL;
    sync_call_optional(task,
                       &(struct sync_call){SOURCE_ANY, API_DESCRIBE_ACLS, DESCRIBE_ACLS_MIN,
                                           DESCRIBE_ACLS_MAX, on_acls, NULL},
                       on_unsupported, &arena, request);
    task->next = recheck_topics;
}

static void begin(struct sync_task *task)
{
    sync_ask_metadata(task, NULL, rules_of(task)->on ? -1 : 0);
    task->next = describe;
}

const struct sync_kind sync_acls_kind = {
    .enable = "acl.sync.enable", .interval = "acl.sync.ms", .begin = begin};
