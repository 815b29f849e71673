/*
 * rest_subjects.c - the schema registry's subjects and versions; see openapi/subjects.json.
 *
 * Each route sends calls of the registry's own REST API, and rewrites their responses.
 */
#include "broker/base/schema/schema_cache.h"
#include "broker/front/http/routes/registry_ask.h"
#include "broker/front/http/routes/rest_routes.h"

#include <jansson.h>

enum { PAGE_DEFAULT = 100, PAGE_MAX = 1000, LATEST = -1 };

#define INVALID(call, ...) rest_fail(call, 400, "INVALID_REQUEST", __VA_ARGS__)

static struct str text_of(const json_t *value)
{
    return json_is_string(value) ? (struct str){json_string_value(value), (int32_t)json_string_length(value)}
                                 : STR_NULL;
}

static struct str member_text(const json_t *object, const char *name)
{
    return text_of(json_object_get(object, name));
}

/* Returns -1 unless it is an integer. */
static int64_t member_number(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    return json_is_integer(value) ? json_integer_value(value) : -1;
}

static struct str type_of(const json_t *version)
{
    struct str type = member_text(version, "schemaType");
    return str_empty(type) ? STR("AVRO") : type;
}

static struct str encoded(struct rest_call *call, struct str segment)
{
    struct buf text = {0};
    schema_put_segment(&text, segment);
    struct str copy = arena_str(&call->arena, (struct str){(const char *)text.data, (int32_t)text.size});
    buf_free(&text);
    return copy;
}

/* Returns the target "BEFORE/SUBJECT" + `after`, for the subject in the call's path. */
static struct str target_of(struct rest_call *call, const char *before, const char *after)
{
    struct str subject = encoded(call, call->params[0]);
    return arena_printf(&call->arena, "%s/%.*s%s", before, STR_ARG(subject), after);
}

static const char *version_path(struct rest_call *call, int64_t version, const char *query)
{
    if (version == LATEST)
        return arena_printf(&call->arena, "/versions/latest%s", query).data;
    return arena_printf(&call->arena, "/versions/%lld%s", (long long)version, query).data;
}

static int64_t read_version(struct rest_call *call)
{
    int64_t version = LATEST;
    if (!str_is(call->params[1], "latest") &&
        (!rest_parse_int(call->params[1], &version) || version < 1 || version > INT32_MAX))
        INVALID(call, "the version must be latest, or a whole number from 1 to %d", INT32_MAX);
    return version;
}

/* For a route with one call of the registry. Its answer is the state. */
static void ask_then(struct rest_call *call, const struct rest_answer *answer, rest_step *next)
{
    const struct rest_answer **state = call->state = arena_alloc(&call->arena, sizeof(void *));
    *state = answer;
    rest_then(call, next);
}

static json_t *require_body(struct rest_call *call)
{
    const struct rest_answer *const *state = call->state;
    return registry_require(call, *state);
}

static void put_numbers(struct json_out *out, const char *key, const json_t *numbers)
{
    json_out_array(out, key);
    for (size_t i = 0; i < json_array_size(numbers); i++)
        json_out_int(out, NULL, json_integer_value(json_array_get(numbers, i)));
    json_out_end(out);
}

/* ---- the list ---- */

struct listing {
    struct str contains, topic;
    size_t offset, limit;
    bool has_latest;

    const struct rest_answer *answer;
    struct str *names; /* Of the page. */
    int64_t *versions; /* For each name, the version that has the schema which was asked for, or -1. */
    size_t count, printed, total;
};

/* After "TOPIC-" comes key, value or a record's name. A dash there means that it is of another topic. */
static bool is_of_topic(struct str name, struct str topic)
{
    if (str_empty(topic))
        return true;
    if (!name.data || name.size < topic.size + 2 || memcmp(name.data, topic.data, (size_t)topic.size) != 0)
        return false;

    const char *rest = name.data + topic.size;
    return rest[0] == '-' && !memchr(rest + 1, '-', (size_t)(name.size - topic.size - 1));
}

