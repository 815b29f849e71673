/* rest_acls.c - lists, creates and deletes ACLs; see openapi/security.json. */
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/operations/names.h"
#include "messages.h"

#include <jansson.h>
#include <stdlib.h>

enum { CREATIONS_MAX = 1000 };

#define MEMBERS "resourceType,resourceName,patternType,principal,host,operation,permission"

/* One of an ACL's four enumerations. */
struct choice {
    const char *name;
    const char *(*name_of)(int value);
    int first, end;
};

static const struct choice resources = {"resourceType", acl_resource_name, ACL_TOPIC, ACL_RESOURCES},
                           patterns = {"patternType", acl_pattern_name, ACL_LITERAL, ACL_PATTERNS},
                           filter_patterns = {"patternType", acl_pattern_name, ACL_MATCH, ACL_PATTERNS},
                           operations = {"operation", acl_operation_name, ACL_ALL, ACL_OPERATIONS},
                           permissions = {"permission", acl_permission_name, ACL_DENY, ACL_PERMISSIONS};

static int8_t choose(struct rest_call *call, const struct choice *choice, struct str text, int8_t fallback)
{
    struct buf names = {0};
    if (text.size < 0)
        return fallback;
    for (int value = choice->first; value < choice->end; value++)
        if (str_is(text, choice->name_of(value)))
            return (int8_t)value;
    for (int value = choice->first; value < choice->end; value++)
        buf_printf(&names, " %s", choice->name_of(value));
    rest_fail(call, 400, "INVALID_REQUEST", "%s must be one of:%.*s", choice->name, (int)names.size,
              (const char *)names.data);
    buf_free(&names);
    return fallback;
}

static struct acl read_filter(struct rest_call *call)
{
    struct acl filter;
    filter.resource = choose(call, &resources, rest_query(call, "resourceType"), ACL_ANY);
    filter.pattern = choose(call, &filter_patterns, rest_query(call, "patternType"), ACL_ANY);
    filter.operation = choose(call, &operations, rest_query(call, "operation"), ACL_ANY);
    filter.permission = choose(call, &permissions, rest_query(call, "permission"), ACL_ANY);
    filter.name = rest_query(call, "resourceName");
    filter.principal = rest_query(call, "principal");
    filter.host = rest_query(call, "host");
    return filter;
}

static int by_principal(const void *a, const void *b)
{
    const struct acl *one = a, *other = b;
    const int orders[] = {str_cmp(one->principal, other->principal), one->resource - other->resource,
                          str_cmp(one->name, other->name),           one->pattern - other->pattern,
                          one->operation - other->operation,         str_cmp(one->host, other->host)};
    for (size_t i = 0; i < countof(orders); i++)
        if (orders[i])
            return orders[i];
    return one->permission - other->permission;
}

