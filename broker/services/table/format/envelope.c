/* envelope.c - see envelope.h. */
#include "broker/services/table/format/envelope.h"

#define ROW "after"
#define OPERATION "op"

struct shape *envelope_row_shape(struct shape *event)
{
    struct shape *row = NULL;
    bool has_operation = false;

    for (int32_t i = 0; event->kind == SHAPE_STRUCT && i < event->child_count; i++) {
        has_operation |= str_is(event->children[i].name, OPERATION);
        if (str_is(event->children[i].name, ROW))
            row = &event->children[i];
    }
    return has_operation ? row : NULL;
}

const struct doc *envelope_row_json(const struct doc *event)
{
    static const struct doc NO_ROW = {.kind = DOC_NULL};
    const struct doc *row = doc_get(event, ROW), *operation = doc_get(event, OPERATION);
    if (!row && str_is(doc_string(operation), "d"))
        return &NO_ROW;
    return operation ? row : NULL;
}

static struct envelope_visitor *envelope_of(struct schema_visitor *visitor)
{
    return container_of(visitor, struct envelope_visitor, visitor);
}

static bool relay(struct envelope_visitor *self, bool is_accepted)
{
    return is_accepted || visitor_refuse(&self->visitor, self->inner->err, "%s", self->inner->reason);
}

static bool on_value(struct schema_visitor *visitor, const struct schema_value *value)
{
    struct envelope_visitor *self = envelope_of(visitor);
    self->depth += value->kind >= VALUE_RECORD;
    self->has_row |= self->is_inside && value->kind != VALUE_NULL;
    return !self->is_inside || relay(self, self->inner->value(self->inner, value));
}

static bool on_member(struct schema_visitor *visitor, int32_t key, struct str name)
{
    struct envelope_visitor *self = envelope_of(visitor);
    if (self->depth > 1)
        return !self->is_inside || relay(self, self->inner->member(self->inner, key, name));

    self->is_inside = str_is(name, ROW);
    return true;
}

static bool on_end(struct schema_visitor *visitor, enum value_kind kind)
{
    struct envelope_visitor *self = envelope_of(visitor);
    self->is_inside &= --self->depth > 0;
    return !self->is_inside || relay(self, self->inner->end(self->inner, kind));
}

static bool on_branch(struct schema_visitor *visitor, const struct avro_type *type, int32_t index)
{
    struct envelope_visitor *self = envelope_of(visitor);
    return !self->is_inside || relay(self, self->inner->branch(self->inner, type, index));
}

static bool on_end_branch(struct schema_visitor *visitor, const struct avro_type *type, int32_t index)
{
    struct envelope_visitor *self = envelope_of(visitor);
    return !self->is_inside || relay(self, self->inner->end_branch(self->inner, type, index));
}

void envelope_visitor_init(struct envelope_visitor *envelope, struct schema_visitor *inner)
{
    *envelope = (struct envelope_visitor){.visitor = {.value = on_value,
                                                      .member = on_member,
                                                      .end = on_end,
                                                      .branch = on_branch,
                                                      .end_branch = on_end_branch},
                                          .inner = inner};
}
