/* record_names.c - the names under which the record name strategies may register a schema. PURE. */
#include "broker/base/schema/schema.h"

#include "broker/base/schema/proto_model.h"

void schema_each_record_name(const struct schema *schema, void (*visit)(void *context, struct str name),
                             void *context)
{
    if (schema->type != SCHEMA_PROTOBUF) {
        if (schema_name(schema).size > 0)
            visit(context, schema_name(schema));
        return;
    }

    const struct proto_file *file = proto_record_scope(container_of(schema, struct proto_schema, base))->file;
    for (size_t i = 0; i < file->scopes.count; i++) {
        const struct proto_message *message = file->scopes.items[i];
        if (message != &file->top && !message->is_implicit)
            visit(context, message->full_name);
    }
}
