/*
 * schema_id.h - how a record names its schema.
 *
 * Either its key or value begins with the byte 0 and a big-endian id, or the header __key_schema_id or
 * __value_schema_id holds the byte 1 and a GUID (or the byte 0 and an id). Protobuf's message indexes follow
 * the id or the GUID. The last such header counts, and takes precedence. PURE.
 */
#ifndef BROKER_SCHEMA_SCHEMA_ID_H
#define BROKER_SCHEMA_SCHEMA_ID_H

#include "common/buf.h"

#define SCHEMA_KEY_HEADER "__key_schema_id"
#define SCHEMA_VALUE_HEADER "__value_schema_id"

enum { SCHEMA_GUID_SIZE = 16, SCHEMA_GUID_TEXT_SIZE = 37, SCHEMA_ID_SIZE = 5 };

struct schema_id {
    bool is_guid;
    int32_t id;
    uint8_t guid[SCHEMA_GUID_SIZE];
    struct str rest; /* What follows the id or the GUID. */
};

/* Reads the start of a key, a value or one of the two headers. false: it names no schema. */
static inline bool schema_id_read(struct str bytes, struct schema_id *id)
{
    id->is_guid = bytes.size > SCHEMA_GUID_SIZE && bytes.data[0] == 1;
    if (!id->is_guid && (bytes.size < SCHEMA_ID_SIZE || bytes.data[0] != 0))
        return false;

    int32_t size = id->is_guid ? 1 + SCHEMA_GUID_SIZE : SCHEMA_ID_SIZE;
    id->id = id->is_guid ? -1 : (int32_t)get_be32(bytes.data + 1);
    if (id->is_guid)
        memcpy(id->guid, bytes.data + 1, SCHEMA_GUID_SIZE);
    id->rest = (struct str){bytes.data + size, bytes.size - size};
    return true;
}

/* In lower case with four dashes, as the REST API has it. */
static inline void schema_guid_print(const uint8_t guid[SCHEMA_GUID_SIZE], char text[SCHEMA_GUID_TEXT_SIZE])
{
    for (int i = 0; i < SCHEMA_GUID_SIZE; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10)
            *text++ = '-';
        *text++ = "0123456789abcdef"[guid[i] >> 4];
        *text++ = "0123456789abcdef"[guid[i] & 15];
    }
    *text = '\0';
}

#endif
