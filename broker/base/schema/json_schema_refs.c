/*
 * json_schema_refs.c - reads a schema's documents, finds their $id and anchors, and resolves a $ref.
 *
 * A URI is looked up first among the $id and the references of the document that it is written in, and then
 * among those of all documents. So two versions of one schema can both be referred to. The name of a
 * reference matches as it is written, and also resolved against the $id of the document that has the
 * reference.
 */
#include "broker/base/schema/json_schema.h"

#include <ctype.h>
#include <stdlib.h>

/* The keys of `anchors` and `uris`. The caller frees it. */
static struct buf key_of(const struct json_resource *scope, struct str name)
{
    struct buf key = {0};
    buf_put_u64(&key, (uint64_t)json_address(scope));
    buf_put(&key, name.data, (size_t)name.size);
    return key;
}

static void *find_in(const struct map *map, const struct json_resource *scope, struct str name)
{
    struct buf key = key_of(scope, name);
    void *value = map_get(map, key.data, key.size);
    buf_free(&key);
    return value;
}

/* The first value for a name stays. */
static void add_to(struct map *map, const struct json_resource *scope, struct str name, void *value)
{
    struct buf key = key_of(scope, name);
    if (!map_get(map, key.data, key.size))
        map_put(map, key.data, key.size, value);
    buf_free(&key);
}

static void add_uri(struct json_loader *loader, const struct json_resource *document, struct str uri,
                    struct json_resource *resource)
{
    add_to(&loader->uris, document, uri, resource);
    add_to(&loader->uris, NULL, uri, resource);
}

/* The result has no fragment. It is empty once `links` has run out. */
static struct str resolve_uri(struct json_loader *loader, struct str base, struct str reference)
{
    if (!json_spend(&loader->links, (int64_t)base.size + reference.size))
        return STR("");

    struct buf uri = {0};
    json_uri_resolve(base, json_uri_without_fragment(reference), &uri);
    struct str copy = arena_str(&loader->schema->arena, buf_text(&uri));
    buf_free(&uri);
    return copy;
}

static struct json_subschema *keep(struct json_loader *loader, struct json_subschema at)
{
    struct json_subschema *copy = arena_alloc(&loader->schema->arena, sizeof *copy);
    *copy = at;
    return copy;
}

static struct json_resource *add_resource(struct json_loader *loader, struct json_resource resource)
{
    struct json_resource *copy = arena_alloc(&loader->schema->arena, sizeof *copy);
    *copy = resource;
    if (!copy->document)
        copy->document = copy;

    map_put_int(&loader->schema->resources, json_address(copy->root), copy);
    add_uri(loader, copy->document, copy->uri, copy);
    return copy;
}

static struct str id_of(const struct doc *doc, enum json_draft draft)
{
    const struct doc *id = json_keyword_get(doc, draft == DRAFT_4 ? KW_DRAFT_4_ID : KW_ID, draft);
    return doc_is(id, DOC_STRING) ? id->text : STR("");
}

static void add_anchor(struct json_loader *loader, struct json_subschema at, struct str name)
{
    if (!str_empty(name))
        add_to(&loader->schema->anchors, at.resource, name, keep(loader, at));
}

/* Returns `at` with its own resource, if it has an $id. */
static struct json_subschema add_names(struct json_loader *loader, struct json_subschema at)
{
    const struct json_resource *outer = at.resource;
    struct str id = id_of(at.doc, outer->draft);
    if (json_uri_without_fragment(id).size && at.doc != outer->root && !json_subschema_is_only_ref(at))
        at.resource = add_resource(loader, (struct json_resource){.root = at.doc,
                                                                  .uri = resolve_uri(loader, outer->uri, id),
                                                                  .draft = outer->draft,
                                                                  .document = outer->document});

    const struct doc *dynamic = json_subschema_get(at, KW_DYNAMIC_ANCHOR);
    add_anchor(loader, at, doc_string(dynamic));
    add_anchor(loader, at, doc_string(json_subschema_get(at, KW_ANCHOR)));
    add_anchor(loader, at, json_uri_fragment(id));

    /* Validation can reach these although no $ref resolves to them. */
    if (dynamic || json_subschema_get(at, KW_RECURSIVE_ANCHOR))
        vec_push(&loader->unchecked, at);
    return at;
}

static bool has_schemas_by_name(enum json_takes takes)
{
    return takes == TAKES_SCHEMAS_BY_NAME || takes == TAKES_SCHEMAS_BY_PATTERN ||
           takes == TAKES_DEFINITIONS || takes == TAKES_DEPENDENCIES;
}

