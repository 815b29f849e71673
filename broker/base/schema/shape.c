/* shape.c - see shape.h. */
#include "broker/base/schema/shape.h"

bool shape_open(struct shape_builder *builder, struct shape *shape, const void *type, int32_t child_count)
{
    bool is_recursive = false;
    for (int i = 0; i < builder->depth; i++)
        is_recursive |= builder->open[i] == type;

    bool has_shape = !is_recursive && child_count > 0 && builder->depth < SHAPE_DEPTH_MAX;
    if (has_shape && builder->count <= SHAPE_COUNT_MAX)
        builder->count += child_count;
    if (!has_shape || builder->count > SHAPE_COUNT_MAX) {
        shape->kind = SHAPE_JSON;
        return false;
    }

    builder->open[builder->depth++] = type;
    shape->children = arena_zalloc(builder->arena, (size_t)child_count * sizeof *shape->children);
    shape->child_count = child_count;
    return true;
}

void shape_close(struct shape_builder *builder)
{
    verify(builder->depth > 0);
    builder->depth--;
}

struct shape *shape_finish(const struct shape_builder *builder, struct shape *root, struct buf *why)
{
    if (builder->count <= SHAPE_COUNT_MAX)
        return root;

    buf_printf(why, "The schema has more than %d fields, counting nested ones.", SHAPE_COUNT_MAX);
    return NULL;
}

struct shape *schema_shape(const struct shape_request *request, struct arena *arena, struct buf *why)
{
    const struct schema *schema = request->schema;
    struct shape_builder builder = {.arena = arena, .knows_connect = request->knows_connect};
    struct shape *shape = arena_zalloc(arena, sizeof *shape);

    if (schema->type == SCHEMA_AVRO)
        avro_shape(&builder, schema, shape);
    else if (schema->type == SCHEMA_JSON)
        json_schema_shape(&builder, schema, shape);
    else
        proto_shape(&builder, schema, request->payload, shape);
    return shape_finish(&builder, shape, why);
}
