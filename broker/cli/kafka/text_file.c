/* text_file.c - see text_file.h. */
#include "broker/cli/kafka/text_file.h"

#include "common/utf8.h"

#include <errno.h>
#include <stdio.h>

enum { BYTE_ORDER_MARK = 0xfeff, REPLACEMENT_CHARACTER = 0xfffd, CHUNK_SIZE = 64 * 1024 };

struct encoding {
    int32_t unit_size;
    bool big_endian;
};

static uint32_t unit_at(struct str bytes, int32_t pos, struct encoding encoding)
{
    uint32_t unit = 0;
    for (int32_t i = 0; i < encoding.unit_size; i++)
        unit = unit << 8 | (uint8_t)bytes.data[pos + (encoding.big_endian ? i : encoding.unit_size - 1 - i)];
    return unit;
}

static struct encoding detect(struct str bytes)
{
    static const struct encoding wide[] = {{4, false}, {4, true}, {2, false}, {2, true}};
    for (size_t i = 0; i < countof(wide); i++) {
        uint32_t first = bytes.size >= wide[i].unit_size ? unit_at(bytes, 0, wide[i]) : 0;
        if (first == BYTE_ORDER_MARK || (first > 0 && first < 0x80))
            return wide[i];
    }
    return (struct encoding){1, false};
}

static void put_wide(struct buf *out, struct str bytes, struct encoding encoding)
{
    int32_t pos = 0, size = encoding.unit_size;
    for (; bytes.size - pos >= size; pos += size) {
        uint32_t code = unit_at(bytes, pos, encoding);
        uint32_t next = size == 2 && bytes.size - pos >= 4 ? unit_at(bytes, pos + 2, encoding) : 0;
        if (code >> 10 == 0xd800 >> 10 && next >> 10 == 0xdc00 >> 10) {
            code = 0x10000 + ((code & 0x3ff) << 10 | (next & 0x3ff));
            pos += size;
        }
        utf8_put(out, code <= 0x10ffff ? code : REPLACEMENT_CHARACTER);
    }
    if (pos < bytes.size)
        utf8_put(out, REPLACEMENT_CHARACTER);
}

struct str text_file_decode(struct arena *arena, struct str bytes)
{
    struct buf decoded = {0};
    struct encoding encoding = detect(bytes);
    struct str text = bytes.size > 0 ? bytes : STR("");
    if (encoding.unit_size > 1) {
        put_wide(&decoded, bytes, encoding);
        text = (struct str){(const char *)decoded.data, (int32_t)decoded.size};
    }
    if (text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0)
        text = (struct str){text.data + 3, text.size - 3};
    text = arena_str(arena, text);
    buf_free(&decoded);
    return text;
}

bool text_file_read(const char *path, struct arena *arena, struct str *text, struct buf *why)
{
    struct buf bytes = {0};
    FILE *file = fopen(path, "re");
    if (!file) {
        buf_printf(why, "%s", strerror(errno));
        return false;
    }
    while (!feof(file) && !ferror(file) && bytes.size <= TEXT_FILE_SIZE_MAX) {
        buf_reserve(&bytes, CHUNK_SIZE);
        bytes.size += fread(bytes.data + bytes.size, 1, CHUNK_SIZE, file);
    }
    bool complete = !ferror(file) && bytes.size <= TEXT_FILE_SIZE_MAX;
    if (complete)
        *text = text_file_decode(arena, (struct str){(const char *)bytes.data, (int32_t)bytes.size});
    else if (ferror(file))
        buf_printf(why, "%s", strerror(errno));
    else
        buf_printf(why, "it is larger than %d MiB", TEXT_FILE_SIZE_MAX >> 20);
    fclose(file);
    buf_free(&bytes);
    return complete;
}
