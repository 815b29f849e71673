/* properties.c - see properties.h. */
#include "common/properties.h"

#include "common/check.h"
#include "common/encoding.h"
#include "common/spaces.h"
#include "common/utf8.h"

#include <ctype.h>

/* ---- encodings ---- */

void properties_init(struct properties *reader, struct str file)
{
    *reader = (struct properties){.line = 1};
    struct buf decoded = {0};
    encoding_decode(file, &decoded);

    /* utf8_code() reads a byte that is not UTF-8 as ISO 8859-1. */
    for (struct str rest = buf_text(&decoded); rest.size > 0;) {
        int32_t size = utf8_size(rest);
        utf8_put(&reader->text, utf8_code(rest));
        rest = str_after(rest, size ? size : 1);
    }
    buf_put_u8(&reader->text, 0);
    buf_free(&decoded);
}

void properties_deinit(struct properties *reader)
{
    buf_free(&reader->text);
    buf_free(&reader->joined);
    buf_free(&reader->name);
    buf_free(&reader->value);
}

/* ---- lines ---- */

static const char *skip_blanks(const char *at)
{
    for (size_t size = 1; size; at += size)
        size = strspn(at, " \t\f") + unicode_space_size(at + strspn(at, " \t\f"));
    return at;
}

/* Editors show U+2028 and U+2029 as line breaks, so what follows one in a comment is a line of its own. */
static bool end_comment(struct properties *reader, const char *at, const char *end)
{
    for (; end - at >= 3; at++)
        if (memcmp(at, "\xe2\x80\xa8", 3) == 0 || memcmp(at, "\xe2\x80\xa9", 3) == 0) {
            reader->pos = (size_t)(at + 3 - (const char *)reader->text.data);
            return true;
        }
    return false;
}

/* The next line of the file, without its leading blanks and its CR, LF or CRLF. */
static struct str take_line(struct properties *reader)
{
    verify(reader->pos < reader->text.size);
    const char *text = (const char *)reader->text.data, *start = text + reader->pos;
    /* A mark is not only in line 1: files get concatenated. */
    start = encoding_skip_mark((struct str){start, (int32_t)(reader->text.size - reader->pos)}).data;
    start = skip_blanks(start);
    const char *end = start + strcspn(start, "\r\n");
    if (!reader->joined.size && *start == '#' && end_comment(reader, start, end))
        return (struct str){start, 1};
    reader->pos = (size_t)(end - text) + (*end != '\0') + (end[0] == '\r' && end[1] == '\n');
    reader->line += *end != '\0';
    verify(reader->pos < reader->text.size);
    return (struct str){start, (int32_t)(end - start)};
}

static bool is_continued(struct str line)
{
    int32_t backslashes = 0;
    while (backslashes < line.size && line.data[line.size - 1 - backslashes] == '\\')
        backslashes++;
    return backslashes % 2 == 1;
}

/* Joins the lines of the next property into `joined`, and returns the number of the first. 0: none is left.
 */
static int32_t join_lines(struct properties *reader)
{
    int32_t first = 0;
    reader->joined.size = 0;
    while (reader->text.data[reader->pos]) {
        first = reader->joined.size ? first : reader->line;
        struct str line = take_line(reader);
        if (!reader->joined.size && (line.size == 0 || line.data[0] == '#' || line.data[0] == '!'))
            continue;
        bool continued = is_continued(line);
        buf_put(&reader->joined, line.data, (size_t)(line.size - continued));
        if (!continued)
            break;
    }
    return reader->joined.size ? first : 0;
}

/* ---- keys and values ---- */

/* \uXXXX */
static bool read_code_unit(const char *at, uint32_t *unit)
{
    static const char digits[] = "0123456789abcdef";
    *unit = 0;
    if (at[0] != '\\' || at[1] != 'u')
        return false;
    for (int i = 2; i < 6; i++) {
        const char *digit = at[i] ? strchr(digits, tolower((unsigned char)at[i])) : NULL;
        if (!digit)
            return false;
        *unit = *unit << 4 | (uint32_t)(digit - digits);
    }
    return true;
}

