/* utf8.c - see utf8.h. */
#include "common/utf8.h"

int32_t utf8_size(struct str text)
{
    const uint8_t *at = (const uint8_t *)text.data;
    int32_t size = *at < 0x80                  ? 1
                   : *at >= 0xc2 && *at < 0xe0 ? 2
                   : (*at & 0xf0) == 0xe0      ? 3
                   : *at >= 0xf0 && *at < 0xf5 ? 4
                                               : 0;
    if (size > text.size)
        return 0;
    for (int32_t i = 1; i < size; i++)
        if ((at[i] & 0xc0) != 0x80)
            return 0;
    bool overlong = (*at == 0xe0 && at[1] < 0xa0) || (*at == 0xf0 && at[1] < 0x90);
    bool beyond = (*at == 0xed && at[1] >= 0xa0) || (*at == 0xf4 && at[1] >= 0x90);
    return size > 1 && (overlong || beyond) ? 0 : size;
}

uint32_t utf8_code(struct str text)
{
    int32_t size = utf8_size(text);
    uint32_t code = (uint8_t)text.data[0];
    if (size > 1)
        code &= 0xffU >> (size + 1);
    for (int32_t i = 1; i < size; i++)
        code = code << 6 | ((uint8_t)text.data[i] & 0x3fU);
    return code;
}

struct str utf8_front(struct str text, int32_t most)
{
    if (text.size <= most)
        return text;
    while (most > 0 && (text.data[most] & 0xc0) == 0x80)
        most--;
    return (struct str){text.data, most};
}

void utf8_put(struct buf *out, uint32_t code)
{
    static const uint8_t first[] = {0, 0xc0, 0xe0, 0xf0};
    if (code >= 0xd800 && code < 0xe000)
        code = '?';
    int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    buf_put_u8(out, (uint8_t)(first[more] | code >> 6 * more));
    while (more--)
        buf_put_u8(out, (uint8_t)(0x80 | (code >> 6 * more & 63)));
}

int32_t utf8_valid_size(struct str text)
{
    int32_t pos = 0;
    while (pos < text.size) {
        uint64_t word = UINT64_MAX;
        if (text.size - pos >= (int32_t)sizeof word)
            memcpy(&word, text.data + pos, sizeof word);

        int32_t size = 1;
        if (!(word & UINT64_C(0x8080808080808080)))
            size = sizeof word;
        else if (text.data[pos] & 0x80)
            size = utf8_size((struct str){text.data + pos, text.size - pos});
        if (!size)
            break;
        pos += size;
    }
    return pos;
}
