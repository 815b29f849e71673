/* describe_node.c - DescribeNode: what only this broker knows of itself, for the HTTP API of any node. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/front/api/admin/admin_api.h"
#include "broker/front/api/common/access.h"

/* Their texts name topics. */
static void hide_findings(struct describe_node_response *response)
{
    if (response->findings.count == 0)
        return;

    response->findings.count = 1;
    response->findings.items[0] = (struct describe_node_response_finding){
        .text = STR("there are problems that you may not see"),
        .meaning = STR("Their descriptions can name any topic."),
        .cure = STR("run `cairn doctor` as a user with Describe on all topics")};
}

/* `cairn doctor` learns how many topics it cannot see, so that it does not call them healthy. */
static void filter_health(const struct admin_api *api, struct request *request,
                          struct describe_node_response *response)
{
    const struct topic *topic;
    for (size_t at = 0; image_next_visible(api->view->image, &at, &topic);)
        response->hidden_topics += !may_quietly(request, ACL_DESCRIBE, ACL_TOPIC, str_of(topic->name));
    if (response->hidden_topics > 0)
        hide_findings(response);

    int32_t kept = 0;
    for (int32_t i = 0; i < response->open_txns.count; i++)
        if (may_quietly(request, ACL_DESCRIBE, ACL_TOPIC, response->open_txns.items[i].topic))
            response->open_txns.items[kept++] = response->open_txns.items[i];
    response->open_txns.count = kept;
}

static void hide_topic(struct request *request, struct str *topic)
{
    if (!str_empty(*topic) && !may_quietly(request, ACL_DESCRIBE, ACL_TOPIC, *topic))
        *topic = STR("");
}

static void filter_backup(struct request *request, struct describe_node_response_backup *backup)
{
    hide_topic(request, &backup->limit_topic);
    hide_topic(request, &backup->stuck_topic);

    int32_t kept = 0;
    for (int32_t i = 0; i < backup->excluded_topics.count; i++)
        if (may_quietly(request, ACL_DESCRIBE, ACL_TOPIC, backup->excluded_topics.items[i].name))
            backup->excluded_topics.items[kept++] = backup->excluded_topics.items[i];
    backup->excluded_topics.count = kept;
}

void handle_describe_node(struct admin_api *api, struct request *request)
{
    struct describe_node_response *response = wire_new(&request->arena, describe_node_response);
    int32_t kept = 0;
    api->describer.describe(api->describer.owner, request->body, &request->arena, response);
    for (int32_t i = 0; i < response->tiered_topics.count; i++)
        if (may_quietly(request, ACL_DESCRIBE, ACL_TOPIC, response->tiered_topics.items[i].name))
            response->tiered_topics.items[kept++] = response->tiered_topics.items[i];
    response->tiered_topics.count = kept;
    if (response->has_health)
        filter_health(api, request, response);
    filter_backup(request, &response->backup);
    request_reply(request, response);
}
