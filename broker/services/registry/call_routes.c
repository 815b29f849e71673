/* call_routes.c - from a method, a path and a query to a handler and its parameters. See call_parts.h. */
#include "broker/services/registry/call_parts.h"

#include "broker/services/registry/lenient.h"
#include "common/utf8.h"

enum { SEGMENTS_MAX = 8 };

/* In a pattern, S is a subject, C a subject or a context, V a version, an id or a GUID, and * is ignored. */
static const struct route {
    const char *method, *pattern;
    call_handler *handler;
    const char *change;
} ROUTES[] = {
    {"GET", "schemas/ids/V", call_get_id, NULL},
    {"GET", "schemas/guids/V", call_get_guid, NULL},
    {"GET", "schemas/guids/V/ids", call_list_guid_ids, NULL},
    {"GET", "schemas/ids/V/schema", call_get_id_text, NULL},
    {"GET", "schemas/ids/V/subjects", call_list_id_subjects, NULL},
    {"GET", "schemas/ids/V/versions", call_list_id_versions, NULL},
    {"GET", "schemas/types", call_get_types, NULL},
    {"GET", "schemas", call_list_schemas, NULL},

    {"GET", "subjects", call_list_subjects, NULL},
    {"POST", "subjects/S", call_look_up, NULL},
    {"DELETE", "subjects/S", call_delete_subject, "DeleteSubject"},
    {"GET", "subjects/S/metadata", call_get_by_metadata, NULL},
    {"GET", "subjects/S/versions", call_list_versions, NULL},
    {"POST", "subjects/S/versions", call_register, "RegisterSchema"},
    {"GET", "subjects/S/versions/V", call_get_version, NULL},
    {"DELETE", "subjects/S/versions/V", call_delete_version, "DeleteSchemaVersion"},
    {"GET", "subjects/S/versions/V/schema", call_get_version_text, NULL},
    {"GET", "subjects/S/versions/V/referencedby", call_list_referrers, NULL},

    {"POST", "compatibility/subjects/S/versions", call_check_subject, NULL},
    {"POST", "compatibility/subjects/S/versions/V", call_check_version, NULL},

    {"GET", "config", call_get_config, NULL},
    {"PUT", "config", call_put_config, "UpdateSchemaConfig"},
    {"DELETE", "config", call_delete_config, "DeleteSchemaConfig"},
    {"GET", "config/C", call_get_config, NULL},
    {"PUT", "config/C", call_put_config, "UpdateSchemaConfig"},
    {"DELETE", "config/C", call_delete_config, "DeleteSchemaConfig"},

    {"GET", "mode", call_get_mode, NULL},
    {"PUT", "mode", call_put_mode, "UpdateSchemaMode"},
    {"DELETE", "mode", call_delete_mode, "DeleteSchemaMode"},
    {"GET", "mode/C", call_get_mode, NULL},
    {"PUT", "mode/C", call_put_mode, "UpdateSchemaMode"},
    {"DELETE", "mode/C", call_delete_mode, "DeleteSchemaMode"},

    {"GET", "cairn/subjects", call_summarize_subjects, NULL},
    {"GET", "cairn/subjects/S/versions", call_summarize_versions, NULL},

    {"GET", "contexts", call_list_contexts, NULL},
    {"GET", "associations/resources/*/*", call_get_associations, NULL},
    {"GET", "associations/resources/*", call_get_associations, NULL},
    {"GET", "associations/subjects/*", call_get_associations, NULL},
    {"POST", "associations", call_refuse_associations, NULL},
    {"PUT", "associations", call_refuse_associations, NULL},
    {"GET", "", call_get_root, NULL},
    {"POST", "", call_get_root, NULL},
};

struct path {
    struct str segments[SEGMENTS_MAX];
    int first, count; /* The segments before `first` name the context. */
};

static bool decode(struct registry_call *call, struct str text, bool is_query, struct str *decoded)
{
    char *bytes = arena_alloc(&call->arena, text_size(text));
    *decoded = (struct str){bytes, 0};
    for (int32_t i = 0; i < text.size; i++) {
        char c = text.data[i];
        if (c == '%') {
            int high = i + 2 < text.size ? hex_digit_value(text.data[i + 1]) : -1;
            int low = high < 0 ? -1 : hex_digit_value(text.data[i + 2]);
            if (low < 0)
                return call_fail(call, CALL_BAD_REQUEST,
                                 "A %% in the URL is not followed by two hex digits.");
            c = (char)(high * 16 + low);
            i += 2;
        } else if (c == '+' && is_query) {
            c = ' ';
        }
        bytes[decoded->size++] = c;
    }
    return utf8_is_valid(*decoded) || call_fail(call, CALL_BAD_REQUEST, "The URL is not UTF-8.");
}

