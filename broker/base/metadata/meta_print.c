/* meta_print.c - see meta_print.h. */
#include "broker/base/metadata/meta_print.h"

#include "common/crypto.h"
#include "common/uuid.h"

/* Sixteen bytes are an id. */
static void print_bytes(const ProtobufCBinaryData *bytes, struct buf *out)
{
    struct uuid id;
    char text[UUID_TEXT];
    buf_printf(out, "\"");
    if (bytes->len == sizeof id) {
        memcpy(&id, bytes->data, sizeof id);
        buf_printf(out, "%s", uuid_print(id, text));
    } else if (bytes->len) {
        buf_put_base64(out, bytes->data, bytes->len);
    }
    buf_printf(out, "\"");
}

static void print_value(ProtobufCType type, const void *items, size_t i, struct buf *out)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32: buf_printf(out, "%d", ((const int32_t *)items)[i]); break;
    case PROTOBUF_C_TYPE_UINT32: buf_printf(out, "%u", ((const uint32_t *)items)[i]); break;
    case PROTOBUF_C_TYPE_INT64: buf_printf(out, "%lld", (long long)((const int64_t *)items)[i]); break;
    case PROTOBUF_C_TYPE_BOOL:
        buf_printf(out, ((const protobuf_c_boolean *)items)[i] ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_STRING: buf_put_json(out, str_of(((char *const *)items)[i])); break;
    case PROTOBUF_C_TYPE_BYTES: print_bytes((const ProtobufCBinaryData *)items + i, out); break;
    case PROTOBUF_C_TYPE_MESSAGE: meta_print_message(((ProtobufCMessage *const *)items)[i], out); break;
    default: buf_printf(out, "\"(unsupported field type)\"");
    }
}

static void print_list(ProtobufCType type, const void *items, size_t count, struct buf *out)
{
    buf_printf(out, "[");
    for (size_t i = 0; i < count; i++) {
        buf_printf(out, i ? "," : "");
        print_value(type, items, i, out);
    }
    buf_printf(out, "]");
}

void meta_print_message(const ProtobufCMessage *message, struct buf *out)
{
    const char *comma = "";
    buf_printf(out, "{");
    for (unsigned i = 0; message && i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        const void *at = (const char *)message + field->offset;
        const void *quantifier = (const char *)message + field->quantifier_offset;
        if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) && *(const uint32_t *)quantifier != field->id)
            continue;
        buf_printf(out, "%s\"%s\":", comma, field->name);
        comma = ",";
        if (field->label == PROTOBUF_C_LABEL_REPEATED)
            print_list(field->type, *(void *const *)at, *(const size_t *)quantifier, out);
        else
            print_value(field->type, at, 0, out);
    }
    buf_printf(out, "}");
}
