/*
 * undelete.c - AlterDeletedTopic: undeleting a topic, and deleting one permanently; see deleted_topics.h.
 *
 * Rights are checked before a name is looked up, so a response tells nothing about the topics of others.
 * Nothing is decided until all checks have passed.
 */
#include "broker/base/metadata/cut_topics.h"
#include "broker/base/metadata/deleted_times.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/core/controller/policies/backups.h"
#include "broker/core/controller/policies/deleted_acls.h"
#include "broker/core/controller/policies/deleted_topics.h"
#include "broker/core/controller/policies/tables.h"
#include "common/bugs.h"
#include "common/marks.h"

enum { IDS_TOLD = 5, FILE_NAME_MAX = 255, WARNINGS_MAX = 4 };

struct alteration {
    struct next_topic next; /* That is `topic`, with the name and the configs of the request. */
    struct config_edit edits[2];
    struct controller *controller;
    const struct alter_deleted_topic_request *request;
    struct arena *arena;
    struct alter_deleted_topic_response *response;
    struct str new_name;
    const struct topic *topic;
    const struct topic *replaced; /* It has the new name; NULL: no topic has. */
    struct acl_comparison acls;   /* What keeps `topic` as protected as it was. */
};

static int16_t refuse(const struct alteration *self, int16_t error, struct str message)
{
    self->response->error_message = message;
    return error;
}

/* ---- rights ---- */

