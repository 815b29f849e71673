/* spaces.c - see spaces.h. */
#include "common/spaces.h"

#include "common/utf8.h"

size_t unicode_space_size(const char *at)
{
    struct str text = {at, (int32_t)strnlen(at, 4)};
    if (text.size < 2 || utf8_size(text) < 2)
        return 0;

    uint32_t code = utf8_code(text);
    bool is_space = code == 0xa0 || (code >= 0x2000 && code <= 0x200d) || code == 0x202f || code == 0x205f ||
                    code == 0x2060 || code == 0x3000 || code == 0xfeff;
    return is_space ? (size_t)utf8_size(text) : 0;
}

bool is_typographic_quote(const char *at)
{
    return strncmp(at, "\xe2\x80", 2) == 0 && (uint8_t)at[2] >= 0x98 && (uint8_t)at[2] <= 0x9f;
}

int32_t size_without_spaces(struct str text)
{
    int32_t kept = 0;
    for (int32_t at = 0; at < text.size;) {
        int32_t size = (int32_t)unicode_space_size(text.data + at);
        if (size == 0 && text.data[at] != ' ' && text.data[at] != '\t')
            kept = at + 1;
        at += size ? size : 1;
    }
    return kept;
}
