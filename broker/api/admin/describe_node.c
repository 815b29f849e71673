/* describe_node.c - DescribeNode: what only this broker knows of itself, for the HTTP API of any node. */
#include "broker/api/admin/admin_api.h"
#include "broker/api/common/access.h"

void handle_describe_node(struct admin_api *api, struct request *request)
{
    struct describe_node_response *response = wire_new(&request->arena, describe_node_response);
    int32_t kept = 0;
    api->describer.describe(api->describer.owner, request->body, &request->arena, response);
    for (int32_t i = 0; i < response->tiered_topics.count; i++)
        if (may_quietly(request, ACL_DESCRIBE, ACL_TOPIC, response->tiered_topics.items[i].name))
            response->tiered_topics.items[kept++] = response->tiered_topics.items[i];
    response->tiered_topics.count = kept;
    request_reply(request, response);
}