static int16_t require(const struct alteration *self, enum acl_operation operation, struct str name)
{
    const struct controller *controller = self->controller;
    bool deletes_all = operation == ACL_DELETE &&
                       controller_may_quietly(controller, ACL_DELETE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (deletes_all || controller_may(controller, operation, ACL_TOPIC, name))
        return KE_NONE;

    return refuse(self, KE_TOPIC_AUTHORIZATION_FAILED,
                  arena_printf(self->arena, "This needs the right %s on topic '%.*s'.",
                               acl_operation_name(operation), STR_ARG(name)));
}

/* The ACLs of another name would apply to these records, and the old name may have changed hands. */
static int16_t check_undelete_rights(const struct alteration *self)
{
    int16_t error = require(self, ACL_READ, self->request->name);
    if (error || str_eq(self->new_name, self->request->name) ||
        controller_may(self->controller, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return error;

    return refuse(self, KE_CLUSTER_AUTHORIZATION_FAILED,
                  STR("Undeleting a topic under another name needs the right ALTER on the cluster."));
}

/* ---- which topic is meant ---- */

typedef VEC(const struct topic *) topic_list;

/* The latest first. An id means only a deleted topic: one that was undeleted meanwhile must not be lost. */
static topic_list find_candidates(const struct alteration *self)
{
    const struct image *image = self->controller->image;
    const struct alter_deleted_topic_request *request = self->request;
    deleted_topic_list deleted = image_deleted_topics(image);
    topic_list found = {0};

    const struct topic *visible = image_topic(image, request->name);
    if (visible && request->action == DELETED_TOPIC_DELETE_PERMANENTLY && uuid_is_zero(request->topic_id))
        vec_push(&found, visible);
    for (size_t i = deleted.count; i-- > 0;)
        if (str_eq(deleted.items[i].name, request->name))
            vec_push(&found, deleted.items[i].topic);

    for (size_t i = found.count; i-- > 0;)
        if (!uuid_is_zero(request->topic_id) && !uuid_eq(request->topic_id, found.items[i]->id))
            vec_remove(&found, i);

    vec_free(&deleted);
    return found;
}

static int16_t refuse_unknown(const struct alteration *self)
{
    const struct alter_deleted_topic_request *request = self->request;
    const struct topic *visible = image_topic(self->controller->image, request->name);
    const char *id = uuid_is_zero(request->topic_id) ? "" : " with this id";
    const char *kind = request->action == DELETED_TOPIC_UNDELETE || *id ? "deleted topic" : "topic";
    const char *why = "Check the name. A deleted topic is kept until " DELETED_RETENTION
                      " has passed or a disk is nearly full.";

    if (visible && (!*id || uuid_eq(visible->id, request->topic_id)))
        why = "A topic of this name exists; it may have been undeleted already.";
    else if (deleted_retention_ms(&self->controller->settings) == 0)
        why = "This cluster keeps no deleted topics, since " DELETED_RETENTION " is 0.";

    return refuse(
        self, *id ? KE_UNKNOWN_TOPIC_ID : KE_UNKNOWN_TOPIC_OR_PARTITION,
        arena_printf(self->arena, "There is no %s '%.*s'%s. %s", kind, STR_ARG(request->name), id, why));
}

static int16_t refuse_several(const struct alteration *self, const topic_list *found)
{
    struct buf text = {0};
    char id[UUID_TEXT];
    size_t first = found->items[0]->is_deleted ? 0 : 1;

    buf_printf(&text, "%zu topics have had the name '%.*s'. ", found->count, STR_ARG(self->request->name));
    if (first)
        buf_printf(&text, "One is in use; delete it first if it is meant. ");
    buf_printf(&text, "Choose a deleted one by its id; the latest comes first:");
    for (size_t i = first; i < found->count && i < IDS_TOLD; i++)
        buf_printf(&text, " %s", uuid_print(found->items[i]->id, id));

    struct str message = arena_str(self->arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
    return refuse(self, KE_DUPLICATE_RESOURCE, message);
}

/* Leaves those on which the client had the rights when they were deleted. false: that leaves none. */
static bool check_former_rights(const struct alteration *self, topic_list *found)
{
    struct deleted_acls_reader rights = controller_former_rights(self->controller);
    bool needs_read = self->request->action == DELETED_TOPIC_UNDELETE;
    size_t count = 0;

    for (size_t i = 0; i < found->count; i++) {
        const struct topic *topic = found->items[i];
        if (!topic->is_deleted || has_bug(BUG_FORMER_RIGHTS_IGNORED) ||
            (former_rights_allow(&rights, topic, ACL_DELETE) &&
             (!needs_read || former_rights_allow(&rights, topic, ACL_READ))))
            found->items[count++] = topic;
    }
    deleted_acls_reader_free(&rights);

    found->count = count;
    self->controller->deletions.was_denied = count == 0;
    return count > 0;
}

static int16_t refuse_stranger(const struct alteration *self)
{
    bool needs_read = self->request->action == DELETED_TOPIC_UNDELETE;
    return refuse(
        self, KE_TOPIC_AUTHORIZATION_FAILED,
        arena_printf(self->arena,
                     "This needs the %s on topic '%.*s' also by the ACLs of the time of its deletion. "
                     "Ask a user who had that, or a super user.",
                     needs_read ? "rights READ and DELETE" : "right DELETE", STR_ARG(self->request->name)));
}

static int16_t find_topic(struct alteration *self)
{
    topic_list found = find_candidates(self);
    int16_t error = KE_NONE;

    if (found.count == 0)
        error = refuse_unknown(self);
    else if (!check_former_rights(self, &found))
        error = refuse_stranger(self);
    else if (found.count > 1)
        error = refuse_several(self, &found);
    else
        self->topic = found.items[0];

    vec_free(&found);
    verify(error || self->topic);
    return error;
}

/* ---- checks for undeleting ---- */

static int16_t check_replacement(struct alteration *self)
{
    const struct topic *replaced = self->replaced = image_topic(self->controller->image, self->new_name);
    if (!replaced)
        return KE_NONE;
    if (!self->request->replace)
        return refuse(self, KE_TOPIC_ALREADY_EXISTS,
                      arena_printf(self->arena,
                                   "Topic '%s' exists; a client may have created it again. Undelete under "
                                   "another name, or stop its producers and consumers and replace it.",
                                   replaced->name));

    int16_t error = require(self, ACL_DELETE, self->new_name);
    if (!error)
        error = controller_check_deletable(self->controller, replaced, &self->response->error_message);

    if (error)
        return error;

    struct str reason = str_of(controller_why_not_kept(self->controller, replaced));
    if (str_empty(reason))
        reason =
            controller_why_no_room(self->controller, replaced, self->topic->partition_count, self->arena);
    if (str_empty(reason))
        return KE_NONE;
    return refuse(self, KE_POLICY_VIOLATION,
                  arena_printf(self->arena,
                               "Topic '%s' is not replaced, because it could not be undeleted: %.*s. "
                               "Undelete under another name, or delete that topic first.",
                               replaced->name, STR_ARG(reason)));
}

static int16_t check_new_name(struct alteration *self)
{
    struct str name = self->new_name;
    int16_t error =
        controller_check_topic_name(self->controller, name, image_topic(self->controller->image, name),
                                    self->arena, &self->response->error_message);
    if (error)
        return error;

    if (topic_is_internal(name) || str_is(name, REGISTRY_TOPIC))
        return refuse(self, KE_INVALID_TOPIC_EXCEPTION, STR("The new name is that of an internal topic."));
    if (arena_printf(self->arena, "%.*s-%d", STR_ARG(name), self->topic->partition_count - 1).size >
        FILE_NAME_MAX)
        return refuse(self, KE_INVALID_TOPIC_EXCEPTION,
                      STR("The new name is too long for this many partitions."));
    return check_replacement(self);
}

/* The value has passed its checks. A negative one is no limit. */
static int64_t limit_after(const struct alteration *self, const char *key)
{
    struct str value = next_topic_config(&self->next, key);
    return value.size >= 0 ? config_number(value)
                           : topic_setting_int(&self->controller->settings, str_of(self->topic->name), key);
}

/* An undelete deletes nothing that the topic would have kept. */
static int16_t check_keeps_more(const struct alteration *self, const char *key)
{
    int64_t before = topic_setting_int(&self->controller->settings, str_of(self->topic->name), key);
    int64_t after = limit_after(self, key);
    if (after < 0 || (before >= 0 && after >= before))
        return KE_NONE;

    return refuse(
        self, KE_INVALID_CONFIG,
        arena_printf(self->arena,
                     "%s=%lld would keep less than the topic's %lld. An undelete can only raise it; "
                     "lower it afterwards.",
                     key, (long long)after, (long long)before));
}

static int16_t check_configs(struct alteration *self)
{
    const struct alter_deleted_topic_request *request = self->request;
    struct buf why = {0};
    int16_t error = KE_NONE;

    self->next = next_topic_of(self->controller, TOPIC_UNDELETE, str_of(self->topic->name));
    self->next.new_name = self->new_name;
    self->next.edits = self->edits;
    for (int32_t i = 0; i < request->configs.count && !error; i++) {
        struct alter_deleted_topic_request_config *config = &request->configs.items[i];
        if (i >= 2 || !(str_is(config->name, "retention.ms") || str_is(config->name, "retention.bytes")))
            return refuse(self, KE_INVALID_CONFIG,
                          STR("Only retention.ms and retention.bytes can be set while undeleting, each once. "
                              "Set other configs afterwards."));

        config->value = controller_plain_value(RESOURCE_TOPIC, config->name, config->value, self->arena);
        error = controller_check_topic_config(config->name, config->value, &why);
        self->edits[self->next.edit_count++] =
            (struct config_edit){.key = config->name, .value = config->value};
    }

    if (!error && request->configs.count > 0)
        error = tiers_policy.check_configs(self->controller, &self->next, &why);
    if (error)
        self->response->error_message =
            arena_str(self->arena, (struct str){(char *)why.data, (int32_t)why.size});

    buf_free(&why);
    return error;
}

static void warn(const struct alteration *self, struct str text)
{
    verify(self->response->warnings.count < WARNINGS_MAX);
    self->response->warnings.items[self->response->warnings.count++] = text;
}

static bool keeps_ages(const struct controller *controller)
{
    return image_feature(controller->image, CAIRN_FEATURE) >= CAIRN_JOURNAL;
}

/* Retention has paused. Below that level, it would take at once what has expired meanwhile. */
static int16_t check_retention(const struct alteration *self)
{
    const struct controller *controller = self->controller;
    struct str name = str_of(self->topic->name);
    int64_t retention_ms = limit_after(self, "retention.ms");
    if (retention_ms < 0 || !topic_setting_has(&controller->settings, name, "cleanup.policy", "delete"))
        return KE_NONE;

    int64_t age_ms =
        controller->deletions.stamp_ms - image_deleted_topic(controller->image, self->topic).time_ms;
    if (age_ms >= retention_ms && !keeps_ages(controller))
        return refuse(
            self, KE_INVALID_CONFIG,
            arena_printf(self->arena,
                         "All records would be deleted at once: retention.ms is %lld, and the topic "
                         "was deleted %lld ms ago. Undelete it with a longer retention.ms.",
                         (long long)retention_ms, (long long)age_ms));

    warn(self, arena_printf(self->arena,
                            "Retention applies again, and deletes records older than retention.ms=%lld%s.",
                            (long long)retention_ms,
                            keeps_ages(controller) ? ", not counting the time for which the topic was deleted"
                                                   : ""));
    return KE_NONE;
}

/*
 * No client expects a topic id to change its name, or a name to go back to an older log. A request by id
 * does not say which name its sender means, so brokers cannot reject it. See tests/interop/test_undelete.py.
 */
static void warn_of_clients(const struct alteration *self)
{
    if (!str_eq(self->new_name, self->request->name))
        warn(self, arena_printf(self->arena,
                                "Restart the producers and consumers of '%.*s' that have run since before "
                                "it was deleted. They may still use its id, and so write to or read from "
                                "'%.*s' without an error.",
                                STR_ARG(self->request->name), STR_ARG(self->new_name)));

    if (self->replaced)
        warn(self, STR("The replaced topic is kept like any deleted one, until its time has passed or a disk "
                       "is nearly full. "
                       "Restart the producers and consumers of the replaced topic, if any are running: some "
                       "fail or wait. Members of groups begin again at their old offsets. A consumer that "
                       "assigns its own partitions keeps its position, and so may skip or repeat records."));
}

/* ---- deciding ---- */

static void set_configs(const struct alteration *self, struct str name)
{
    struct controller *controller = self->controller;
    for (int32_t i = 0; i < self->request->configs.count; i++)
        controller_set_config(controller, RESOURCE_TOPIC, name, self->request->configs.items[i].name,
                              self->request->configs.items[i].value);
}

static void note_deleted_time(const struct alteration *self, struct str name)
{
    struct controller *controller = self->controller;
    struct deleted_time time = {.start_ms = image_deleted_topic(controller->image, self->topic).time_ms,
                                .end_ms = controller->deletions.stamp_ms};
    if (!keeps_ages(controller) || time.end_ms <= time.start_ms)
        return;

    struct buf times = {0};
    deleted_times_print(controller->image, name, time, &times);
    controller_set_config(controller, RESOURCE_DELETED_TOPIC, name, STR(DELETED_KEY_TIMES),
                          (struct str){(const char *)times.data, (int32_t)times.size});
    buf_free(&times);
}

/* Clients without topic ids ignore metadata with a lower epoch than they have seen under the same name. */
static void raise_epochs(struct controller *controller, struct uuid id)
{
    int32_t count = image_topic_by_id(controller->image, id)->partition_count;
    int32_t fresh_epoch = controller->image->fresh_epoch;

    for (int32_t i = 0; i < count; i++) {
        struct meta_partition next = image_topic_by_id(controller->image, id)->partitions[i];
        next.leader_epoch = next.leader_epoch < fresh_epoch ? fresh_epoch : next.leader_epoch + 1;
        next.partition_epoch++;
        controller_decide(controller, &(struct meta_record){.type = META_PARTITION, .partition = next});
    }
}

static void forget_deletion(const struct alteration *self)
{
    const struct str keys[] = {STR(DELETED_KEY_NAME), STR(DELETED_KEY_TIME), STR(DELETED_KEY_PRINCIPAL),
                               STR(DELETED_KEY_ACLS),
                               arena_printf(self->arena, DELETED_KEY_HAD "%.*s", STR_ARG(self->new_name))};

    for (size_t i = 0; i < countof(keys); i++)
        if (image_config(self->controller->image, RESOURCE_DELETED_TOPIC, self->new_name, keys[i].data))
            controller_set_config(self->controller, RESOURCE_DELETED_TOPIC, self->new_name, keys[i],
                                  STR_NULL);
}

static void undelete(struct alteration *self)
{
    struct controller *controller = self->controller;
    struct uuid id = self->topic->id;
    char text[UUID_TEXT];
    verify(self->topic->is_deleted);

    warn_of_clients(self);
    mark_if(self->replaced, "undelete", "an undeleted topic replaces a newer one");
    if (self->replaced) {
        self->response->replaced_id = self->replaced->id;
        controller_delete_topic(controller, self->replaced);
    }

    struct str changed_acls = controller_change_acls(controller, &self->acls, self->arena);
    if (changed_acls.size > 0)
        warn(self, changed_acls);

    /* The configs come first, so that no broker applies the old retention. */
    struct str reserved_name = arena_str(self->arena, str_of(self->topic->name));
    note_deleted_time(self, reserved_name);
    set_configs(self, reserved_name);
    controller_decide(controller,
                      &(struct meta_record){.type = META_TOPIC_RENAMED, .topic = {id, self->new_name}});
    forget_deletion(self);
    controller_review_cut_role(controller, self->new_name, CUT_ROLE_NONE);
    raise_epochs(controller, id);

    verify(image_topic(controller->image, self->new_name) == image_topic_by_id(controller->image, id));
    log_event(controller->logger, LOG_INFO, "controller", "undeleted a topic",
              "topic=%.*s id=%s former_name=%.*s", STR_ARG(self->new_name), uuid_print(id, text),
              STR_ARG(self->request->name));
}

/* Only this request takes the table too. Whatever else ends a topic leaves it. */
static void delete_permanently(const struct alteration *self)
{
    struct str tables = controller_drop_topic_table(self->controller, self->topic, self->arena);
    if (tables.size > 0)
        warn(self, tables);

    controller_delete_permanently(self->controller, self->topic, "it was requested");
}

/* ---- the request ---- */

static int16_t check_undelete(struct alteration *self)
{
    int16_t error = check_undelete_rights(self);
    if (!error)
        error = find_topic(self);
    if (!error)
        error = check_new_name(self);
    if (!error && !controller_plan_acls(self->controller, self->topic, self->new_name, &self->acls))
        error =
            refuse(self, KE_POLICY_VIOLATION,
                   STR("So many ACLs on this name have changed since the deletion that the topic cannot be "
                       "kept as protected as it was. Take back those changes first."));
    if (!error)
        error = check_configs(self);
    if (!error)
        error = check_keeps_more(self, "retention.ms");
    if (!error)
        error = check_keeps_more(self, "retention.bytes");
    if (!error)
        error =
            policies_check_topic(self->controller, &self->next, self->arena, &self->response->error_message);
    return error ? error : check_retention(self);
}

static int16_t check_permanent_deletion(struct alteration *self)
{
    const struct alter_deleted_topic_request *request = self->request;
    if (request->new_name.size >= 0 || request->replace || request->configs.count > 0)
        return refuse(self, KE_INVALID_REQUEST, STR("A permanent deletion takes only a name and an id."));

    int16_t error = find_topic(self);
    if (error)
        return error;

    /* Delete on the cluster is enough for a topic, but not for a table. */
    struct table_record table;
    if (image_current_table(self->controller->image, self->topic->id, &table) &&
        !controller_may(self->controller, ACL_DELETE, ACL_TOPIC, request->name))
        return refuse(
            self, KE_TOPIC_AUTHORIZATION_FAILED,
            arena_printf(self->arena,
                         "This drops the topic's table, which needs the right DELETE on topic '%.*s'.",
                         STR_ARG(request->name)));

    if (self->topic->is_deleted)
        return KE_NONE;
    return controller_check_deletable(self->controller, self->topic, &self->response->error_message);
}

static int16_t check(struct alteration *self)
{
    const struct alter_deleted_topic_request *request = self->request;
    const char *fault = topic_name_fault(request->name);
    if (fault)
        return refuse(self, KE_INVALID_TOPIC_EXCEPTION, str_of(fault));

    int16_t error = require(self, ACL_DELETE, request->name);
    if (error)
        return error;

    switch (request->action) {
    case DELETED_TOPIC_UNDELETE: return check_undelete(self);
    case DELETED_TOPIC_DELETE_PERMANENTLY: return check_permanent_deletion(self);
    default: return refuse(self, KE_INVALID_REQUEST, STR("The action is not known."));
    }
}

void controller_alter_deleted(struct controller *controller,
                              const struct alter_deleted_topic_request *request, struct arena *arena,
                              struct alter_deleted_topic_response *response)
{
    struct alteration self = {.controller = controller,
                              .request = request,
                              .arena = arena,
                              .response = response,
                              .new_name = request->new_name.size >= 0 ? request->new_name : request->name};
    response->warnings.items = arena_alloc(arena, WARNINGS_MAX * sizeof *response->warnings.items);
    response->warnings.count = 0;
    controller->deletions.was_denied = false;

    int16_t error = check(&self);
    if (!error)
        error = controller_spend(controller, self.topic->partition_count, &response->error_message);
    response->error_code = error;
    if (error) {
        response->warnings.count = 0;
        acl_comparison_free(&self.acls);
        return;
    }

    response->name = self.new_name;
    response->topic_id = self.topic->id;
    response->partition_count = self.topic->partition_count;
    if (request->action == DELETED_TOPIC_UNDELETE)
        undelete(&self);
    else
        delete_permanently(&self);
    acl_comparison_free(&self.acls);
}
