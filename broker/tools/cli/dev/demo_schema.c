/*
 * demo_schema.c - the Avro schema of the demo's shipments, and records that are encoded by it.
 *
 * It does not use registry_client.h, which ends the process where there is no registry. A node of `cairn dev`
 * starts without one if its port is taken, and the rest of the demo must still run.
 */
#include "broker/tools/cli/dev/demo.h"

#include "broker/base/schema/json_doc.h"
#include "broker/base/schema/schema_cache.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>

#define SUBJECT DEMO_SHIPMENTS "-value"

enum { REGISTRY_TIMEOUT_MS = 5000, HTTP_OK = 200 };

static const char SHIPMENT[] =
    "{\"type\":\"record\",\"name\":\"Shipment\",\"namespace\":\"demo\",\"fields\":["
    "{\"name\":\"order\",\"type\":\"string\"},"
    "{\"name\":\"carrier\",\"type\":"
    "{\"type\":\"enum\",\"name\":\"Carrier\",\"symbols\":[\"POST\",\"COURIER\",\"FREIGHT\"]}},"
    "{\"name\":\"city\",\"type\":\"string\"},"
    "{\"name\":\"grams\",\"type\":\"int\"}]}";

struct demo_schema {
    struct client *client;
    struct arena arena; /* It holds the registry's responses. */
    struct schema_cache *cache;
    struct schema_choice choice;
    struct schema_result result;
};

/* It tries each broker once, and returns the body of a success. Otherwise it prints why, and returns null. */
static struct str ask(struct demo_schema *schema, const char *method, struct str target, struct str body)
{
    const struct schema_registry_request request = {.method = str_of(method),
                                                    .target = target,
                                                    .body = {(const uint8_t *)body.data, body.size},
                                                    .timeout_ms = REGISTRY_TIMEOUT_MS};
    struct client *client = schema->client;
    struct str answer = STR("");

    for (size_t i = 0; i < client->peers.count; i++, client->next_peer++) {
        const struct schema_registry_response *response =
            client_must_ask(client, ANY_BROKER, API_SCHEMA_REGISTRY, 0, &request, &schema->arena);
        answer = (struct str){(const char *)response->body.data, response->body.size};
        if (!response->error_code && response->status == HTTP_OK)
            return answer;
    }

    fprintf(stderr,
            "cairn: the demo leaves out " DEMO_SHIPMENTS ", because the schema registry did not accept "
            "%s %.*s: %.*s\n",
            method, STR_ARG(target), TERMINAL_ARG(answer));
    return STR_NULL;
}

/* The user may have added versions that the demo's records do not fit. Returns -1 after a failure. */
static int32_t register_version(struct demo_schema *schema)
{
    struct buf body = {0}, why = {0};
    buf_printf(&body, "{\"schema\":");
    doc_print_string(STR(SHIPMENT), &body);
    buf_put_u8(&body, '}');

    struct str answer = ask(schema, "POST", STR("/subjects/" SUBJECT "/versions"), buf_text(&body));
    if (answer.size >= 0)
        answer = ask(schema, "POST", STR("/subjects/" SUBJECT), buf_text(&body));

    int64_t version = -1;
    if (answer.size >= 0) {
        enum err err;
        const struct doc *found = doc_parse(answer, DOC_STRICT, &schema->arena, &err, &why);
        client_expect(doc_int64(doc_get(found, "version"), &version));
    }

    buf_free(&body);
    buf_free(&why);
    return (int32_t)version;
}

struct demo_schema *demo_schema_register(struct client *client)
{
    struct demo_schema *schema = mem_alloc(sizeof *schema);
    *schema = (struct demo_schema){.client = client, .cache = schema_cache_new()};
    schema->choice = (struct schema_choice){STR(SUBJECT), register_version(schema)};
    if (schema->choice.version >= 0)
        return schema;

    demo_schema_free(schema);
    return NULL;
}

void demo_schema_free(struct demo_schema *schema)
{
    if (!schema)
        return;

    schema_result_free(&schema->result);
    schema_cache_free(schema->cache);
    arena_free(&schema->arena);
    mem_free(schema);
}

struct str demo_schema_encode(struct demo_schema *schema, struct str json)
{
    const struct schema_input input = {.json = json};
    enum schema_outcome outcome;
    while ((outcome = schema_cache_encode(schema->cache, &schema->choice, &input, &schema->result)) ==
           SCHEMA_WANTED) {
        struct str answer = ask(schema, "GET", schema_cache_wanted(schema->cache), STR(""));
        if (answer.size < 0)
            return STR_NULL;
        schema_cache_put(schema->cache, HTTP_OK, answer);
    }

    if (outcome == SCHEMA_DONE)
        return buf_text(&schema->result.data);

    fprintf(stderr,
            "cairn: the demo leaves out " DEMO_SHIPMENTS ", because it cannot encode a record: %.*s\n",
            TERMINAL_ARG(buf_text(&schema->result.why)));
    return STR_NULL;
}
