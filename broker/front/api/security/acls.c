/* acls.c - DescribeAcls: the bindings that say who may do what; see acl/acl.h. */
#include "broker/front/api/security/security_api.h"

typedef struct describe_acls_response_resource resource_out;
typedef struct describe_acls_response_acl acl_out;

struct listing {
    struct acl filter;
    struct arena *arena;
    VEC(resource_out) resources;
    VEC(acl_out) acls; /* Of all resources, one after the other. */
};

/* Those for the same resource come one after the other. */
static void list_acl(void *context, const struct acl *acl)
{
    struct listing *listing = context;
    const resource_out *last = listing->resources.count ? &vec_last(&listing->resources) : NULL;
    if (!last || last->resource_type != acl->resource || last->pattern_type != acl->pattern ||
        !str_eq(last->resource_name, acl->name))
        vec_push(&listing->resources, ((resource_out){.resource_type = acl->resource,
                                                      .pattern_type = acl->pattern,
                                                      .resource_name = acl->name}));
    vec_last(&listing->resources).acls.count++;
    vec_push(&listing->acls, ((acl_out){acl->principal, acl->host, acl->operation, acl->permission}));
}

void handle_describe_acls(struct security_api *api, struct request *request)
{
    const struct describe_acls_request *asked = request->body;
    struct describe_acls_response *response = wire_new(&request->arena, describe_acls_response);
    struct listing listing = {.filter = {.resource = asked->resource_type_filter,
                                         .pattern = asked->pattern_type_filter,
                                         .operation = asked->operation,
                                         .permission = asked->permission_type,
                                         .name = asked->resource_name_filter,
                                         .principal = asked->principal_filter,
                                         .host = asked->host_filter}};
    const char *fault = acl_filter_fault(&listing.filter);
    if (!api->view->acl_rules.on || fault) {
        response->error_code = fault ? KE_INVALID_REQUEST : KE_SECURITY_DISABLED;
        response->error_message = fault ? str_of(fault) : STR("No Authorizer is configured on the broker");
        request_reply(request, response);
        return;
    }
    acls_each_fitting(&api->view->image->acls, &listing.filter, list_acl, &listing);
    acl_out *next = listing.acls.items;
    for (size_t i = 0; i < listing.resources.count; i++) {
        listing.resources.items[i].acls.items = next;
        next += listing.resources.items[i].acls.count;
    }
    response->resources.items = listing.resources.items;
    response->resources.count = (int32_t)listing.resources.count;
    request_reply(request, response);
    vec_free(&listing.resources);
    vec_free(&listing.acls);
}
