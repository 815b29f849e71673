/*
 * sync_acls.c - the task SYNC_ACLS:  Metadata --> DescribeAcls --> UpdateMirror
 *
 * The source's ACLs must not reach beyond what is mirrored:
 *
 *   - A literal one on a topic is copied if the mirror covers the name. A prefixed or wildcard one is copied
 *     if the mirror covers all of it and no local topic falls under it. Otherwise each mirrored topic under
 *     it gets a literal one.
 *   - One on a group is copied if mirror.groups.include covers all of it, and a prefixed or wildcard DENY or
 *     one on a transactional id always. Beside local topics a wildcard is copied only if it is a DENY that
 *     locks nobody else out.
 *   - Others never are: the source's admins would be admins here, and with allow.everyone.if.no.acl.found
 *     the first of them would lock out our brokers.
 *
 * A pattern that was copied stays when a local topic appears under it: a client that has moved may have
 * created it. The literal ACLs of a promoted topic are left alone. Only ACLs that the mirror has made are
 * removed.
 */
#include "broker/mirror/sync.h"

#include <stdlib.h>

#include "protocol/kafka_error.h"

enum { DESCRIBE_ACLS_MIN = 1, DESCRIBE_ACLS_MAX = 3 };
enum { ACLS_MAX = 200000, CHANGES_MAX = 2000 }; /* The latter: of one round; the next one follows soon. */

#define EVERYTHING STR("*")

struct comparison {
    struct sync_task *task;
    const struct image *image;
    const struct config_set *made; /* NULL: none. */
    /* Sorted. Topics that this mirror copies, and all others but internal ones and those that it promoted. */
    VEC(const char *) mirrored, local;
    bool open_ended_topics, open_ended_groups, all_groups, open;
    struct map wanted, present; /* Keys: of the ACLs that we are to have, and of those made that we have. */
    struct buf key;
    struct update_mirror_request *request;
    int removing; /* The permission that review_own() looks at. */
    bool more;    /* The request is full. */
};

static struct str key_of(struct comparison *self, const struct acl *acl)
{
    self->key.size = 0;
    mirror_acl_key(acl, &self->key);
    return (struct str){(char *)self->key.data, (int32_t)self->key.size};
}

static bool was_made(struct comparison *self, const struct acl *acl)
{
    return self->made && map_get_str(&self->made->values, key_of(self, acl));
}

static void put_change(struct comparison *self, const struct acl *acl, bool remove)
{
    self->more |= self->request->acls.count == CHANGES_MAX;
    if (!self->more)
        self->request->acls.items[self->request->acls.count++] =
            (struct update_mirror_request_acl){remove,          acl->resource, acl->pattern,   acl->operation,
                                               acl->permission, acl->name,     acl->principal, acl->host};
}

static void want(struct comparison *self, const struct acl *acl)
{
    if (self->wanted.count < ACLS_MAX && !map_put_str(&self->wanted, key_of(self, acl), self) &&
        !acls_has(&self->image->acls, acl))
        put_change(self, acl, false);
}

/* ---- which ACLs ---- */

static bool is_wildcard(const struct acl *acl)
{
    return acl->pattern == ACL_LITERAL && str_eq(acl->name, EVERYTHING);
}

/* Does the expression certainly match whatever begins with a name that it matches? */
static bool is_open_ended(const char *expression)
{
    size_t size = strlen(expression);
    return text_ends_with(expression, ".*") && (size == 2 || expression[size - 3] != '\\') &&
           !strchr(expression, '|') && !strstr(expression, "(?") && !strstr(expression, "\\Q") &&
           !strchr(expression, '$');
}

static bool is_under(const char *name, struct str prefix)
{
    return strncmp(name, prefix.data, (size_t)prefix.size) == 0;
}