/* Decodes the escape that starts at the backslash `at`, and returns what follows it. */
static const char *read_escape(const char *at, struct buf *out)
{
    static const char letters[] = "tnrf", meanings[] = "\t\n\r\f";
    uint32_t high, low;
    if (read_code_unit(at, &high)) {
        uint32_t pair = read_code_unit(at + 6, &low) ? encoding_join_surrogates(high, low) : 0;
        utf8_put(out, pair ? pair : high);
        return at + (pair ? 12 : 6);
    }
    if (!at[1])
        return at + 1;
    const char *letter = strchr(letters, at[1]);
    buf_put_u8(out, (uint8_t)(letter ? meanings[letter - letters] : at[1]));
    return at + 2;
}

/* Reads up to the first of `stops` that is not escaped, and moves `*at` there. */
static struct str read_part(const char **at, const char *stops, struct buf *out)
{
    out->size = 0;
    while (**at && !strchr(stops, **at) && !(*stops && unicode_space_size(*at))) {
        if (**at == '\\')
            *at = read_escape(*at, out);
        else
            buf_put_u8(out, (uint8_t) * (*at)++);
    }
    buf_put_u8(out, 0);
    return (struct str){(const char *)out->data, (int32_t)out->size - 1};
}

/* With a no-break space as its separator, the first equals sign of that line is one of the value's. */
static bool has_jaas_value(const char *line, const char *end)
{
    const char *module = strstr(line, "LoginModule");
    return module && module < end;
}

/*
 * A key that an equals sign follows loses the spaces and typographic quotes in it, and a full-width equals
 * sign is a plain one. Otherwise a config for security would be an unknown one, and ignored.
 */
static void clean_key(char *line)
{
    static const char wide_equals[] = "\xef\xbc\x9d";
    char *end = line + strcspn(line, "=: \t\f\\\""), *wide = strstr(line, wide_equals);
    if (wide && wide < end) {
        memcpy(wide, "=  ", sizeof wide_equals - 1);
        end = wide;
    }
    if (*skip_blanks(end) != '=' || has_jaas_value(line, end))
        return;

    char *kept = line;
    for (char *at = line; at < end;) {
        size_t size = is_typographic_quote(at) ? 3 : unicode_space_size(at);
        if (!size)
            *kept++ = *at;
        at += size ? size : 1;
    }
    memset(kept, ' ', (size_t)(end - kept));
}

/* A node may have created a directory with such a space in its name, and has to find it again. */
static void drop_pasted_spaces(struct properties *reader, struct str name, const char *value)
{
    struct str text = {value, (int32_t)strlen(value)};
    int32_t size = size_without_spaces(text);
    bool is_directory = text_ends_with(name.data, ".dir") || text_ends_with(name.data, ".dirs");
    if (!is_directory && size < properties_trim(text).size && (size == 0 || value[size - 1] != '\\'))
        reader->joined.data[value - (const char *)reader->joined.data + size] = 0;
}

bool properties_next(struct properties *reader, struct property *property)
{
    property->line = join_lines(reader);
    if (!property->line)
        return false;
    buf_put_u8(&reader->joined, 0);
    clean_key((char *)reader->joined.data);
    const char *at = (const char *)reader->joined.data;
    property->name = properties_trim(read_part(&at, "=: \t\f", &reader->name));
    at = skip_blanks(at);
    if (*at == '=' || *at == ':')
        at = skip_blanks(at + 1);
    drop_pasted_spaces(reader, property->name, at);
    property->value = read_part(&at, "", &reader->value);
    return true;
}

struct str properties_trim(struct str value)
{
    while (value.size > 0 && isspace((unsigned char)value.data[value.size - 1]))
        value.size--;
    return value;
}

enum err properties_parse(struct str text, enum err (*each)(void *context, struct str name, struct str value),
                          void *context)
{
    struct properties reader;
    struct property property;
    enum err err = OK;
    properties_init(&reader, text);
    while (!err && properties_next(&reader, &property))
        err = each(context, property.name, property.value);
    properties_deinit(&reader);
    return err;
}
