/* audit_changes.c - see audit_changes.h. */
#include "broker/front/api/admin/audit_changes.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/image.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/resources.h"
#include "broker/base/net/conn.h"
#include "broker/base/quota/quota.h"
#include "broker/core/controller/controller.h"
#include "broker/core/quorum/quorum.h"
#include "broker/front/api/admin/controller_api.h"
#include "messages.h"

static void audit_acl(const struct request *request, const struct meta_record *record)
{
    const struct acl *acl = &record->acl;
    audit_request(request, AUDIT_CHANGE, record->type == META_ACL ? "ACL created" : "ACL deleted",
                  "permission=%s operation=%s resource_type=%s pattern=%s resource=%.*s acl_principal=%.*s "
                  "acl_host=%.*s",
                  acl_permission_name(acl->permission), acl_operation_name(acl->operation),
                  acl_resource_name(acl->resource), acl_pattern_name(acl->pattern),
                  STR_ARG(audit_text(acl->name)), STR_ARG(audit_text(acl->principal)),
                  STR_ARG(audit_text(acl->host)));
}

/* NULL: it is the cluster's own bookkeeping. */
static const char *resource_type_name(const struct request *request, int32_t type)
{
    bool alters_mirror = type == RESOURCE_MIRROR && request->key == API_ALTER_MIRROR;
    return resource_row(type).is_set_by_requests || alters_mirror ? resource_row(type).name : NULL;
}

/* A broker config that is not known may be a password too. */
static bool may_be_secret(int32_t type, struct str key)
{
    if (resource_row(type).secrecy != SECRECY_SOME)
        return resource_row(type).secrecy == SECRECY_ALL;
    const struct option *option = broker_option(key);
    return !option || option->type == OPTION_PASSWORD;
}

static struct str quota_name(struct str name, struct buf *text)
{
    struct quota_entity entity;
    quota_entity_parse(name, &entity);
    const struct {
        const char *type;
        struct str name;
        bool is_default;
    } parts[] = {{"user", entity.user, entity.any_user},
                 {"client-id", entity.client_id, entity.any_client_id},
                 {"ip", entity.ip, entity.any_ip}};
    for (size_t i = 0; i < countof(parts); i++)
        if (parts[i].is_default || parts[i].name.size >= 0)
            buf_printf(text, "%s%s=%.*s", text->size ? "," : "", parts[i].type,
                       STR_ARG(parts[i].is_default ? STR("<default>") : parts[i].name));
    return (struct str){(char *)text->data, (int32_t)text->size};
}

static void audit_config(const struct request *request, const struct meta_record *record)
{
    const char *type = resource_type_name(request, record->config.type);
    struct str name = record->config.name, key = audit_text(record->config.key);
    struct buf text = {0};
    if (!type || (record->config.type == RESOURCE_BROKER && dynamic_is_mark(key)))
        return;
    name = audit_text(record->config.type == RESOURCE_QUOTA ? quota_name(name, &text) : name);
    struct str value =
        may_be_secret(record->config.type, record->config.key) ? STR("[hidden]") : record->config.value;
    if (record->config.value.size < 0)
        audit_request(request, AUDIT_CHANGE, "config deleted", "resource_type=%s resource=%.*s config=%.*s",
                      type, STR_ARG(name), STR_ARG(key));
    else
        audit_request(request, AUDIT_CHANGE, "config set",
                      "resource_type=%s resource=%.*s config=%.*s value=%.*s", type, STR_ARG(name),
                      STR_ARG(key), STR_ARG(audit_text(value)));
    buf_free(&text);
}

/* The controller's image has not applied the record yet. */
static const char *topic_name(const struct request *request, struct uuid id)
{
    return image_topic_by_id(controller_api_of(request)->quorum->controller->image, id)->name;
}

static void audit_topic_deletion(const struct request *request, const struct meta_record *record)
{
    const struct image *image = controller_api_of(request)->quorum->controller->image;
    const struct topic *topic = image_topic_by_id(image, record->topic.id);
    struct str name = topic_public_name(image, topic);
    char id[UUID_TEXT];
    uuid_print(topic->id, id);

    if (record->type == META_TOPIC_RENAMED && topic->is_deleted)
        audit_request(request, AUDIT_CHANGE, "topic undeleted",
                      "resource_type=TOPIC resource=%.*s topic_id=%s former_name=%.*s",
                      STR_ARG(record->topic.name), id, STR_ARG(name));
    else
        audit_request(request, AUDIT_CHANGE, "topic deleted",
                      "resource_type=TOPIC resource=%.*s topic_id=%s permanent=%s", STR_ARG(name), id,
                      record->type == META_TOPIC_GONE ? "true" : "false");
}

/* An unclean election gives up the records that the new leader lacks. */
static void audit_election(const struct request *request, const struct meta_partition *partition)
{
    enum { PREFERRED = 0 };
    const struct elect_leaders_request *asked = request->body;
    if (asked->election_type != PREFERRED)
        audit_request(request, AUDIT_CHANGE, "unclean leader elected",
                      "resource_type=TOPIC resource=%s partition=%d leader=%d",
                      topic_name(request, partition->topic_id), partition->index, partition->leader);
}

