/* text_file.c - see text_file.h. */
#include "broker/tools/cli/text_file.h"

#include "common/encoding.h"

#include <errno.h>
#include <stdio.h>

enum { CHUNK_SIZE = 64 * 1024 };

struct str text_file_decode(struct arena *arena, struct str bytes)
{
    struct buf decoded = {0};
    encoding_decode(bytes, &decoded);
    struct str text = arena_str(arena, buf_text(&decoded));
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

    bool is_read = false;
    if (ferror(file))
        buf_printf(why, "%s", strerror(errno));
    else if (bytes.size > TEXT_FILE_SIZE_MAX)
        buf_printf(why, "it is larger than %d MiB", TEXT_FILE_SIZE_MAX >> 20);
    else
        is_read = !encoding_check(buf_text(&bytes), why);

    if (is_read)
        *text = text_file_decode(arena, buf_text(&bytes));
    fclose(file);
    buf_free(&bytes);
    return is_read;
}
