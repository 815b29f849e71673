/* registry_client.c - see registry_client.h. */
#include "broker/tools/cli/registry_client.h"

#include "broker/base/metadata/levels.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    ATTEMPTS_MAX = 3,
    REGISTRY_TIMEOUT_MS = 10000, /* Shorter than CALL_MS, so that the broker says what it waited for. */
    HTTP_OK = 200,
    HTTP_SERVER_ERROR = 500,
};

void registry_client_open(struct registry_client *registry, const struct args *args)
{
    *registry = (struct registry_client){.client = client_open(args)};
    if (mirror_level(registry->client).supported >= CAIRN_SCHEMAS)
        return;

    fprintf(stderr, "cairn: this cluster has no built-in schema registry: it is Kafka, or an older Cairn; "
                    "upgrade it and set schema.registry.listeners\n");
    exit(1);
}

void registry_client_close(struct registry_client *registry)
{
    arena_free(&registry->arena);
    client_close(registry->client);
}

static struct registry_reply ask_once(struct registry_client *registry,
                                      const struct registry_question *question)
{
    arena_free(&registry->arena);
    registry->arena = (struct arena){0};

    const struct schema_registry_request request = {
        .method = str_of(question->method),
        .target = question->target,
        .body = {(const uint8_t *)question->body.data, question->body.size},
        .timeout_ms = REGISTRY_TIMEOUT_MS};
    const struct schema_registry_response *response =
        client_must_ask(registry->client, ANY_BROKER, API_SCHEMA_REGISTRY, 0, &request, &registry->arena);
    if (client_complain("the broker refused a call to the schema registry", STR(""), response->error_code,
                        STR_NULL))
        exit(1);

    struct registry_reply reply = {.status = response->status,
                                   .body = {(const char *)response->body.data, response->body.size}};
    struct buf why = {0};
    enum err err;
    reply.json = doc_parse(reply.body, DOC_STRICT, &registry->arena, &err, &why);
    buf_free(&why);

    if (reply.status != HTTP_OK && !doc_int64(doc_get(reply.json, "error_code"), &reply.error_code))
        reply.error_code = reply.status;
    return reply;
}

struct registry_reply registry_client_ask(struct registry_client *registry, struct registry_question question)
{
    /* A deletion that timed out may have happened, and its repetition would then report a wrong reason. */
    int attempts = strcmp(question.method, "DELETE") == 0 ? 1 : ATTEMPTS_MAX;
    struct registry_reply reply = ask_once(registry, &question);
    while (reply.status >= HTTP_SERVER_ERROR && --attempts > 0) {
        registry->client->next_peer++;
        reply = ask_once(registry, &question);
    }
    if (reply.status < HTTP_SERVER_ERROR)
        return reply;

    registry_client_complain(&reply, "the schema registry", "is not available");
    exit(1);
}

bool registry_client_complain(const struct registry_reply *reply, const char *what, const char *name)
{
    if (reply->status == HTTP_OK && reply->json)
        return false;

    struct str message = doc_string(doc_get(reply->json, "message"));
    if (message.size < 0)
        message = STR("the response cannot be read");

    fprintf(stderr, "cairn: %s %s: %.*s (error code %lld)\n", what, terminal_name(name),
            TERMINAL_ARG(message), (long long)reply->error_code);
    return true;
}

void registry_client_supply(struct registry_client *registry, struct schema_cache *cache)
{
    struct registry_reply reply =
        registry_client_ask(registry, (struct registry_question){"GET", schema_cache_wanted(cache), STR("")});
    schema_cache_put(cache, reply.status, reply.body);
}