void audit_former_denial(const struct request *request, bool was_denied)
{
    const struct alter_deleted_topic_request *asked = request->body;
    if (was_denied)
        audit_request(request, AUDIT_DENIAL, "authorization denied",
                      "request=%s operation=%s resource_type=TOPIC resource=%.*s client=%.*s",
                      wire_apis[request->key].name,
                      asked->action == DELETED_TOPIC_UNDELETE ? "READ" : "DELETE",
                      STR_ARG(audit_text(asked->name)), STR_ARG(audit_text(request->client_id)));
}

void audit_mirror_change(const struct request *request, int16_t error)
{
    static const char *const events[] = {
        [MIRROR_CREATE] = "mirror created",   [MIRROR_ALTER] = "mirror altered",
        [MIRROR_PAUSE] = "mirror paused",     [MIRROR_RESUME] = "mirror resumed",
        [MIRROR_PROMOTE] = "mirror promoted", [MIRROR_DELETE] = "mirror deleted"};
    const struct alter_mirror_request *asked = request->body;
    struct buf topics = {0};
    if (error)
        return;

    for (int32_t i = 0; i < asked->topics.count && topics.size <= AUDIT_TEXT_SIZE_MAX; i++)
        buf_printf(&topics, "%s%.*s", i ? "," : "", STR_ARG(audit_text(asked->topics.items[i])));
    struct str names = audit_text((struct str){(char *)topics.data, (int32_t)topics.size});

    audit_request(request, AUDIT_CHANGE, events[asked->action],
                  "resource_type=MIRROR resource=%.*s topics=%.*s force=%s", STR_ARG(audit_text(asked->name)),
                  STR_ARG(names), asked->force ? "true" : "false");
    buf_free(&topics);
}

void audit_controller_unregistered(const struct request *request, int16_t error)
{
    const struct unregister_controller_request *asked = request->body;
    if (!error)
        audit_request(request, AUDIT_CHANGE, "controller unregistered", "controller=%d",
                      asked->controller_id);
}

void audit_table_dropped(const struct request *request, const struct drop_table_response *response)
{
    const struct drop_table_request *asked = request->body;
    char id[UUID_TEXT];
    if (!response->error_code)
        audit_request(request, AUDIT_CHANGE, "table dropped", "resource_type=TOPIC resource=%.*s table=%s",
                      STR_ARG(audit_text(asked->name)), uuid_print(response->table_id, id));
}

static bool drops_table_with_topic(const struct request *request, const struct meta_record *record)
{
    return request->key == API_ALTER_DELETED_TOPIC && record->type == META_CONFIG &&
           record->config.type == RESOURCE_TABLE && str_empty(record->config.name);
}

void audit_change(const void *context, const struct meta_record *record)
{
    const struct request *request = context;
    if (!audit_is_on(&request->server->audit))
        return;
    if (record->type == META_ACL || record->type == META_ACL_GONE)
        audit_acl(request, record);
    else if (drops_table_with_topic(request, record))
        audit_request(request, AUDIT_CHANGE, "table dropped", "resource_type=TOPIC resource=%.*s table=%.*s",
                      STR_ARG(audit_text(((const struct alter_deleted_topic_request *)request->body)->name)),
                      STR_ARG(record->config.key));
    else if (record->type == META_CONFIG && record->config.type == RESOURCE_SCRAM)
        audit_request(request, AUDIT_CHANGE,
                      record->config.value.size < 0 ? "SCRAM credential deleted" : "SCRAM credential set",
                      "user=%.*s mechanism=%.*s", STR_ARG(audit_text(record->config.name)),
                      STR_ARG(audit_text(record->config.key)));
    else if (record->type == META_CONFIG)
        audit_config(request, record);
    else if (record->type == META_TOKEN || record->type == META_TOKEN_GONE)
        audit_request(request, AUDIT_CHANGE,
                      record->type == META_TOKEN ? "delegation token set" : "delegation token deleted",
                      "token=%.*s owner=%.*s", STR_ARG(audit_text(record->token.id)),
                      STR_ARG(audit_text(record->token.owner)));
    else if (record->type == META_TOPIC_GONE || record->type == META_TOPIC_RENAMED)
        audit_topic_deletion(request, record);
    else if (record->type == META_PARTITION && request->key == API_ELECT_LEADERS)
        audit_election(request, &record->partition);
    else if (record->type == META_BROKER_GONE)
        audit_request(request, AUDIT_CHANGE, "broker unregistered", "broker=%d", record->broker.id);
    else if (record->type == META_FEATURE)
        audit_request(request, AUDIT_CHANGE, "feature level set", "feature=%.*s value=%d",
                      STR_ARG(audit_text(record->feature.name)), record->feature.level);
}
