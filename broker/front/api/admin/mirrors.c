/* mirrors.c - what a broker answers itself about mirrors. */
#include "broker/services/mirror/mirrors.h"
#include "broker/front/api/admin/admin_api.h"
#include "broker/services/mirror/verify.h"

void handle_describe_mirrors(struct admin_api *api, struct request *request)
{
    struct describe_mirrors_response *response = wire_new(&request->arena, describe_mirrors_response);
    mirrors_describe(api->mirrors, request->body, &request->arena, response);
    request_reply(request, response);
}

void handle_verify_mirror(struct admin_api *api, struct request *request)
{
    mirrors_verify(api->mirrors, request);
}