/* Of sorted names: the first that is not below the prefix. */
static size_t first_from(const char *const *names, size_t count, struct str prefix)
{
    size_t low = 0;
    while (low < count) {
        size_t middle = low + (count - low) / 2;
        if (str_cmp(str_of(names[middle]), prefix) < 0)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

static void take_topic_pattern(struct comparison *self, const struct acl *acl)
{
    struct str prefix = is_wildcard(acl) ? STR("") : acl->name;
    size_t at = first_from(self->local.items, self->local.count, prefix);
    bool has_local = at < self->local.count && is_under(self->local.items[at], prefix);
    bool covered = self->open_ended_topics && sync_selects(self->task->sync, prefix);
    if (covered && (!has_local || was_made(self, acl))) {
        want(self, acl);
        return;
    }
    struct acl literal = *acl;
    literal.pattern = ACL_LITERAL;
    at = first_from(self->mirrored.items, self->mirrored.count, prefix);
    for (; at < self->mirrored.count && is_under(self->mirrored.items[at], prefix); at++) {
        literal.name = str_of(self->mirrored.items[at]);
        want(self, &literal);
    }
}

/* What `promote --deny-writes` adds. Copied, it would keep producers from the promoted topic. */
static bool is_promotion_deny(const struct acl *acl)
{
    return acl->permission == ACL_DENY && acl->operation == ACL_WRITE && str_is(acl->principal, "User:*") &&
           str_eq(acl->host, EVERYTHING);
}

static void take_topic_acl(struct comparison *self, const struct acl *acl)
{
    struct mirrored_topic mirrored;
    if (acl->pattern == ACL_PREFIXED || is_wildcard(acl))
        take_topic_pattern(self, acl);
    else if (!is_promotion_deny(acl) &&
             (image_topic(self->image, acl->name) ? sync_topic(self->task, acl->name, &mirrored) != NULL
                                                  : sync_selects(self->task->sync, acl->name)))
        want(self, acl);
}

static void take_client_acl(struct comparison *self, const struct acl *acl)
{
    const struct pattern *groups = self->task->sync->groups;
    bool pattern = acl->pattern == ACL_PREFIXED || is_wildcard(acl), deny = acl->permission == ACL_DENY;
    bool covered = acl->resource == ACL_TXN_ID || self->all_groups ||
                   (!is_wildcard(acl) && (!pattern || self->open_ended_groups) && groups &&
                    pattern_matches(groups, acl->name));
    if (is_wildcard(acl) && self->local.count && (self->open || !deny) && !was_made(self, acl))
        covered = false;
    else if (pattern && deny)
        covered = true;
    if (covered)
        want(self, acl);
    else if (is_wildcard(acl) && !acls_has(&self->image->acls, acl))
        sync_problem(
            self->task,
            "the source's ACL %s %s for %.*s on %s * is not copied, because it would also apply to clients "
            "that are not mirrored; add it here if that is intended",
            acl_permission_name(acl->permission), acl_operation_name(acl->operation), STR_ARG(acl->principal),
            acl_resource_name(acl->resource));
}

static void take_resource(struct comparison *self, const struct describe_acls_response_resource *resource,
                          int permission)
{
    int8_t type = resource->resource_type;
    for (int32_t i = 0; i < resource->acls.count; i++) {
        const struct describe_acls_response_acl *told = &resource->acls.items[i];
        struct acl acl = {.resource = type,
                          .pattern = resource->pattern_type,
                          .operation = told->operation,
                          .permission = told->permission_type,
                          .name = resource->resource_name,
                          .principal = told->principal,
                          .host = told->host};
        if (acl.permission != permission || (type != ACL_TOPIC && type != ACL_GROUP && type != ACL_TXN_ID))
            continue;
        if (acl_fault(&acl))
            sync_problem(self->task, "an ACL of the source on %s %.*s is not copied: %s",
                         acl_resource_name(type), STR_ARG(acl.name), acl_fault(&acl));
        else if (type == ACL_TOPIC)
            take_topic_acl(self, &acl);
        else
            take_client_acl(self, &acl);
    }
}

/* ---- comparing ---- */

static void review_own(void *context, const struct acl *acl)
{
    struct comparison *self = context;
    if (acl->permission != self->removing || !was_made(self, acl))
        return;
    struct str key = key_of(self, acl);
    bool promoted = acl->resource == ACL_TOPIC && acl->pattern == ACL_LITERAL &&
                    image_topic(self->image, acl->name) &&
                    image_mirrored_topic(self->image, acl->name).promoted_epoch;
    map_put_str(&self->present, key, self);
    if (!promoted && !map_get_str(&self->wanted, key))
        put_change(self, acl, true);
}

/* If somebody deleted one here and adds it again later, it is not the mirror's. */
static void forget_deleted(struct comparison *self)
{
    struct update_mirror_request *request = self->request;
    struct str key;
    void *unused;
    request->forget_acls.items = arena_alloc(&self->task->arena, CHANGES_MAX * sizeof(struct str));
    for (size_t at = 0; self->made && map_next_key(&self->made->values, &at, &key, &unused);)
        if (request->forget_acls.count < CHANGES_MAX && !map_get_str(&self->present, key) &&
            !map_get_str(&self->wanted, key))
            request->forget_acls.items[request->forget_acls.count++] = key;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void list_topics(struct comparison *self)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&self->image->topics, &at, &topic);) {
        struct mirrored_topic mirrored;
        if (sync_topic(self->task, str_of(topic->name), &mirrored))
            vec_push(&self->mirrored, topic->name);
        else if (!topic_is_internal(str_of(topic->name)) &&
                 !str_is(str_of(mirrored.mirror), self->task->sync->mirror->name))
            vec_push(&self->local, topic->name);
    }
    if (self->mirrored.count)
        qsort((void *)self->mirrored.items, self->mirrored.count, sizeof(char *), by_name);
    if (self->local.count)
        qsort((void *)self->local.items, self->local.count, sizeof(char *), by_name);
}