static void put_latest(struct rest_call *call, const struct rest_answer *answer)
{
    struct json_out *out = &call->out;
    /* The subject may have been deleted meanwhile, or the principal may only describe it. */
    json_t *latest =
        registry_reply_of(answer) == REGISTRY_REPLY_REJECTED ? NULL : registry_require(call, answer);
    if (!latest)
        return;

    json_out_object(out, "latest");
    json_out_int(out, "version", member_number(latest, "version"));
    json_out_int(out, "id", member_number(latest, "id"));
    json_out_str(out, "type", type_of(latest));
    json_out_end(out);
    json_decref(latest);
}

/* Latest versions are asked for one at a time, because each comes with the text of its schema. */
static void print_subjects(struct rest_call *call)
{
    struct listing *listing = call->state;
    struct json_out *out = &call->out;
    for (; listing->printed < listing->count; listing->printed++) {
        struct str name = listing->names[listing->printed];
        if (listing->has_latest && !listing->answer) {
            struct str subject = encoded(call, name);
            struct str target =
                arena_printf(&call->arena, "/subjects/%.*s/versions/latest", STR_ARG(subject));
            listing->answer = registry_ask(call, "GET", target, STR(""));
            rest_then(call, print_subjects);
            return;
        }

        json_out_object(out, NULL);
        json_out_str(out, "name", name);
        if (listing->versions[listing->printed] >= 0)
            json_out_int(out, "version", listing->versions[listing->printed]);
        if (listing->answer)
            put_latest(call, listing->answer);
        if (call->ended)
            return;
        json_out_end(out);
        listing->answer = NULL;
        rest_forget_answers(call);
    }

    json_out_end(out);
    json_out_int(out, "total", (int64_t)listing->total);
    json_out_end(out);
    rest_reply(call, 200);
}

static void on_subjects(struct rest_call *call)
{
    struct listing *listing = call->state;
    json_t *names = registry_require(call, listing->answer);
    if (!names)
        return;

    listing->names = arena_alloc(&call->arena, listing->limit * sizeof *listing->names);
    listing->versions = arena_alloc(&call->arena, listing->limit * sizeof *listing->versions);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *item = json_array_get(names, i);
        struct str name = json_is_object(item) ? member_text(item, "subject") : text_of(item);
        if (!str_contains_any_case(name, listing->contains) || !is_of_topic(name, listing->topic))
            continue;
        if (listing->total++ >= listing->offset && listing->count < listing->limit) {
            listing->versions[listing->count] = member_number(item, "version");
            listing->names[listing->count++] = arena_str(&call->arena, name);
        }
    }
    json_decref(names);
    listing->answer = NULL;

    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "subjects");
    print_subjects(call);
}

static void list_subjects(struct rest_call *call)
{
    struct listing *listing = call->state = arena_zalloc(&call->arena, sizeof *listing);
    listing->contains = rest_query(call, "contains");
    listing->topic = rest_query(call, "topic");
    listing->offset = (size_t)rest_query_int(call, "offset", (struct rest_range){0, INT32_MAX, 0});
    listing->limit = (size_t)rest_query_int(call, "limit", (struct rest_range){1, PAGE_MAX, PAGE_DEFAULT});
    listing->has_latest = rest_query_bool(call, "latest", false);
    int64_t id = rest_query_int(call, "schemaId", (struct rest_range){0, INT32_MAX, -1});

    struct str target = STR("/subjects");
    if (id >= 0) {
        target = arena_printf(&call->arena, "/schemas/ids/%lld/versions", (long long)id);
    } else if (!str_empty(listing->topic)) {
        struct str prefix = encoded(call, listing->topic);
        target = arena_printf(&call->arena, "/subjects?subjectPrefix=%.*s-", STR_ARG(prefix));
    }

    listing->answer = registry_ask(call, "GET", target, STR(""));
    rest_then(call, on_subjects);
}

/* ---- a subject ---- */

