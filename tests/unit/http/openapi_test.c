/* openapi_test.c - the OpenAPI file is consistent, and describes exactly the routes that there are. */
#include "broker/front/http/openapi.h"

#include "broker/front/http/routes/rest_routes.h"

#include <criterion/criterion.h>
#include <jansson.h>

static json_t *document;

static void load(void)
{
    struct buf text = {0};
    openapi_print(&text);
    document = json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, NULL);
    buf_free(&text);
    cr_assert_not_null(document);
}

static void unload(void)
{
    json_decref(document);
}

TestSuite(openapi, .init = load, .fini = unload);

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

static const json_t *resolve(const char *reference)
{
    const json_t *found = strncmp(reference, "#/", 2) == 0 ? document : NULL;
    for (const char *at = reference + 1; found && *at; at += strcspn(at + 1, "/") + 1)
        found = json_object_getn(found, at + 1, strcspn(at + 1, "/"));
    return found;
}

static void check_value(json_t *value)
{
    const json_t *required = json_object_get(value, "required");
    const char *reference = text_of(value, "$ref");
    cr_assert(!*reference || (resolve(reference) && json_object_size(value) == 1), "%s", reference);
    cr_assert(strcmp(text_of(value, "type"), "array") != 0 || json_object_get(value, "items"));
    for (size_t i = 0; i < json_array_size(required); i++) {
        const char *name = json_string_value(json_array_get(required, i));
        cr_assert_not_null(json_object_get(json_object_get(value, "properties"), name), "%s", name);
    }
    for (size_t i = 0; i < json_array_size(value); i++)
        check_value(json_array_get(value, i));
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at))
        check_value(json_object_iter_value(at));
}

Test(openapi, references_and_required_members_exist)
{
    cr_assert_str_eq(text_of(document, "openapi"), "3.0.3");
    cr_assert_str_not_empty(text_of(json_object_get(document, "info"), "version"));
    check_value(document);
}

static void check_path_parameters(const char *path, const json_t *operation)
{
    const json_t *parameters = json_object_get(operation, "parameters");
    int undeclared = 0;
    for (const char *at = path; *at; at++)
        undeclared += *at == '{';
    for (size_t i = 0; i < json_array_size(parameters); i++) {
        const json_t *parameter = json_array_get(parameters, i);
        if (strcmp(text_of(parameter, "in"), "path") != 0)
            continue;
        cr_assert_not_null(strstr(path, text_of(parameter, "name")), "%s", path);
        undeclared--;
    }
    cr_assert_eq(undeclared, 0, "%s", path);
}

/* Counts through all tables. NULL: there are no more. */
static const struct rest_route *route_at(const struct rest_route *const *tables, size_t index)
{
    for (size_t i = 0; tables[i]; i++)
        for (const struct rest_route *route = tables[i]; route->method; route++)
            if (index-- == 0)
                return route;
    return NULL;
}

static bool has_route(const char *method, const char *path)
{
    const struct rest_route *route;
    for (size_t i = 0; (route = route_at(rest_route_tables, i)); i++)
        if (strcasecmp(route->method, method) == 0 && strcmp(route->path, path) == 0)
            return true;
    return false;
}

/* admin.c answers these itself; tests/integration/http/test_http_api.py requests each of them. */
static bool is_outside_the_tables(const json_t *operation)
{
    struct str tag = str_of(json_string_value(json_array_get(json_object_get(operation, "tags"), 0)));
    return str_is(tag, "node") || str_is(tag, "status") || str_is(tag, "session");
}

Test(openapi, operations_equal_the_route_tables)
{
    json_t *paths = json_object_get(document, "paths"), *ids = json_object();
    size_t routed = 0;
    for (void *p = json_object_iter(paths); p; p = json_object_iter_next(paths, p)) {
        json_t *methods = json_object_iter_value(p);
        for (void *m = json_object_iter(methods); m; m = json_object_iter_next(methods, m)) {
            const char *path = json_object_iter_key(p), *method = json_object_iter_key(m);
            const json_t *operation = json_object_iter_value(m);
            const char *id = text_of(operation, "operationId");
            cr_assert(*id && !json_object_get(ids, id), "%s %s needs an operationId of its own", method,
                      path);
            json_object_set_new(ids, id, json_true());
            check_path_parameters(path, operation);
            cr_assert_neq(has_route(method, path), is_outside_the_tables(operation), "%s %s", method, path);
            routed += has_route(method, path);
        }
    }
    cr_assert_not_null(route_at(rest_route_tables, routed - 1));
    cr_assert_null(route_at(rest_route_tables, routed), "a route is missing from broker/front/http/openapi/");
    json_decref(ids);
}