static void reply_acls(struct rest_call *call, int status, struct acl *acls, size_t count)
{
    struct json_out *out = &call->out;
    if (count > 0)
        qsort(acls, count, sizeof *acls, by_principal);
    json_out_object(out, NULL);
    json_out_array(out, "acls");
    for (size_t i = 0; i < count; i++) {
        json_out_object(out, NULL);
        json_out_text(out, "resourceType", acl_resource_name(acls[i].resource));
        json_out_str(out, "resourceName", acls[i].name);
        json_out_text(out, "patternType", acl_pattern_name(acls[i].pattern));
        json_out_str(out, "principal", acls[i].principal);
        json_out_str(out, "host", acls[i].host);
        json_out_text(out, "operation", acl_operation_name(acls[i].operation));
        json_out_text(out, "permission", acl_permission_name(acls[i].permission));
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
    rest_reply(call, status);
}

/* ---- listing ---- */

static void reply_listed(struct rest_call *call)
{
    const struct describe_acls_response *response = rest_require(call, call->state);
    VEC(struct acl) acls = {0};
    if (!response || rest_fails_with(call, response->error_code, response->error_message))
        return;
    for (int32_t r = 0; r < response->resources.count; r++) {
        const struct describe_acls_response_resource *resource = &response->resources.items[r];
        for (int32_t i = 0; i < resource->acls.count; i++) {
            const struct describe_acls_response_acl *acl = &resource->acls.items[i];
            *vec_add(&acls) = (struct acl){
                resource->resource_type, resource->pattern_type, acl->operation, acl->permission_type,
                resource->resource_name, acl->principal,         acl->host};
        }
    }
    reply_acls(call, 200, acls.items, acls.count);
    vec_free(&acls);
}

static void list_acls(struct rest_call *call)
{
    struct acl filter = read_filter(call);
    struct describe_acls_request request = {filter.resource,  filter.name, filter.pattern,
                                            filter.principal, filter.host, filter.operation,
                                            filter.permission};
    call->state = rest_ask(call, REST_ANY_BROKER, API_DESCRIBE_ACLS, 3, &request);
    rest_then(call, reply_listed);
}

/* ---- creating ---- */

struct creation {
    const struct rest_answer *answer;
    int32_t count;
    struct acl acls[];
};

static void reply_created(struct rest_call *call)
{
    struct creation *creation = call->state;
    const struct create_acls_response *response = rest_require(call, creation->answer);
    if (!response || !rest_has_results(call, response->results.count, creation->count))
        return;
    for (int32_t i = 0; i < creation->count; i++)
        if (rest_fails_with(call, response->results.items[i].error_code,
                            response->results.items[i].error_message))
            return;
    reply_acls(call, 201, creation->acls, (size_t)creation->count);
}

static struct acl read_acl(struct rest_call *call, json_t *item)
{
    struct acl acl;
    rest_allow_members(call, item, MEMBERS);
    acl.resource = choose(call, &resources, rest_member_str(call, item, "resourceType", true), 0);
    acl.pattern = choose(call, &patterns, rest_member_str(call, item, "patternType", false), ACL_LITERAL);
    acl.operation = choose(call, &operations, rest_member_str(call, item, "operation", true), 0);
    acl.permission = choose(call, &permissions, rest_member_str(call, item, "permission", false), ACL_ALLOW);
    acl.name = rest_member_str(call, item, "resourceName", true);
    acl.principal = rest_member_str(call, item, "principal", true);
    acl.host = rest_member_str(call, item, "host", false);
    if (acl.host.size < 0)
        acl.host = STR("*");
    /* Checked here too, so that a wrong ACL does not leave the others of its request created. */
    const char *fault = call->ended ? NULL : acl_fault(&acl);
    if (!call->ended && !fault)
        fault = names_check_acl(&acl);
    if (fault)
        rest_fail(call, 400, "INVALID_REQUEST", "%s", fault);
    return acl;
}

static void create_acls(struct rest_call *call)
{
    struct create_acls_request request = {0};
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "acls");
    rest_member(call, call->body, "acls", true);
    const json_t *items = rest_member_array(call, call->body, "acls", CREATIONS_MAX);
    struct creation *creation =
        arena_alloc(&call->arena, sizeof *creation + json_array_size(items) * sizeof(struct acl));
    creation->count = (int32_t)json_array_size(items);
    wire_array(&call->arena, &request.creations, create_acls_request_creation, creation->count);
    for (int32_t i = 0; i < creation->count; i++) {
        struct acl acl = creation->acls[i] = read_acl(call, json_array_get(items, (size_t)i));
        request.creations.items[i] = (struct create_acls_request_creation){
            acl.resource, acl.name, acl.pattern, acl.principal, acl.host, acl.operation, acl.permission};
    }
    creation->answer = rest_ask(call, REST_ANY_BROKER, API_CREATE_ACLS, 3, &request);
    call->state = creation;
    rest_then(call, reply_created);
}

/* ---- deleting ---- */

static void reply_deleted(struct rest_call *call)
{
    const struct delete_acls_response *response = rest_require(call, call->state);
    if (!response || !rest_has_results(call, response->filter_results.count, 1))
        return;
    const struct delete_acls_response_filter_result *result = response->filter_results.items;
    if (rest_fails_with(call, result->error_code, result->error_message))
        return;
    struct acl *acls = arena_alloc(&call->arena, (size_t)result->matching_acls.count * sizeof *acls);
    for (int32_t i = 0; i < result->matching_acls.count; i++) {
        const struct delete_acls_response_matching_acl *acl = &result->matching_acls.items[i];
        if (rest_fails_with(call, acl->error_code, acl->error_message))
            return;
        acls[i] = (struct acl){acl->resource_type, acl->pattern_type, acl->operation, acl->permission_type,
                               acl->resource_name, acl->principal,    acl->host};
    }
    reply_acls(call, 200, acls, (size_t)result->matching_acls.count);
}

/* A misspelt parameter would widen the filter. */
static void delete_acls(struct rest_call *call)
{
    struct acl filter = read_filter(call);
    struct delete_acls_request_filter asked = {filter.resource,  filter.name, filter.pattern,
                                               filter.principal, filter.host, filter.operation,
                                               filter.permission};
    if (rest_allow_parameters(call, MEMBERS) == 0)
        rest_fail(call, 400, "INVALID_REQUEST", "say which ACLs to delete, by at least one of: " MEMBERS);
    call->state =
        rest_ask(call, REST_ANY_BROKER, API_DELETE_ACLS, 3, &(struct delete_acls_request){{&asked, 1}});
    rest_then(call, reply_deleted);
}

const struct rest_route rest_acl_routes[] = {
    {"GET", "/v1/acls", list_acls},
    {"POST", "/v1/acls", create_acls},
    {"DELETE", "/v1/acls", delete_acls},
    {0},
};
