/* consumer_protocol.c - see consumer_protocol.h. */
#include "broker/coordinators/group/consumer_protocol.h"

static const void *read_up_to(const struct wire_message *type, int16_t version_max, struct bytes bytes,
                              struct arena *arena)
{
    struct cursor in = cursor_of(bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
    int16_t version = (int16_t)cursor_u16(&in);
    void *body;
    version = version > version_max ? version_max : version;
    return in.bad || version < 0 || wire_decode_part(type, version, &in, arena, &body) ? NULL : body;
}

const struct consumer_protocol_subscription *consumer_subscription_read(struct bytes bytes,
                                                                        struct arena *arena)
{
    const struct wire_message *type = &consumer_protocol_subscription_message;
    const void *body = read_up_to(type, type->max_version, bytes, arena);
    return body ? body : read_up_to(type, 0, bytes, arena); /* kafka-go says 1, and writes what 0 has. */
}

const struct consumer_protocol_assignment *consumer_assignment_read(struct bytes bytes, struct arena *arena)
{
    const struct wire_message *type = &consumer_protocol_assignment_message;
    return read_up_to(type, type->max_version, bytes, arena);
}
