/* text_file.c - see text_file.h. */
#include "broker/tools/cli/text_file.h"

#include "common/encoding.h"
#include "common/utf8.h"

#include <errno.h>
#include <stdio.h>

enum { CHUNK_SIZE = 64 * 1024 };

struct str text_file_decode(struct arena *arena, struct str bytes)
{
    struct buf decoded = {0};
    struct encoding encoding = encoding_detect(bytes, ENCODING_ONE_ASCII);
    encoding_decode(bytes, encoding, &decoded);
    if (bytes.size % encoding.unit_size)
        utf8_put(&decoded, ENCODING_REPLACEMENT);

    struct str text = {decoded.size ? (const char *)decoded.data : "", (int32_t)decoded.size};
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