static bool read_query(struct registry_call *call)
{
    struct str rest = call->request.query;
    if (rest.size)
        call->parameters = arena_alloc(&call->arena, CALL_PARAMETERS_MAX * sizeof *call->parameters);

    while (rest.size) {
        if (call->parameter_count == CALL_PARAMETERS_MAX)
            return call_fail(call, CALL_BAD_REQUEST, "The URL has more than %d parameters.",
                             CALL_PARAMETERS_MAX);

        struct call_parameter *parameter = &call->parameters[call->parameter_count++];
        struct str value = text_take_until(&rest, '&'), name = text_take_until(&value, '=');
        if (!decode(call, name, true, &parameter->name) || !decode(call, value, true, &parameter->value))
            return false;
    }
    return true;
}

static bool fail_route(struct registry_call *call)
{
    return call_fail(call, CALL_NO_ROUTE, "HTTP 404 Not Found");
}

static bool read_path(struct registry_call *call, struct path *path)
{
    struct str rest = call->request.path;
    while (text_begins_with(rest, STR("/")))
        rest = text_skip(rest, 1);

    while (rest.size) {
        if (path->count == SEGMENTS_MAX)
            return fail_route(call);
        if (!decode(call, text_take_until(&rest, '/'), false, &path->segments[path->count++]))
            return false;
    }

    call->context = STR("");
    call->has_context = path->count > 1 && str_is(path->segments[0], "contexts");
    path->first = call->has_context ? 2 : 0;
    if (call->has_context && !subject_parse_context(path->segments[1], &call->context))
        return call_fail(call, CALL_BAD_REQUEST, "The name of a context cannot contain a colon.");
    return true;
}

static bool is_placeholder(struct str word)
{
    return word.size == 1;
}

static bool matches(const struct route *route, const struct path *path)
{
    struct str pattern = str_of(route->pattern);
    for (int i = path->first; i < path->count; i++) {
        struct str word = text_take_until(&pattern, '/');
        if (!word.size || !(is_placeholder(word) || str_eq(word, path->segments[i])))
            return false;
    }
    return !pattern.size;
}

static void take_route(struct registry_call *call, const struct route *route, const struct path *path)
{
    call->handler = route->handler;
    call->change = route->change;
    call->named = (struct subject_name){call->context, STR("")};

    struct str pattern = str_of(route->pattern);
    for (int i = path->first; i < path->count; i++) {
        struct str word = text_take_until(&pattern, '/');
        if (str_is(word, "V"))
            call->segment = path->segments[i];
        if (str_is(word, "S") || str_is(word, "C"))
            call->named = subject_within(call->context, path->segments[i]);
        if (str_is(word, "S") && !call->named.name.size)
            call_fail(call, CALL_INVALID_SUBJECT, "The specified subject is not valid: its name is empty.");
    }

    if (route->change) {
        struct buf text = {0};
        subject_put(&text, call->named);
        call->named_text = arena_str(&call->arena, buf_text(&text));
        buf_free(&text);
    }
}

void call_route(struct registry_call *call)
{
    const struct registry_request *request = &call->request;
    if (text_size(request->path) + text_size(request->query) > CALL_TARGET_MAX) {
        call_fail(call, CALL_TARGET_TOO_LONG, "The URL is longer than %d bytes.", CALL_TARGET_MAX);
        return;
    }

    struct path path = {0};
    if (!read_path(call, &path) || !read_query(call))
        return;

    if (call->has_context && path.count == path.first && str_is(request->method, "DELETE")) {
        take_route(call, &(struct route){"DELETE", "", call_delete_context, "DeleteSchemaContext"}, &path);
        return;
    }

    bool has_other_method = false;
    for (const struct route *route = ROUTES; route < ROUTES + countof(ROUTES); route++) {
        if (!matches(route, &path))
            continue;
        if (str_is(request->method, route->method)) {
            take_route(call, route, &path);
            return;
        }
        has_other_method = true;
    }

    if (has_other_method)
        call_fail(call, CALL_WRONG_METHOD, "HTTP 405 Method Not Allowed");
    else
        fail_route(call);
}

struct str call_parameter(const struct registry_call *call, const char *name)
{
    for (int i = 0; i < call->parameter_count; i++)
        if (str_is(call->parameters[i].name, name))
            return call->parameters[i].value;
    return STR_NULL;
}

bool call_flag(const struct registry_call *call, const char *name)
{
    return str_is_any_case(call_parameter(call, name), "true");
}

bool call_parse_int32(struct str text, int32_t *number)
{
    return !str_empty(text) && !str_is(text, "-") &&
           text_int32(&(struct doc){.kind = DOC_NUMBER, .text = text}, INT32_MIN, number);
}

bool call_version_number(struct registry_call *call, int32_t *number)
{
    struct str text = lenient_trim(call->segment);
    *number = -1;
    if (str_is_any_case(text, "latest"))
        return true;
    if (call_parse_int32(text, number) && (*number > 0 || *number == -1))
        return true;

    return call_fail(call, CALL_INVALID_VERSION,
                     "The specified version '%.*s' is not a valid version id. Allowed values are between "
                     "[1, 2^31-1] and the string \"latest\"",
                     STR_ARG(call->segment));
}