struct description {
    const struct rest_answer *versions, *config, *mode;
};

/* A setting that the principal may not read is null. */
static void put_setting(struct rest_call *call, const char *key, const struct rest_answer *answer,
                        const char *member)
{
    json_t *setting =
        registry_reply_of(answer) == REGISTRY_REPLY_REJECTED ? NULL : registry_require(call, answer);
    if (!call->ended)
        json_out_str(&call->out, key, member_text(setting, member));
    json_decref(setting);
}

static void on_described(struct rest_call *call)
{
    const struct description *description = call->state;
    json_t *versions = registry_require(call, description->versions);
    if (!versions)
        return;

    json_out_object(&call->out, NULL);
    json_out_str(&call->out, "name", call->params[0]);
    put_numbers(&call->out, "versions", versions);
    json_decref(versions);

    put_setting(call, "compatibility", description->config, "compatibilityLevel");
    put_setting(call, "mode", description->mode, "mode");
    if (call->ended)
        return;
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void describe_subject(struct rest_call *call)
{
    struct description *description = call->state = arena_alloc(&call->arena, sizeof *description);
    const char *inherited = "?defaultToGlobal=true";
    description->versions = registry_ask(call, "GET", target_of(call, "/subjects", "/versions"), STR(""));
    description->config = registry_ask(call, "GET", target_of(call, "/config", inherited), STR(""));
    description->mode = registry_ask(call, "GET", target_of(call, "/mode", inherited), STR(""));
    rest_then(call, on_described);
}

/* ---- a version ---- */

static void on_version(struct rest_call *call)
{
    struct json_out *out = &call->out;
    json_t *version = require_body(call);
    if (!version)
        return;

    json_out_object(out, NULL);
    json_out_str(out, "subject", call->params[0]);
    json_out_int(out, "version", member_number(version, "version"));
    json_out_int(out, "id", member_number(version, "id"));
    json_out_str(out, "guid", member_text(version, "guid"));
    json_out_str(out, "type", type_of(version));
    json_out_str(out, "schema", member_text(version, "schema"));

    const json_t *references = json_object_get(version, "references");
    json_out_array(out, "references");
    for (size_t i = 0; i < json_array_size(references); i++) {
        const json_t *reference = json_array_get(references, i);
        json_out_object(out, NULL);
        json_out_str(out, "name", member_text(reference, "name"));
        json_out_str(out, "subject", member_text(reference, "subject"));
        json_out_int(out, "version", member_number(reference, "version"));
        json_out_end(out);
    }
    json_out_end(out);

    json_out_end(out);
    json_decref(version);
    rest_reply(call, 200);
}

static void describe_version(struct rest_call *call)
{
    struct str target = target_of(call, "/subjects", version_path(call, read_version(call), ""));
    ask_then(call, registry_ask(call, "GET", target, STR("")), on_version);
}

/* ---- registering and checking ---- */

static void put_references(struct rest_call *call, struct json_out *out)
{
    const json_t *references = rest_member(call, call->body, "references", false);
    if (references && (!json_is_array(references) || json_array_size(references) > SCHEMA_REFERENCES_MAX))
        INVALID(call, "references must be an array with at most %d items", SCHEMA_REFERENCES_MAX);

    json_out_array(out, "references");
    for (size_t i = 0; i < json_array_size(references) && !call->ended; i++) {
        json_t *reference = json_array_get(references, i);
        rest_allow_members(call, reference, "name,subject,version");
        json_out_object(out, NULL);
        json_out_str(out, "name", rest_member_str(call, reference, "name", true));
        json_out_str(out, "subject", rest_member_str(call, reference, "subject", true));
        json_out_int(out, "version",
                     rest_member_int(call, reference, "version", (struct rest_range){1, INT32_MAX, LATEST}));
        json_out_end(out);
    }
    json_out_end(out);
}

/* Sends the schema that is in the call's body. */
static void post_schema(struct rest_call *call, struct str target, rest_step *next)
{
    const json_t *schema = rest_member(call, call->body, "schema", true);
    if (schema && !json_is_string(schema))
        INVALID(call, "schema must be a string; put a JSON document into a string");

    enum schema_type type = SCHEMA_AVRO;
    struct str type_name = rest_member_str(call, call->body, "type", false);
    if (type_name.size >= 0 && !schema_type_parse(type_name, &type))
        INVALID(call, "type must be AVRO, JSON or PROTOBUF");

    struct json_out body = {0};
    json_out_object(&body, NULL);
    json_out_text(&body, "schemaType", schema_type_name(type));
    json_out_str(&body, "schema", text_of(schema));
    put_references(call, &body);
    json_out_end(&body);

    struct str text = {(const char *)body.text.data, (int32_t)body.text.size};
    ask_then(call, registry_ask(call, "POST", target, text), next);
    buf_free(&body.text);
    rest_drop_body(call);
}

static void on_registered(struct rest_call *call)
{
    json_t *registered = require_body(call);
    if (!registered)
        return;

    json_out_object(&call->out, NULL);
    json_out_int(&call->out, "id", member_number(registered, "id"));
    json_out_count(&call->out, "version", member_number(registered, "version"));
    json_out_end(&call->out);
    json_decref(registered);
    rest_reply(call, 200);
}

static void register_schema(struct rest_call *call)
{
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "schema,type,references");
    post_schema(call, target_of(call, "/subjects", "/versions"), on_registered);
}

