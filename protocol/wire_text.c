/* wire_text.c - texts with a NUL inside, or with bytes that are no UTF-8; see wire.h. */
#include "common/utf8.h"
#include "protocol/wire.h"

enum { NUL_LEAD = 0xc0, NUL_TAIL = 0x80 };

static bool is_plain(struct str text)
{
    const uint64_t ones = 0x0101010101010101;
    int32_t i = 0;

    /* A byte that is 0, or beyond ASCII, has its high bit set before or after 1 is subtracted. */
    for (uint64_t word; i + (int32_t)sizeof word <= text.size; i += (int32_t)sizeof word) {
        memcpy(&word, text.data + i, sizeof word);
        if ((word | (word - ones)) & ones << 7)
            return false;
    }

    for (; i < text.size; i++)
        if ((int8_t)text.data[i] <= 0)
            return false;
    return true;
}

/* Writes it as it is kept, unless `to` is NULL, and yields that size. */
static int32_t spell(struct str text, struct str stand_in, char *to)
{
    const struct str nul = STR("\xc0\x80");
    int32_t size = 0;
    for (int32_t at = 0, taken; at < text.size; at += taken ? taken : 1) {
        struct str rest = {text.data + at, text.size - at};
        taken = rest.size >= 2 && memcmp(rest.data, nul.data, 2) == 0 ? 2 : utf8_size(rest);
        struct str one = !taken ? stand_in : *rest.data ? (struct str){rest.data, taken} : nul;
        if (to)
            memcpy(to + size, one.data, (size_t)one.size);
        size += one.size;
    }
    return size;
}

bool wire_take_text(struct arena *arena, struct str *text)
{
    if (is_plain(*text))
        return true;
    struct str stand_in = STR("\xef\xbf\xbd");
    int32_t size = spell(*text, stand_in, NULL);
    if (size == text->size)
        return true;
    if (size > INT16_MAX) { /* What an older version has stored has to stay readable. */
        stand_in = STR("?");
        size = spell(*text, stand_in, NULL);
    }
    char *data = size > INT16_MAX ? NULL : arena_try(arena, (size_t)size);
    if (!data)
        return false;
    *text = (struct str){data, spell(*text, stand_in, data)};
    return true;
}

/* What comes before the next one; all, if there is none. */
static int32_t next_nul(struct str text)
{
    for (int32_t i = 0; i + 1 < text.size; i++) {
        const char *lead = memchr(text.data + i, NUL_LEAD, (size_t)(text.size - i - 1));
        if (!lead)
            break;
        i = (int32_t)(lead - text.data);
        if ((uint8_t)lead[1] == NUL_TAIL)
            return i;
    }
    return text.size;
}

int32_t wire_text_size(struct str text)
{
    int32_t size = text.size, before;
    while (text.size > 0 && (before = next_nul(text)) < text.size) {
        size--;
        text = str_after(text, before + 2);
    }
    return size;
}

void wire_put_text(struct buf *out, struct str text)
{
    while (text.size > 0) {
        int32_t before = next_nul(text);
        buf_put(out, text.data, (size_t)before);
        if (before == text.size)
            return;
        buf_put_u8(out, 0);
        text = str_after(text, before + 2);
    }
}
