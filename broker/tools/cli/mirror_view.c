/* mirror_view.c - see mirror_view.h. */
#include "broker/tools/cli/mirror_view.h"

#include "broker/tools/cli/connect.h"
#include "broker/tools/client/cluster.h"
#include "common/version.h"

#include <stdio.h>
#include <stdlib.h>

enum { DESCRIBE_TIMEOUT_MS = 3000 };

/* Version 3 is for Kafka 2.4 and later, but leaves out features that can be at level 0. */
struct mirror_level mirror_level(struct client *client)
{
    struct arena arena = {0};
    struct api_versions_request request = {.client_software_name = STR("cairn"),
                                           .client_software_version = STR(CAIRN_VERSION)};
    struct mirror_level level = {0};
    void *body;
    client_must_ask(client, ANY_BROKER, API_API_VERSIONS, 0, &request, &arena);
    if (!client_ask(client, ANY_BROKER, API_API_VERSIONS, 3, &request, &arena, &body) &&
        ((const struct api_versions_response *)body)->cairn_version.size > 0) {
        const struct api_versions_response *response =
            client_must_ask(client, ANY_BROKER, API_API_VERSIONS, 4, &request, &arena);
        for (int32_t i = 0; i < response->supported_features.count; i++)
            if (str_is(response->supported_features.items[i].name, CAIRN_FEATURE))
                level.supported = response->supported_features.items[i].max_version;
        for (int32_t i = 0; i < response->finalized_features.count; i++)
            if (str_is(response->finalized_features.items[i].name, CAIRN_FEATURE))
                level.finalized = response->finalized_features.items[i].max_version_level;
    }
    arena_free(&arena);
    return level;
}

struct client *mirror_client_open(const struct args *args)
{
    struct client *client = client_open(args);
    if (mirror_level(client).supported >= CAIRN_MIRRORS)
        return client;
    fprintf(stderr, "cairn: this cluster does not support mirrors: it is Kafka, or a Cairn without the "
                    "feature " CAIRN_FEATURE
                    ". --bootstrap-server must name the Cairn cluster that receives the copy; "
                    "upgrade it if it is older\n");
    exit(1);
}

const struct alter_mirror_response *
mirror_change(struct client *client, const struct alter_mirror_request *request, struct arena *arena)
{
    static const char *const failures[] = {
        [MIRROR_CREATE] = "cannot create mirror",   [MIRROR_ALTER] = "cannot alter mirror",
        [MIRROR_PAUSE] = "cannot pause mirror",     [MIRROR_RESUME] = "cannot resume mirror",
        [MIRROR_PROMOTE] = "cannot promote mirror", [MIRROR_DELETE] = "cannot delete mirror"};
    const struct alter_mirror_response *response =
        client_must_ask(client, ANY_BROKER, API_ALTER_MIRROR, 0, request, arena);
    return client_complain(failures[request->action], request->name, response->error_code,
                           response->error_message)
               ? NULL
               : response;
}

/* NULL: no response in time. */
static const void *ask_briefly(struct client *client, int32_t broker, const char *name, struct arena *arena)
{
    static const bool never = false;
    struct patience patience = {&never, client_now(client) + DESCRIBE_TIMEOUT_MS};
    const struct patience *before = client->patience;
    struct peer *peer = client_peer(client, broker);
    struct describe_mirrors_request request = {.name = str_of(name)};
    void *body;
    if (!client_can_call(client, peer))
        return NULL;
    client->patience = &patience;
    enum err err = client_ask(client, broker, API_DESCRIBE_MIRRORS, 0, &request, arena, &body);
    client->patience = before;
    return err ? NULL : body;
}

void mirror_view_load(struct mirror_view *view, struct client *client, const char *name)
{
    VEC(struct mirror_response) responses = {0};
    mirror_view_free(view);
    const struct describe_cluster_response *cluster = cluster_brokers(client, false, &view->arena);
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        int32_t broker = cluster->brokers.items[i].broker_id;
        const struct describe_mirrors_response *body = ask_briefly(client, broker, name, &view->arena);
        if (body)
            vec_push(&responses, ((struct mirror_response){broker, body}));
    }
    client_expect(mirror_view_merge(view, responses.items, responses.count));
    vec_free(&responses);
}

bool mirror_view_require(struct mirror_view *view, struct client *client, const char *name)
{
    mirror_view_load(view, client, name);
    if (!view->responses) {
        fprintf(stderr, "cairn: cannot describe mirrors: %s\n", client_silence(client));
        return false;
    }
    if (client_complain("cannot describe mirrors", STR(""), view->error, STR_NULL))
        return false;
    return !name || view->mirrors.count ||
           !client_complain("cannot describe mirror", str_of(name), KE_RESOURCE_NOT_FOUND,
                            STR("There is no mirror of this name."));
}
