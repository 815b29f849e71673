/* broker_versions.c - see broker_versions.h. */
#include "broker/tools/cli/broker_versions.h"

#include "common/version.h"

enum { VERSION_TIMEOUT_MS = 2000 };

struct query {
    struct arena *arena;
    struct str *version;
    int32_t *pending;
};

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    const struct query *query = context;
    const struct api_versions_response *response = body;
    (void)arena;
    --*query->pending;
    if (!err && !response->error_code && response->cairn_version.size > 0)
        *query->version = arena_str(query->arena, response->cairn_version);
}

const struct str *broker_versions(struct client *client, const struct describe_cluster_response *cluster,
                                  struct arena *arena)
{
    struct str *versions = arena_alloc(arena, ((size_t)cluster->brokers.count + 1) * sizeof *versions);
    int32_t pending = 0;
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        const struct describe_cluster_response_broker *broker = &cluster->brokers.items[i];
        versions[i] = STR_NULL;
        if (broker->is_fenced)
            continue;
        /* With the ids, another broker at the same advertised address responds with an error. */
        struct api_versions_request request = {.client_software_name = STR("cairn"),
                                               .client_software_version = STR(CAIRN_VERSION),
                                               .cluster_id = cluster->cluster_id,
                                               .node_id = broker->broker_id};
        struct query *query = arena_alloc(arena, sizeof *query);
        *query = (struct query){arena, &versions[i], &pending};
        pending++;
        peer_call(client_poller(client, broker->broker_id),
                  &(struct call){on_response, query, API_API_VERSIONS, 5, VERSION_TIMEOUT_MS}, &request);
    }
    while (pending)
        client_turn(client, INT64_MAX);
    return versions;
}