static void index_schema(struct json_loader *loader, struct json_subschema at);

static void index_items(struct json_loader *loader, const struct json_resource *resource,
                        const struct doc *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        index_schema(loader, (struct json_subschema){&list->items[i], resource});
}

/* Unknown keywords are searched too, since a $ref may point into them. */
static void index_schema(struct json_loader *loader, struct json_subschema at)
{
    if (at.doc->kind != DOC_OBJECT) {
        index_items(loader, at.resource, at.doc);
        return;
    }

    at = add_names(loader, at);
    for (uint32_t i = 0; i < at.doc->count; i++) {
        const struct doc *member = &at.doc->items[i];
        enum json_takes takes = json_keywords[json_keyword_of(member->name, at.resource->draft)].takes;
        if (has_schemas_by_name(takes) || str_is(member->name, "$defs"))
            index_items(loader, at.resource, member);
        else if (takes != TAKES_DATA && takes != TAKES_ARRAY)
            index_schema(loader, (struct json_subschema){member, at.resource});
    }
}

static enum err read_text(struct json_loader *loader, const struct schema_reference *reference,
                          const struct doc **root)
{
    struct buf why = {0};
    enum err err = OK;
    *root = doc_parse(reference->source->text, DOC_STRICT, &loader->schema->arena, &err, &why);

    if (err && reference->name.size >= 0) {
        buf_printf(loader->why, "In the reference \"");
        json_put_excerpt(reference->name, loader->why);
        buf_printf(loader->why, "\": ");
    }
    buf_put(loader->why, why.data, why.size);
    buf_free(&why);
    return err;
}

/* A document without "$schema" has the draft of the one that refers to it first. */
static enum err load_document(struct json_loader *loader, const struct schema_reference *reference,
                              const struct json_resource *referrer, struct json_resource **document)
{
    *document = map_get_int(&loader->documents, json_address(reference->source));
    if (*document)
        return OK;

    struct str name = str_empty(reference->name) ? STR("") : reference->name;
    struct json_resource resource = {.draft = referrer->draft,
                                     .name = arena_str(&loader->schema->arena, name)};
    enum err err = read_text(loader, reference, &resource.root);
    if (err)
        return err;

    json_draft_of_url(doc_string(doc_get(resource.root, "$schema")), &resource.draft);
    resource.uri = resolve_uri(loader, referrer->uri, name);
    resource.uri = resolve_uri(loader, resource.uri, id_of(resource.root, resource.draft));
    *document = add_resource(loader, resource);
    map_put_int(&loader->documents, json_address(reference->source), *document);
    index_schema(loader, (struct json_subschema){resource.root, *document});

    for (size_t i = 0; i < reference->source->reference_count; i++) {
        const struct schema_reference *next = &reference->source->references[i];
        struct json_resource *found = NULL;
        err = load_document(loader, next, *document, &found);
        if (err)
            return err;

        if (!str_empty(next->name) && loader->links.left >= 0) {
            json_spend(&loader->links, 64);
            add_uri(loader, *document, json_uri_without_fragment(next->name), found);
            add_uri(loader, *document, resolve_uri(loader, resource.uri, next->name), found);
        }
    }
    return OK;
}

enum err json_schema_load(struct json_loader *loader, const struct schema_source *source)
{
    const struct json_resource outside = {.uri = STR(""), .draft = DRAFT_7};
    struct json_resource *document = NULL;
    enum err err = load_document(loader, &(struct schema_reference){STR_NULL, source}, &outside, &document);
    if (!err)
        loader->schema->root = (struct json_subschema){document->root, document};
    return err;
}

const struct json_subschema *json_schema_find_anchor(const struct json_schema *schema,
                                                     const struct json_resource *resource, struct str name)
{
    return find_in(&schema->anchors, resource, name);
}

static void put_percent_decoded(struct str text, struct buf *out)
{
    for (int32_t i = 0; i < text.size; i++) {
        const char *at = text.data + i;
        if (*at == '%' && i + 2 < text.size && isxdigit((uint8_t)at[1]) && isxdigit((uint8_t)at[2])) {
            buf_put_u8(out, (uint8_t)strtol((const char[]){at[1], at[2], '\0'}, NULL, 16));
            i += 2;
        } else {
            buf_put_u8(out, (uint8_t)*at);
        }
    }
}