static void compare(struct sync_task *task, const struct describe_acls_response *response)
{
    const struct config_set *set = sync_settings(task);
    struct comparison self = {
        .task = task,
        .image = sync_image(task),
        .made = image_config_set(sync_image(task), RESOURCE_MIRROR_ACL, str_of(set->name)),
        .open_ended_topics =
            is_open_ended(mirror_setting(set, "mirror.topics.include")) && !task->sync->exclude,
        .open_ended_groups = is_open_ended(mirror_setting(set, "mirror.groups.include")),
        .all_groups = strcmp(mirror_setting(set, "mirror.groups.include"), ".*") == 0,
        .open = task->sync->mirror->mirrors->view->acl_rules.open,
        .request = sync_new_update(task)};
    wire_array(&task->arena, &self.request->acls, update_mirror_request_acl, CHANGES_MAX);
    self.request->acls.count = 0;
    list_topics(&self);
    /* Should they take several requests, no ALLOW is in force before the DENY that limits it. */
    for (int permission = ACL_DENY; permission <= ACL_ALLOW; permission++)
        for (int32_t i = 0; i < response->resources.count; i++)
            take_resource(&self, &response->resources.items[i], permission);
    if (self.wanted.count < ACLS_MAX) {
        for (self.removing = ACL_ALLOW; self.made && self.removing >= ACL_DENY; self.removing--)
            acls_each(&self.image->acls, review_own, &self);
        forget_deleted(&self);
    }
    if (self.wanted.count >= ACLS_MAX)
        sync_fail(task, "ACLs are not copied: there are %d or more; set acl.sync.enable=false", ACLS_MAX);
    else if (self.request->acls.count || self.request->forget_acls.count)
        sync_send_update(task, self.request);
    task->incomplete |= self.more;
    vec_free(&self.mirrored);
    vec_free(&self.local);
    map_free(&self.wanted);
    map_free(&self.present);
    buf_free(&self.key);
}

static void on_acls(struct sync_task *task, void *item, const void *body)
{
    const struct describe_acls_response *response = body;
    bool authorizer = task->sync->mirror->mirrors->view->acl_rules.on;
    (void)item;
    if (response->error_code == KE_SECURITY_DISABLED || !sync_settings(task))
        return;
    if (response->error_code == KE_CLUSTER_AUTHORIZATION_FAILED)
        sync_problem(task,
                     "ACLs are not copied: the mirror's user needs the Describe right on the source cluster; "
                     "or set acl.sync.enable=false");
    else if (response->error_code)
        sync_problem(task, "ACLs are not copied: the source answers DescribeAcls with %s",
                     kafka_error_name(response->error_code));
    else if (authorizer)
        compare(task, response);
    else if (response->resources.count > 0)
        sync_problem(task, "the source has ACLs, and this cluster has no authorizer to enforce them; set "
                           "authorizer.class.name, or acl.sync.enable=false");
    task->source_failed |= response->error_code && authorizer;
}

static void describe(struct sync_task *task)
{
    if (task->cluster_id.size < 0)
        return;
    struct arena arena = {0};
    struct describe_acls_request *request = wire_new(&arena, describe_acls_request);
    request->resource_type_filter = request->pattern_type_filter = ACL_ANY;
    request->operation = request->permission_type = ACL_ANY;
    request->resource_name_filter = request->principal_filter = request->host_filter = STR_NULL;
    sync_call_source(task,
                     &(struct sync_call){SOURCE_ANY, API_DESCRIBE_ACLS, DESCRIBE_ACLS_MIN, DESCRIBE_ACLS_MAX,
                                         on_acls, NULL},
                     &arena, request);
}

static void begin(struct sync_task *task)
{
    sync_ask_metadata(task, NULL, 0);
    task->next = describe;
}

const struct sync_kind sync_acls_kind = {
    .enable = "acl.sync.enable", .interval = "acl.sync.ms", .begin = begin};