static void on_checked(struct rest_call *call)
{
    struct json_out *out = &call->out;
    json_t *verdict = require_body(call);
    if (!verdict)
        return;

    const json_t *messages = json_object_get(verdict, "messages");
    json_out_object(out, NULL);
    json_out_bool(out, "compatible", json_is_true(json_object_get(verdict, "is_compatible")));
    json_out_array(out, "messages");
    for (size_t i = 0; i < json_array_size(messages); i++)
        json_out_str(out, NULL, text_of(json_array_get(messages, i)));
    json_out_end(out);

    json_out_end(out);
    json_decref(verdict);
    rest_reply(call, 200);
}

static void check_schema(struct rest_call *call)
{
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "schema,type,references,version");
    int64_t version = rest_member_int(call, call->body, "version", (struct rest_range){1, INT32_MAX, 0});

    const char *after = version ? version_path(call, version, "?verbose=true") : "/versions?verbose=true";
    post_schema(call, target_of(call, "/compatibility/subjects", after), on_checked);
}

/* ---- deleting ---- */

static void on_deleted(struct rest_call *call)
{
    json_t *deleted = require_body(call);
    if (!deleted)
        return;

    if (!json_is_array(deleted))
        deleted = json_pack("[o]", deleted);
    json_out_object(&call->out, NULL);
    put_numbers(&call->out, "versions", deleted);
    json_out_end(&call->out);
    json_decref(deleted);
    rest_reply(call, 200);
}

static void delete_versions(struct rest_call *call)
{
    rest_allow_parameters(call, "permanent");
    const char *after = rest_query_bool(call, "permanent", false) ? "?permanent=true" : "";
    if (call->params[1].size >= 0)
        after = version_path(call, read_version(call), after);
    ask_then(call, registry_ask(call, "DELETE", target_of(call, "/subjects", after), STR("")), on_deleted);
}

const struct rest_route rest_subject_routes[] = {
    {"GET", "/v1/subjects", list_subjects},
    {"GET", "/v1/subjects/{subject}", describe_subject},
    {"DELETE", "/v1/subjects/{subject}", delete_versions},
    {"POST", "/v1/subjects/{subject}/versions", register_schema},
    {"GET", "/v1/subjects/{subject}/versions/{version}", describe_version},
    {"DELETE", "/v1/subjects/{subject}/versions/{version}", delete_versions},
    {"POST", "/v1/subjects/{subject}/compatibility", check_schema},
    {NULL, NULL, NULL},
};
