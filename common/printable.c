/* printable.c - see printable.h. */
#include "common/printable.h"

#include "common/utf8.h"

enum { NOT_UTF8 = -1, REPLACEMENT_CHARACTER = 0xfffd };

/* Returns the code point of the first character, or NOT_UTF8 for a single byte. */
static int32_t decode(struct str text, int32_t *size)
{
    const uint8_t *bytes = (const uint8_t *)text.data;
    if (text.size >= 2 && bytes[0] == 0xc0 && bytes[1] == 0x80) { /* NUL, as protocol/wire.h keeps it. */
        *size = 2;
        return 0;
    }
    *size = utf8_size(text);
    if (*size == 0) {
        *size = 1;
        return NOT_UTF8;
    }
    int32_t code = *size == 1 ? bytes[0] : bytes[0] & (0x7f >> *size);
    for (int32_t i = 1; i < *size; i++)
        code = code << 6 | (bytes[i] & 0x3f);
    return code;
}

int32_t printable_size(struct str text)
{
    if (*text.data >= ' ' && *text.data <= '~')
        return 1;
    int32_t size, code = decode(text, &size);
    bool unprintable = code < 0xa0 || code == 0x61c || code == 0x200e || code == 0x200f ||
                       (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
    return unprintable ? 0 : size;
}

int32_t printable_put_escape(struct buf *out, struct str text)
{
    int32_t size, code = decode(text, &size);
    if (code == '\n' || code == '\r' || code == '\t')
        buf_printf(out, "\\%c", code == '\n' ? 'n' : code == '\r' ? 'r' : 't');
    else if (code < 0x80)
        buf_printf(out, "\\x%02x", code == NOT_UTF8 ? (uint8_t)*text.data : code);
    else
        buf_printf(out, "\\u%04x", code);
    return size;
}

/* Without buf_printf(): a page of records can have millions of them. */
static int32_t put_json_escape(struct buf *out, struct str text)
{
    int32_t size, code = decode(text, &size);
    code = code == NOT_UTF8 ? REPLACEMENT_CHARACTER : code;
    bool is_short = code == '"' || code == '\\';
    buf_put_u8(out, '\\');
    buf_put_u8(out, is_short ? (uint8_t)code : 'u');
    for (int shift = 12; shift >= 0 && !is_short; shift -= 4)
        buf_put_u8(out, (uint8_t) "0123456789abcdef"[code >> shift & 15]);
    return size;
}

enum style { STYLE_FIELD, STYLE_LINES, STYLE_JSON };

/* Bytes of the first character if this style leaves it as it is; otherwise 0. */
static int32_t kept_size(struct str text, enum style style)
{
    if (style == STYLE_LINES && (*text.data == '\n' || *text.data == '\t'))
        return 1;
    if (style == STYLE_JSON && (*text.data == '"' || *text.data == '\\'))
        return 0;
    return printable_size(text);
}

static void put(struct buf *out, struct str text, enum style style)
{
    while (text.size > 0) {
        int32_t kept = 0;
        for (int32_t size; kept < text.size && (size = kept_size(str_after(text, kept), style)) > 0;)
            kept += size;
        if (kept > 0)
            buf_put(out, text.data, (size_t)kept);
        else
            kept = style == STYLE_JSON ? put_json_escape(out, text) : printable_put_escape(out, text);
        text = str_after(text, kept);
    }
}

void printable_put(struct buf *out, struct str text)
{
    put(out, text, STYLE_FIELD);
}

void printable_put_lines(struct buf *out, struct str text)
{
    put(out, text, STYLE_LINES);
}

void printable_put_json(struct buf *out, struct str text)
{
    if (text.size < 0) {
        buf_put(out, "null", 4);
        return;
    }
    buf_put_u8(out, '"');
    put(out, text, STYLE_JSON);
    buf_put_u8(out, '"');
}
