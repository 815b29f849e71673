/* sources.c - stored schemas with their references resolved, in a form that a job may keep. See state.h. */
#include "broker/services/registry/state_parts.h"

#include "broker/services/registry/text.h"
#include "common/minmax.h"
#include "common/utf8.h"

struct weighed_source {
    struct schema_source source;
    size_t weight;
};

struct source_walk {
    struct registry_sources *sources;
    const struct registry_state *state;
    struct buf *why;
    int depth;
};

struct registry_sources *registry_sources_new(void)
{
    return mem_zalloc(sizeof(struct registry_sources));
}

void registry_sources_free(struct registry_sources *sources)
{
    if (!sources)
        return;

    for (size_t i = 0; i < sources->held.count; i++)
        state_release_schema(sources->held.items[i]);
    vec_free(&sources->held);
    vec_free(&sources->versions);
    map_free(&sources->known);
    arena_free(&sources->arena);
    mem_free(sources);
}

void sources_hold(struct registry_sources *sources, const struct registry_schema *schema)
{
    struct stored_schema *stored = state_stored_schema(schema);
    __atomic_add_fetch(&stored->refs, 1, __ATOMIC_RELAXED);
    vec_push(&sources->held, stored);
}

size_t sources_weight(const struct schema_source *source)
{
    return container_of(source, struct weighed_source, source)->weight;
}

void sources_put_identity(const struct registry_sources *sources, struct buf *out)
{
    for (size_t i = 0; i < sources->held.count; i++)
        buf_put_u64(out, (uintptr_t)sources->held.items[i]);
}

static const struct schema_source *add_version(struct source_walk *walk,
                                               const struct registry_version *version);

static const struct schema_source *add_reference(struct source_walk *walk, struct str context,
                                                 const struct registry_reference *reference)
{
    const struct registry_version *target = state_resolve(walk->state, context, reference);
    if (!target) {
        buf_printf(walk->why, "No schema reference found for subject \"%.*s\" and version %d.",
                   STR_ARG(utf8_front(reference->subject, SUBJECT_SIZE_MAX)), reference->version);
        return NULL;
    }
    if (walk->depth == SCHEMA_DEPTH_MAX) {
        buf_printf(walk->why, "The references form a cycle, or a chain of more than %d.", SCHEMA_DEPTH_MAX);
        return NULL;
    }

    walk->depth++;
    const struct schema_source *source = add_version(walk, target);
    walk->depth--;
    return source;
}

static const struct schema_source *add_version(struct source_walk *walk,
                                               const struct registry_version *version)
{
    struct registry_sources *sources = walk->sources;
    struct weighed_source *added = map_get_int(&sources->known, (intptr_t)version);
    if (added)
        return &added->source;

    const struct registry_schema *schema = version->schema;
    sources->count += 1 + schema->reference_count;
    if (sources->count > REGISTRY_SOURCES_MAX) {
        buf_printf(walk->why, "More than %d schemas and references are involved.", REGISTRY_SOURCES_MAX);
        return NULL;
    }

    sources_hold(sources, schema);
    vec_push(&sources->versions, version);
    sources->bytes += text_size(schema->text);

    size_t weight = text_size(schema->text);
    struct schema_reference *references =
        arena_alloc(&sources->arena, schema->reference_count * sizeof *references);
    for (size_t i = 0; i < schema->reference_count; i++) {
        references[i].name = schema->references[i].name;
        references[i].source = add_reference(walk, state_name_of(version).context, &schema->references[i]);
        if (!references[i].source)
            return NULL;
        weight += sources_weight(references[i].source);
    }

    /* The sum counts a shared reference several times, but parsing reads it once. */
    added = arena_alloc(&sources->arena, sizeof *added);
    added->source = (struct schema_source){schema->type, schema->text, references, schema->reference_count};
    added->weight = min_of(weight, sources->bytes);
    map_put_int(&sources->known, (intptr_t)version, added);
    return &added->source;
}

const struct schema_source *registry_sources_add(struct registry_sources *sources,
                                                 const struct registry_state *state,
                                                 const struct registry_version *version, struct buf *why)
{
    return add_version(&(struct source_walk){.sources = sources, .state = state, .why = why}, version);
}
