/* acls.c - CreateAcls and DeleteAcls: who may do what; see acl/acl.h. */
#include "broker/core/controller/controller.h"

enum { CHANGES_MAX = 10000 }; /* Of one request: they are committed together. */

/* Why whoever asks can change nothing. */
static int16_t refusal(const struct controller *controller, struct str *why)
{
    if (!controller->asker.may) {
        *why = STR("No Authorizer is configured.");
        return KE_SECURITY_DISABLED;
    }
    if (controller_may(controller, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return KE_NONE;
    *why = STR("Cluster authorization failed.");
    return KE_CLUSTER_AUTHORIZATION_FAILED;
}

/* What is there already is fine: a binding exists or it does not. */
void controller_create_acls(struct controller *controller, const struct create_acls_request *request,
                            struct arena *arena, struct create_acls_response *response)
{
    struct str why = STR_NULL;
    int16_t refused = refusal(controller, &why);
    wire_array(arena, &response->results, create_acls_response_result, request->creations.count);
    for (int32_t i = 0; i < request->creations.count; i++) {
        const struct create_acls_request_creation *asked = &request->creations.items[i];
        struct meta_record record = {.type = META_ACL,
                                     .acl = {.resource = asked->resource_type,
                                             .pattern = asked->resource_pattern_type,
                                             .operation = asked->operation,
                                             .permission = asked->permission_type,
                                             .name = asked->resource_name,
                                             .principal = asked->principal,
                                             .host = asked->host}};
        const char *fault = request->creations.count > CHANGES_MAX
                                ? "Cannot create more than 10000 acls in a single operation."
                            : controller_is_full(controller) ? TOO_MUCH_TEXT
                                                             : acl_fault(&record.acl);
        if (refused || fault)
            response->results.items[i] = (struct create_acls_response_result){
                refused ? refused : KE_INVALID_REQUEST, refused ? why : str_of(fault)};
        else if (!acls_has(&controller->image->acls, &record.acl))
            controller_decide(controller, &record);
    }
}

/* ---- deleting ---- */

typedef struct delete_acls_response_matching_acl matching;

struct search {
    struct acl filter;
    struct arena *arena;
    VEC(matching) found;
};

static void note(void *context, const struct acl *acl)
{
    struct search *search = context;
    /* The texts are copied, since the ACL goes before the response is written. */
    vec_push(&search->found, ((matching){.error_message = STR_NULL,
                                         .resource_type = acl->resource,
                                         .resource_name = arena_str(search->arena, acl->name),
                                         .pattern_type = acl->pattern,
                                         .principal = arena_str(search->arena, acl->principal),
                                         .host = arena_str(search->arena, acl->host),
                                         .operation = acl->operation,
                                         .permission_type = acl->permission}));
}

static void search(const struct controller *controller, const struct delete_acls_request_filter *asked,
                   struct arena *arena, struct delete_acls_response_filter_result *result)
{
    struct search search = {.filter = {.resource = asked->resource_type_filter,
                                       .pattern = asked->pattern_type_filter,
                                       .operation = asked->operation,
                                       .permission = asked->permission_type,
                                       .name = asked->resource_name_filter,
                                       .principal = asked->principal_filter,
                                       .host = asked->host_filter},
                            .arena = arena};
    const char *fault = acl_filter_fault(&search.filter);
    if (fault) {
        result->error_code = KE_INVALID_REQUEST;
        result->error_message = str_of(fault);
        return;
    }
    acls_each_fitting(&controller->image->acls, &search.filter, note, &search);
    wire_array(arena, &result->matching_acls, delete_acls_response_matching_acl, (int32_t)search.found.count);
    if (search.found.count)
        memcpy(result->matching_acls.items, search.found.items, search.found.count * sizeof(matching));
    vec_free(&search.found);
}

static void delete_one(struct controller *controller, matching *found)
{
    struct meta_record record = {.type = META_ACL_GONE,
                                 .acl = {.resource = found->resource_type,
                                         .pattern = found->pattern_type,
                                         .operation = found->operation,
                                         .permission = found->permission_type,
                                         .name = found->resource_name,
                                         .principal = found->principal,
                                         .host = found->host}};
    if (!acls_has(&controller->image->acls, &record.acl)) /* Two filters may have found it. */
        return;
    if (controller_is_full(controller)) {
        found->error_code = KE_POLICY_VIOLATION;
        found->error_message = STR(TOO_MUCH_TEXT);
    } else {
        controller_decide(controller, &record);
    }
}

void controller_delete_acls(struct controller *controller, const struct delete_acls_request *request,
                            struct arena *arena, struct delete_acls_response *response)
{
    int64_t count = request->filters.count > CHANGES_MAX ? request->filters.count : 0; /* Each is a search. */
    struct str why = STR_NULL;
    int16_t refused = refusal(controller, &why);
    wire_array(arena, &response->filter_results, delete_acls_response_filter_result, request->filters.count);
    for (int32_t i = 0; i < request->filters.count; i++) {
        response->filter_results.items[i].error_code = refused;
        response->filter_results.items[i].error_message = why;
        if (!refused && count <= CHANGES_MAX)
            search(controller, &request->filters.items[i], arena, &response->filter_results.items[i]);
        count += response->filter_results.items[i].matching_acls.count;
    }
    for (int32_t i = 0; i < request->filters.count; i++) {
        struct delete_acls_response_filter_result *result = &response->filter_results.items[i];
        if (count > CHANGES_MAX) {
            result->matching_acls.count = 0;
            result->error_code = KE_INVALID_REQUEST;
            result->error_message = STR("Cannot remove more than 10000 acls in a single delete operation.");
        }
        for (int32_t m = 0; m < result->matching_acls.count; m++)
            delete_one(controller, &result->matching_acls.items[m]);
    }
}
