/* shell_word.c - see shell_word.h. */
#include "common/shell_word.h"

#include "common/printable.h"

#define PLAIN "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/._-+:@"

static bool is_plain(struct str text)
{
    for (int32_t i = 0; i < text.size; i++)
        if (!memchr(PLAIN, text.data[i], sizeof PLAIN - 1))
            return false;
    return text.size > 0;
}

/* Only $'...' has escapes, so each unprintable character stands in one of those. */
static void put_quoted(struct buf *out, struct str text)
{
    buf_put_u8(out, '\'');
    while (text.size > 0) {
        int32_t size = printable_size(text);
        if (size == 0) {
            buf_printf(out, "'$'");
            size = printable_put_escape(out, text);
            buf_printf(out, "''");
        } else if (text.data[0] == '\'') {
            buf_printf(out, "'\\''");
        } else {
            buf_put(out, text.data, (size_t)size);
        }
        text = (struct str){text.data + size, text.size - size};
    }
    buf_put_u8(out, '\'');
}

const char *shell_word(struct arena *arena, struct str text)
{
    struct buf quoted = {0};
    if (is_plain(text))
        return arena_printf(arena, "%.*s", STR_ARG(text)).data;

    put_quoted(&quoted, text);
    struct str word = arena_printf(arena, "%.*s", (int)quoted.size, (const char *)quoted.data);
    buf_free(&quoted);
    return word.data;
}

const char *shell_operand(struct arena *arena, struct str text)
{
    bool is_like_option = text.size > 0 && text.data[0] == '-';
    return arena_printf(arena, "%s%s", is_like_option ? "-- " : "", shell_word(arena, text)).data;
}
