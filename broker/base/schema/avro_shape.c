/* avro_shape.c - the shape of an Avro schema; see shape.h. */
#include "broker/base/schema/avro_logical.h"
#include "broker/base/schema/connect_shape.h"
#include "common/minmax.h"

static void fill(struct shape_builder *builder, const struct avro_type *type, struct shape *shape);

static enum shape_kind kind_of_bytes(const struct avro_type *type)
{
    if (type->logical == AVRO_UUID || type->logical == AVRO_DURATION)
        return SHAPE_STRING;
    if (!avro_is_decimal(type))
        return SHAPE_BYTES;
    return type->precision <= SHAPE_DIGITS_MAX ? SHAPE_DECIMAL : SHAPE_STRING;
}

static enum shape_kind kind_of_integer(const struct avro_type *type)
{
    switch (type->logical) {
    case AVRO_DATE: return SHAPE_DATE;
    case AVRO_TIME: return SHAPE_LONG;
    case AVRO_TIMESTAMP: return SHAPE_INSTANT;
    case AVRO_LOCAL_TIMESTAMP: return SHAPE_LOCAL_TIMESTAMP;
    default: return type->kind == AVRO_INT ? SHAPE_INT : SHAPE_LONG;
    }
}

static struct str simple_name_of(struct shape_builder *builder, struct str full)
{
    return arena_str(builder->arena, avro_name_split(full).simple);
}

static struct str branch_identity_of(struct shape_builder *builder, struct str full)
{
    bool lacks_namespace = full.size > 0 && full.data[0] == '.';
    return arena_printf(builder->arena, "%c%.*s", SHAPE_BRANCH_MARK, full.size - lacks_namespace,
                        full.data + lacks_namespace);
}

/* Returns how many of the aliases it has copied, each as `spell` writes it. */
static int32_t copy_aliases(struct shape_builder *builder, const struct avro_names *aliases,
                            struct str (*spell)(struct shape_builder *, struct str), const struct str **out)
{
    enum { ALIASES_MAX = 16 };
    int32_t count = min_of(aliases->count, ALIASES_MAX);
    struct str *copies = count ? arena_alloc(builder->arena, (size_t)count * sizeof *copies) : NULL;

    for (int32_t i = 0; i < count; i++)
        copies[i] = spell(builder, aliases->items[i]);
    *out = copies;
    return count;
}

static void fill_record(struct shape_builder *builder, const struct avro_type *type, struct shape *shape)
{
    shape->kind = SHAPE_STRUCT;
    shape->type_name = simple_name_of(builder, type->name.full);
    shape->type_alias_count = copy_aliases(builder, &type->aliases, simple_name_of, &shape->type_aliases);
    if (!shape_open(builder, shape, type, type->members.count))
        return;

    for (int32_t i = 0; i < type->members.count; i++) {
        struct shape *member = &shape->children[i];
        member->key = i;
        member->name = arena_str(builder->arena, type->members.items[i]);
        member->alias_count =
            copy_aliases(builder, &type->fields[i].aliases, simple_name_of, &member->aliases);
        fill(builder, type->fields[i].type, member);
    }
    shape_close(builder);
}

static void fill_union(struct shape_builder *builder, const struct avro_type *type, struct shape *shape)
{
    const struct avro_type *last = NULL;
    int32_t count = 0;
    for (int32_t i = 0; i < type->members.count; i++)
        if (type->branches[i]->kind != AVRO_NULL) {
            last = type->branches[i];
            count++;
        }
    if (count == 1) {
        fill(builder, last, shape);
        return;
    }

    shape->kind = SHAPE_STRUCT;
    if (!shape_open(builder, shape, type, count))
        return;

    struct shape *member = shape->children;
    shape->is_union = true;
    shape->type_name = STR("union");
    for (int32_t i = 0; i < type->members.count; i++) {
        const struct avro_type *branch = type->branches[i];
        if (branch->kind == AVRO_NULL)
            continue;

        member->key = i;
        member->name = simple_name_of(builder, avro_type_name(branch));
        member->identity = branch_identity_of(builder, avro_type_name(branch));
        member->alias_count = copy_aliases(builder, &branch->aliases, branch_identity_of, &member->aliases);
        fill(builder, branch, member++);
    }
    shape_close(builder);
}

static void fill(struct shape_builder *builder, const struct avro_type *type, struct shape *shape)
{
    switch (type->kind) {
    case AVRO_BOOLEAN: shape->kind = SHAPE_BOOLEAN; break;
    case AVRO_INT:
    case AVRO_LONG: shape->kind = kind_of_integer(type); break;
    case AVRO_FLOAT: shape->kind = SHAPE_FLOAT; break;
    case AVRO_DOUBLE: shape->kind = SHAPE_DOUBLE; break;
    case AVRO_STRING:
    case AVRO_ENUM: shape->kind = SHAPE_STRING; break;
    case AVRO_BYTES:
    case AVRO_FIXED: shape->kind = kind_of_bytes(type); break;
    case AVRO_RECORD: fill_record(builder, type, shape); break;
    case AVRO_UNION: fill_union(builder, type, shape); return;
    case AVRO_ARRAY:
    case AVRO_MAP:
        shape->kind = type->kind == AVRO_MAP ? SHAPE_MAP : SHAPE_LIST;
        if (shape_open(builder, shape, type, 1)) {
            fill(builder, type->items, shape->children);
            shape_close(builder);
        }
        return;
    default: shape->kind = SHAPE_JSON;
    }

    if (shape->kind == SHAPE_DECIMAL) {
        shape->precision = type->precision;
        shape->scale = type->scale;
    }

    shape->is_time_of_day = type->logical == AVRO_TIME;
    if (builder->knows_connect)
        connect_shape_refine(shape, doc_string(doc_get(type->json, "connect.name")),
                             doc_get(type->json, "connect.parameters"));
}

void avro_shape(struct shape_builder *builder, const struct schema *schema, struct shape *shape)
{
    fill(builder, ((const struct avro_schema *)schema)->root, shape);
}
