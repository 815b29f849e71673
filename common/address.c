/* address.c - see address.h. */
#include "common/address.h"

#include <ctype.h>
#include <stdio.h>

static int parse_v4(const char *text, const char *end, uint8_t bytes[4])
{
    int count = 0;
    for (const char *at = text; at < end; at++) {
        int value = 0, digits = 0;
        for (; at < end && *at >= '0' && *at <= '9' && digits < 3; at++, digits++)
            value = value * 10 + (*at - '0');
        if (digits == 0 || value > 255 || count == 4 || (at < end && (*at != '.' || at + 1 == end)))
            return 0;
        bytes[count++] = (uint8_t)value;
    }
    return count == 4 ? 4 : 0;
}

/* Groups of four digits, of which one run of zeros may be left out as "::". */
static int parse_v6(const char *text, const char *end, uint8_t bytes[16])
{
    int count = 0, gap = -1;
    const char *at = text;
    while (at < end && count < 16) {
        if (end - at >= 2 && at[0] == ':' && at[1] == ':' && gap < 0) {
            gap = count;
            at += 2;
            continue;
        }
        if (count > 0 && gap != count && *at++ != ':')
            return 0;
        int value = 0, digits = 0;
        for (; at < end && hex_digit_value(*at) >= 0 && digits < 4; at++, digits++)
            value = value * 16 + hex_digit_value(*at);
        if (digits == 0)
            return 0;
        bytes[count++] = (uint8_t)(value >> 8);
        bytes[count++] = (uint8_t)value;
    }
    if (at != end || (gap < 0 && count != 16) || (gap >= 0 && count == 16))
        return 0;
    if (gap >= 0) {
        memmove(bytes + 16 - (count - gap), bytes + gap, (size_t)(count - gap));
        memset(bytes + gap, 0, (size_t)(16 - count));
    }
    return 16;
}

struct address address_parse(struct str text)
{
    struct address address = {0};
    if (str_empty(text))
        return address;
    const char *end = text.data + text.size;
    address.size = memchr(text.data, ':', (size_t)text.size) ? parse_v6(text.data, end, address.bytes)
                                                             : parse_v4(text.data, end, address.bytes);
    return address;
}

struct str address_print(const struct address *address, char text[ADDRESS_TEXT])
{
    const uint8_t *bytes = address->bytes;
    int size = 0;
    *text = '\0';
    if (address->size == 4)
        size = snprintf(text, ADDRESS_TEXT, "%d.%d.%d.%d", bytes[0], bytes[1], bytes[2], bytes[3]);
    for (int i = 0; i < 16 && address->size == 16; i += 2)
        size += snprintf(text + size, ADDRESS_TEXT - (size_t)size, "%s%x", i ? ":" : "",
                         bytes[i] << 8 | bytes[i + 1]);
    return (struct str){text, size};
}

struct str address_spell(struct str text, char out[ADDRESS_TEXT])
{
    struct address address = address_parse(text);
    return address_print(&address, out);
}

bool address_is_name(struct str name)
{
    bool letters = false;
    for (int32_t i = 0; i < name.size; i++) {
        unsigned char c = (unsigned char)name.data[i];
        if (!isalnum(c) && c != '.' && c != '-' && c != '_')
            return false;
        letters |= isalpha(c) != 0;
    }
    return letters && name.size <= 255;
}
