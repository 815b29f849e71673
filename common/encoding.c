/* encoding.c - see encoding.h. */
#include "common/encoding.h"

#include "common/check.h"
#include "common/utf8.h"

enum { BYTE_ORDER_MARK = 0xfeff, CODE_MAX = 0x10ffff };
enum { HIGH_SURROGATES = 0xd800, LOW_SURROGATES = 0xdc00, SURROGATES_END = 0xe000 };

uint32_t encoding_unit(const char *at, struct encoding encoding)
{
    uint32_t unit = 0;
    for (int32_t i = 0; i < encoding.unit_size; i++)
        unit = unit << 8 | (uint8_t)at[encoding.big_endian ? i : encoding.unit_size - 1 - i];
    return unit;
}

/* The unit at the byte `pos`, or 0 beyond the end. */
static uint32_t unit_at(struct str bytes, int32_t pos, struct encoding encoding)
{
    return bytes.size - pos >= encoding.unit_size ? encoding_unit(bytes.data + pos, encoding) : 0;
}

bool encoding_is_ascii_text(uint32_t unit)
{
    return unit < 0x7f && (unit >= ' ' || unit == '\t' || unit == '\n' || unit == '\r');
}

uint32_t encoding_join_surrogates(uint32_t high, uint32_t low)
{
    bool is_pair =
        high >= HIGH_SURROGATES && high < LOW_SURROGATES && low >= LOW_SURROGATES && low < SURROGATES_END;
    return is_pair ? 0x10000 + ((high & 0x3ff) << 10 | (low & 0x3ff)) : 0;
}

struct str encoding_skip_mark(struct str utf8)
{
    return utf8.size >= 3 && memcmp(utf8.data, "\xef\xbb\xbf", 3) == 0 ? str_after(utf8, 3) : utf8;
}

struct encoding encoding_of_mark(struct str bytes)
{
    /* UTF-32 comes first, because its little-endian mark begins with that of UTF-16. */
    static const struct encoding wide[] = {{4, false}, {4, true}, {2, false}, {2, true}};
    for (size_t i = 0; i < countof(wide); i++)
        if (unit_at(bytes, 0, wide[i]) == BYTE_ORDER_MARK)
            return wide[i];
    return (struct encoding){1, false};
}

int32_t encoding_decode_valid(struct str bytes, struct encoding encoding, struct buf *out)
{
    int32_t pos = 0, size = encoding.unit_size;
    verify(size == 2 || size == 4);

    while (bytes.size - pos >= size) {
        uint32_t unit = unit_at(bytes, pos, encoding);
        uint32_t pair = size == 2 ? encoding_join_surrogates(unit, unit_at(bytes, pos + 2, encoding)) : 0;
        bool is_character = unit < HIGH_SURROGATES || (unit >= SURROGATES_END && unit <= CODE_MAX);
        if (!pair && !is_character)
            break;

        utf8_put(out, pair ? pair : unit);
        pos += pair ? 2 * size : size;
    }
    return pos;
}

void encoding_decode(struct str file, struct buf *out)
{
    struct encoding encoding = encoding_of_mark(file);
    struct str bytes =
        encoding.unit_size == 1 ? encoding_skip_mark(file) : str_after(file, encoding.unit_size);
    if (encoding.unit_size == 1) {
        if (bytes.size > 0)
            buf_put(out, bytes.data, (size_t)bytes.size);
        return;
    }

    while (bytes.size >= encoding.unit_size) {
        int32_t size = encoding_decode_valid(bytes, encoding, out);
        if (size == 0)
            utf8_put(out, ENCODING_REPLACEMENT);
        bytes = str_after(bytes, size ? size : encoding.unit_size);
    }
}

/* ASCII that was appended to a UTF-16 file decodes as Chinese characters, but ends with a plain LF. */
static bool ends_in_ascii(struct str file)
{
    enum { EVIDENCE_SIZE = 8 };
    int32_t size = 0;
    while (size < file.size && encoding_is_ascii_text((uint8_t)file.data[file.size - 1 - size]))
        size++;
    return size >= EVIDENCE_SIZE && file.data[file.size - 1] == '\n';
}

enum err encoding_check(struct str file, struct buf *why)
{
    struct encoding encoding = encoding_of_mark(file);
    int32_t size = encoding.unit_size, line = 1;
    bool follows_nul = false; /* NULs after the last line are padding, and hide nothing. */

    for (int32_t pos = 0; file.size - pos >= size; pos += size) {
        uint32_t unit = unit_at(file, pos, encoding);
        if (unit && follows_nul) {
            buf_printf(
                why,
                "line %d has a NUL byte, so it is not text, or it is UTF-16 without a byte order mark, "
                "as PowerShell's >> appends it; save the file as UTF-8",
                line);
            return ERR_INVALID;
        }
        follows_nul = !unit;
        line += unit == '\n' || (unit == '\r' && unit_at(file, pos + size, encoding) != '\n');
    }

    if (size == 1 || (file.size % size == 0 && !ends_in_ascii(file)))
        return OK;
    buf_printf(
        why,
        "line %d: the file starts in the encoding UTF-%d but does not end in it; save all of it as UTF-8",
        line, 8 * size);
    return ERR_INVALID;
}
