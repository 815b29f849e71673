/* openapi.c - merges the embedded fragments; see openapi.h. */
#include "broker/front/http/openapi.h"

#include "broker/front/http/catalog_errors.h"
#include "common/version.h"

#include <jansson.h>

#ifndef OPENAPI_FILES /* broker/sources.mk lists all of them. Linters compile without it. */
#define OPENAPI_FILES "broker/front/http/openapi/base.json"
#endif

/* Each file ends with a NUL, and an empty text ends the list. */
__asm__(".pushsection .rodata\n"
        "openapi_fragments:\n"
        ".irp path," OPENAPI_FILES "\n"
        ".incbin \"\\path\"\n"
        ".byte 0\n"
        ".endr\n"
        ".byte 0\n"
        ".popsection\n");
extern const char openapi_fragments[];

/* NULL: the path has the errors of this API. */
static const char *catalog_response_of(struct str path)
{
    if (str_is(path, CATALOG_TOKENS_PATH))
        return "OAuthError";
    return catalog_covers(path) ? "CatalogError" : NULL;
}

static void add_error_statuses(json_t *operation, const char *response)
{
    static const struct {
        const char *status, *response;
    } errors[] = {{"400", "Error"}, {"401", "Error"}, {"403", "Error"}, {"404", "Error"},
                  {"409", "Error"}, {"413", "Limit"}, {"415", "Error"}, {"429", "Error"},
                  {"431", "Limit"}, {"503", "Limit"}, {"504", "Error"}};
    json_t *responses = json_object_get(operation, "responses");
    for (size_t i = 0; responses && i < countof(errors); i++)
        if (!json_object_get(responses, errors[i].status))
            json_object_set_new(responses, errors[i].status,
                                json_pack("{ss+}", "$ref", "#/components/responses/",
                                          response ? response : errors[i].response));
}

/* No two fragments have a member of the same name. */
static void add_members(json_t *all, json_t *more)
{
    size_t expected = json_object_size(all) + json_object_size(more);
    json_object_update(all, more);
    verify(json_object_size(all) == expected);
}

static int append(const char *text, size_t size, void *out)
{
    buf_put(out, text, size);
    return 0;
}

void openapi_print(struct buf *out)
{
    json_t *document = json_object(), *paths = json_object(), *schemas = json_object();
    for (const char *text = openapi_fragments; *text; text += strlen(text) + 1) {
        json_t *fragment = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
        verify(fragment != NULL);
        add_members(document, json_object_get(fragment, "document"));
        add_members(paths, json_object_get(fragment, "paths"));
        add_members(schemas, json_object_get(fragment, "schemas"));
        json_decref(fragment);
    }
    for (void *path = json_object_iter(paths); path; path = json_object_iter_next(paths, path)) {
        json_t *methods = json_object_iter_value(path);
        for (void *at = json_object_iter(methods); at; at = json_object_iter_next(methods, at))
            add_error_statuses(json_object_iter_value(at),
                               catalog_response_of(str_of(json_object_iter_key(path))));
    }
    json_object_set_new(json_object_get(document, "info"), "version", json_string(CAIRN_VERSION));
    json_object_set_new(json_object_get(document, "components"), "schemas", schemas);
    json_object_set_new(document, "paths", paths);
    json_dump_callback(document, append, out, JSON_COMPACT);
    buf_put_u8(out, '\n');
    json_decref(document);
}