/* Moves the first token of a JSON pointer (RFC 6901), which begins with a slash, to `token`. */
static void take_token(struct str *pointer, struct buf *token)
{
    int32_t i = 1;
    for (token->size = 0; i < pointer->size && pointer->data[i] != '/'; i++) {
        const char *at = pointer->data + i;
        if (*at == '~' && i + 1 < pointer->size && (at[1] == '0' || at[1] == '1')) {
            buf_put_u8(token, at[1] == '0' ? '~' : '/');
            i++;
        } else {
            buf_put_u8(token, (uint8_t)*at);
        }
    }
    *pointer = (struct str){pointer->data + i, pointer->size - i};
}

static const struct doc *find_child(const struct doc *parent, struct str token)
{
    if (parent->kind != DOC_ARRAY)
        return doc_find(parent, token);

    int64_t index = 0;
    bool is_index = token.size > 0 && token.data[0] != '-' &&
                    doc_int64(&(struct doc){.kind = DOC_NUMBER, .text = token}, &index);
    return is_index && index < parent->count ? &parent->items[index] : NULL;
}

static struct json_subschema follow_pointer(const struct json_schema *schema, struct json_subschema at,
                                            struct str pointer)
{
    struct buf token = {0};
    while (at.doc && pointer.size > 0) {
        take_token(&pointer, &token);
        at = json_schema_enter(schema, at, find_child(at.doc, buf_text(&token)));
    }

    buf_free(&token);
    return at;
}

/* The result has no doc if nothing is there. */
static struct json_subschema find_fragment(const struct json_schema *schema,
                                           const struct json_resource *resource, struct str fragment)
{
    const struct str defs = STR("/$defs/");
    struct json_subschema root = {resource->root, resource}, found = {NULL, resource};
    if (!fragment.size || fragment.data[0] == '/')
        found = follow_pointer(schema, root, fragment);

    /* As on Confluent, #/$defs/NAME also finds what is under "definitions". */
    if (!found.doc && fragment.size >= defs.size && str_eq((struct str){fragment.data, defs.size}, defs)) {
        struct str rest = {fragment.data + defs.size - 1, fragment.size - defs.size + 1};
        found =
            follow_pointer(schema, json_schema_enter(schema, root, doc_get(root.doc, "definitions")), rest);
    }

    const struct json_subschema *anchor =
        found.doc ? NULL : json_schema_find_anchor(schema, resource, fragment);
    return anchor ? *anchor : found;
}

static struct json_resource *find_resource(const struct json_loader *loader, const struct json_resource *from,
                                           struct str resolved, struct str written)
{
    const struct json_resource *scopes[] = {from->document, NULL};
    struct json_resource *found = NULL;
    for (size_t i = 0; !found && i < countof(scopes); i++) {
        found = find_in(&loader->uris, scopes[i], resolved);
        if (!found)
            found = find_in(&loader->uris, scopes[i], written);
    }
    return found;
}

/* The meta-schemas are not built in. One accepts any object or boolean, and a part of one accepts anything.
 */
static const struct json_subschema *meta_schema(struct json_loader *loader, const struct json_resource *from,
                                                bool is_whole)
{
    enum err err = OK;
    struct str text = is_whole ? STR("{\"type\":[\"object\",\"boolean\"]}") : STR("true");
    const struct doc *doc = doc_parse(text, DOC_STRICT, &loader->schema->arena, &err, loader->why);
    verify(doc);
    return keep(loader, (struct json_subschema){doc, from});
}

const struct json_subschema *json_schema_resolve(struct json_loader *loader, const struct json_resource *from,
                                                 struct str ref)
{
    struct str written = json_uri_without_fragment(ref);
    const struct json_resource *resource = from;
    if (written.size) {
        struct str resolved = resolve_uri(loader, from->uri, written);
        resource = find_resource(loader, from, resolved, written);
        if (!resource && json_is_meta_schema_url(resolved))
            return meta_schema(loader, from, !json_uri_fragment(ref).size);
    }
    if (!resource || loader->links.left < 0)
        return NULL;

    struct buf fragment = {0};
    put_percent_decoded(json_uri_fragment(ref), &fragment);
    struct json_subschema found = find_fragment(loader->schema, resource, buf_text(&fragment));

    /* Up to draft 7 Confluent starts at the document's root, even inside a subschema with an $id. */
    if (!found.doc && !written.size && from->draft <= DRAFT_7)
        found = find_fragment(loader->schema, from->document, buf_text(&fragment));

    buf_free(&fragment);
    return found.doc ? keep(loader, found) : NULL;
}
