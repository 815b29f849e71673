/*
 * json_schema.h - a parsed JSON Schema, of draft 4, 6, 7, 2019-09 or 2020-12. Without "$schema" it is
 * draft 7.
 *
 * A schema stays a tree of JSON. Parsing checks the keywords that can be reached from the root, resolves each
 * $ref and compiles each pattern, so validation and comparison can rely on all three.
 *
 *   json_schema_refs.c       finds $id and anchors, and resolves a $ref
 *   json_schema_check.c      checks the keywords
 *   json_schema_validate.c   validates a value, by the specification
 *   json_schema_compare.c    compares two schemas, by Confluent's rules
 *
 * PURE.
 */
#ifndef BROKER_SCHEMA_JSON_SCHEMA_H
#define BROKER_SCHEMA_JSON_SCHEMA_H

#include "broker/base/schema/format.h"
#include "broker/base/schema/json_schema_keyword.h"
#include "broker/base/schema/json_schema_pattern.h"
#include "common/map.h"
#include "common/vec.h"

enum {
    JSON_SCHEMA_NESTING_MAX = 1000,              /* Subschemas inside each other, also through $ref. */
    JSON_SCHEMA_VALIDATION_STEPS_MAX = 10000000, /* For one record. */
    JSON_SCHEMA_LINKS_MAX = 16 * 1024 * 1024,    /* Bytes of resolved URIs and compiled patterns. */
};

/* A whole document, or a subschema that has an $id. */
struct json_resource {
    const struct doc *root;
    struct str uri;
    enum json_draft draft;
    const struct json_resource *document; /* The outermost resource around it, or itself. */
    struct str name;                      /* Of a document, the name of a reference to it. Otherwise empty. */
};

struct json_subschema {
    const struct doc *doc; /* NULL: there is none. */
    const struct json_resource *resource;
};

struct json_schema {
    struct schema base;
    struct arena arena;
    struct json_subschema root;
    struct map resources; /* The address of its root -> struct json_resource. */
    struct map anchors;   /* The address of a resource and a name -> struct json_subschema. */
    struct map targets;   /* The address of the value of a $ref -> struct json_subschema. */
    struct map patterns;  /* The text -> struct json_pattern. */

    /* Why a stored schema would be refused as a new one. If it is not empty, the maps are incomplete. */
    struct buf problem;
};

static inline int64_t json_address(const void *pointer)
{
    return (int64_t)(intptr_t)pointer;
}

/* `doc` is a schema among the keywords of `parent`, or NULL. */
static inline struct json_subschema json_schema_enter(const struct json_schema *schema,
                                                      struct json_subschema parent, const struct doc *doc)
{
    const struct json_resource *own = map_get_int(&schema->resources, json_address(doc));
    return (struct json_subschema){doc, own ? own : parent.resource};
}

static inline const struct doc *json_subschema_get(struct json_subschema at, enum json_keyword keyword)
{
    return json_keyword_get(at.doc, keyword, at.resource->draft);
}

/* Up to draft 7, the keywords next to a $ref are ignored. */
static inline bool json_subschema_is_only_ref(struct json_subschema at)
{
    return at.resource->draft <= DRAFT_7 && json_subschema_get(at, KW_REF);
}

/* `ref` is the value of a $ref, $dynamicRef or $recursiveRef that was checked. */
static inline struct json_subschema json_schema_target(const struct json_schema *schema,
                                                       const struct doc *ref)
{
    const struct json_subschema *target = map_get_int(&schema->targets, json_address(ref));
    verify(target);
    return *target;
}

/* ---- json_schema_refs.c ---- */

/* What is needed only while a schema is parsed. */
struct json_loader {
    struct json_schema *schema;
    struct map documents; /* The address of a source -> struct json_resource. */
    struct map uris;      /* The address of a document, or NULL for all, and a URI -> struct json_resource. */
    VEC(struct json_subschema) unchecked;
    struct json_budget links; /* What is left of JSON_SCHEMA_LINKS_MAX. */
    struct buf *why;
};

/* Reads the source and its references, sets the root, and adds what has a dynamic anchor to `unchecked`. */
NODISCARD enum err json_schema_load(struct json_loader *loader, const struct schema_source *source);

/* NULL: nothing is at `ref`, which is written in `from`; or `links` has run out. */
const struct json_subschema *json_schema_resolve(struct json_loader *loader, const struct json_resource *from,
                                                 struct str ref);

const struct json_subschema *json_schema_find_anchor(const struct json_schema *schema,
                                                     const struct json_resource *resource, struct str name);

/* ---- json_schema_uri.c ---- */

/* Splits a URI at its first '#'. Without one, the fragment is empty. */
struct str json_uri_without_fragment(struct str uri);
struct str json_uri_fragment(struct str uri);

/* Appends `reference`, resolved by RFC 3986. `base` may be relative too. Neither has a fragment. */
void json_uri_resolve(struct str base, struct str reference, struct buf *out);

/* ---- json_schema_check.c ---- */

/* Checks all of `unchecked`, and all that it refers to. */
NODISCARD enum err json_schema_check(struct json_loader *loader);

/* ---- json_schema_validate.c ---- */

NODISCARD enum err json_schema_validate(const struct json_schema *schema, const struct doc *value,
                                        struct buf *why);

/* ---- json_schema_compare.c ---- */

void json_schema_compare(struct schema_comparison *comparison);

#endif
