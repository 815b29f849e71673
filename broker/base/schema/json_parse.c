/*
 * json_parse.c - reads a JSON text (RFC 8259) into the tree of json_doc.h.
 *
 * The text is copied into the arena once, and the tree's strings and numbers stay in that copy: a string
 * never grows when its escapes are replaced. NUL bytes follow the copy. No token may contain one, so every
 * loop stops there without looking at the size.
 */
#include "broker/base/schema/json_doc.h"

#include "common/encoding.h"
#include "common/json_limit.h"
#include "common/utf8.h"
#include "common/vec.h"

#include <stdlib.h>

/* An object with at most FEW_MEMBERS is sorted by insertion, which is quicker than qsort() for those. */
enum { FEW_MEMBERS = 16, HEX_DIGITS = 4, ESCAPE_SIZE = 2 + HEX_DIGITS };
enum { HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATE_BITS = 10, FIRST_PAIR = 0x10000 };

struct parser {
    struct arena *arena;
    enum doc_syntax syntax;
    char *at;
    const char *end;

    VEC(struct doc) open; /* The items so far of all arrays and objects that have not ended. */
    int depth;
    int32_t value_count; /* As json_limit_is_exceeded() counts them. */

    struct doc_error *error;
    const char *error_at;
};

static bool read_value(struct parser *parser, struct doc *value);

static bool fail(struct parser *parser, enum doc_fault fault, const char *reason)
{
    *parser->error = (struct doc_error){.fault = fault, .reason = reason};
    parser->error_at = parser->at;
    return false;
}

/* The next character is not the expected one. `reason` applies unless there is a plainer explanation. */
static bool fail_here(struct parser *parser, const char *reason)
{
    if (parser->at >= parser->end)
        return fail(parser, DOC_CUT_OFF, "the text ends too early");
    if (!*parser->at)
        return fail(parser, DOC_MALFORMED, "there is a NUL byte");
    return fail(parser, DOC_MALFORMED, reason);
}

/* ---- white space ---- */

static bool skip_comment(struct parser *parser)
{
    if (parser->syntax != DOC_WITH_COMMENTS)
        return fail(parser, DOC_MALFORMED, "comments are not allowed");

    bool is_block = parser->at[1] == '*';
    for (char *at = parser->at + 2; at <= parser->end; at++) {
        bool ends_line = at == parser->end || *at == '\n' || *at == '\r';
        bool ends_block = at[0] == '*' && at[1] == '/';
        if (is_block ? ends_block : ends_line) {
            parser->at = is_block ? at + 2 : at;
            return true;
        }
    }
    return fail(parser, DOC_CUT_OFF, "a comment does not end");
}

static inline bool skip_space(struct parser *parser)
{
    for (;;) {
        char c = *parser->at;
        if (c == ' ' || c == '\n' || c == '\r' || c == '\t')
            parser->at++;
        else if (c != '/' || (parser->at[1] != '/' && parser->at[1] != '*'))
            return true;
        else if (!skip_comment(parser))
            return false;
    }
}

/* ---- strings ---- */

/* Whether the byte is ASCII, and stands for itself in a string. */
static bool is_plain(char c)
{
    return (signed char)c >= ' ' && c != '"' && c != '\\';
}

/* The same for eight bytes at once: a subtraction borrows from the top bit of a byte that is too small. */
static bool are_plain(const char *at)
{
    const uint64_t each = UINT64_MAX / UINT8_MAX, tops = each << 7;
    uint64_t word;
    memcpy(&word, at, sizeof word);

    uint64_t quotes = (word ^ each * '"') - each, backslashes = (word ^ each * '\\') - each;
    return !((word | (word - each * ' ') | quotes | backslashes) & tops);
}

/* Returns the UTF-16 code unit of an escape such as \u00e9, or -1 if there is none. */
static int32_t unit_at(const char *at)
{
    int32_t unit = 0;
    if (at[0] != '\\' || at[1] != 'u')
        return -1;

    for (int i = 2; i < ESCAPE_SIZE; i++) {
        int digit = hex_digit_value(at[i]);
        if (digit < 0)
            return -1;
        unit = unit << 4 | digit;
    }
    return unit;
}

static bool is_surrogate(int32_t unit, int32_t first)
{
    return unit >= first && unit < first + (1 << SURROGATE_BITS);
}

static bool read_unicode_escape(struct parser *parser, char **out)
{
    int32_t code = unit_at(parser->at);
    if (code < 0)
        return fail(parser, DOC_MALFORMED, "a string has an invalid escape");

    int32_t low = is_surrogate(code, HIGH_SURROGATE) ? unit_at(parser->at + ESCAPE_SIZE) : -1;
    if (is_surrogate(low, LOW_SURROGATE)) {
        code = FIRST_PAIR + ((code - HIGH_SURROGATE) << SURROGATE_BITS) + low - LOW_SURROGATE;
        parser->at += ESCAPE_SIZE;
    } else if (is_surrogate(code, HIGH_SURROGATE) || is_surrogate(code, LOW_SURROGATE)) {
        return fail(parser, DOC_MALFORMED, "a string has half of a surrogate pair");
    }

    /* The character is shorter than its escape, so this buffer never grows. */
    struct buf room = {.data = (uint8_t *)*out, .cap = ESCAPE_SIZE};
    utf8_put(&room, (uint32_t)code);
    *out += room.size;
    parser->at += ESCAPE_SIZE;
    return true;
}

static bool read_escape(struct parser *parser, char **out)
{
    static const char MEANINGS[UINT8_MAX + 1] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                                 ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    char meaning = MEANINGS[(uint8_t)parser->at[1]];
    if (meaning) {
        *(*out)++ = meaning;
        parser->at += 2;
        return true;
    }

    if (parser->at + 1 < parser->end)
        return read_unicode_escape(parser, out);
    parser->at++;
    return fail_here(parser, NULL);
}

static bool read_wide_character(struct parser *parser, char **out)
{
    if ((uint8_t)*parser->at < ' ')
        return fail_here(parser, "a string has a line break or another control character");

    int32_t size = utf8_size((struct str){parser->at, (int32_t)(parser->end - parser->at)});
    if (!size)
        return fail(parser, DOC_NOT_UTF8, "a string is not UTF-8");

    while (size--)
        *(*out)++ = *parser->at++;
    return true;
}

static bool read_string(struct parser *parser, struct str *text)
{
    char *first = parser->at + 1, *at = first;
    while (are_plain(at))
        at += sizeof(uint64_t);

    char *out = at;
    for (;;) {
        while (is_plain(*at))
            *out++ = *at++;
        if (*at == '"')
            break;

        parser->at = at;
        if (!(*at == '\\' ? read_escape(parser, &out) : read_wide_character(parser, &out)))
            return false;
        at = parser->at;
    }

    *out = '\0';
    *text = (struct str){first, (int32_t)(out - first)};
    parser->at = at + 1;
    return true;
}

/* ---- numbers and words ---- */

static bool skip_digits(char **at)
{
    const char *first = *at;
    while (char_is_digit(**at))
        (*at)++;
    return *at > first;
}

static bool read_number(struct parser *parser, struct doc *value)
{
    char *first = parser->at, *at = first + (*first == '-');
    bool has_leading_zero = at[0] == '0' && char_is_digit(at[1]);
    bool is_valid = skip_digits(&at) && !has_leading_zero;

    if (is_valid && *at == '.') {
        at++;
        is_valid = skip_digits(&at);
    }
    if (is_valid && (*at == 'e' || *at == 'E')) {
        at += at[1] == '+' || at[1] == '-' ? 2 : 1;
        is_valid = skip_digits(&at);
    }
    if (!is_valid)
        return fail(parser, DOC_MALFORMED, "a number is malformed");

    /* The byte after the number is still needed, so it moves back by one to make room for its NUL. */
    size_t size = (size_t)(at - first);
    memmove(first - 1, first, size);
    at[-1] = '\0';

    value->kind = DOC_NUMBER;
    value->text = (struct str){first - 1, (int32_t)size};
    parser->at = at;
    return true;
}

static inline bool takes_word(struct parser *parser, struct str word)
{
    bool is_there = memcmp(parser->at, word.data, (size_t)word.size) == 0;
    parser->at += is_there ? word.size : 0;
    return is_there;
}

static bool read_word(struct parser *parser, struct doc *value)
{
    if (takes_word(parser, STR("null")))
        value->kind = DOC_NULL;
    else if (takes_word(parser, STR("true")))
        value->kind = DOC_TRUE;
    else if (takes_word(parser, STR("false")))
        value->kind = DOC_FALSE;
    else
        return fail_here(parser, "a value is expected");
    return true;
}

/* ---- the members of an object ---- */

/* Members with one name keep their order. Most names differ in their first byte, or their NUL if empty. */
static inline int compare_members(const struct doc *a, const struct doc *b)
{
    int order = (uint8_t)a->name.data[0] - (uint8_t)b->name.data[0];
    order = order ? order : strcmp(a->name.data, b->name.data);
    return order ? order : (a > b) - (a < b);
}

static int by_name(const void *a, const void *b)
{
    return compare_members(*(const struct doc *const *)a, *(const struct doc *const *)b);
}

static void sort_members(struct doc *object)
{
    const struct doc **sorted = object->sorted;
    bool are_few = object->count <= FEW_MEMBERS;
    for (uint32_t i = 0; i < object->count; i++) {
        uint32_t place = i;
        for (; are_few && place > 0 && compare_members(sorted[place - 1], &object->items[i]) > 0; place--)
            sorted[place] = sorted[place - 1];
        sorted[place] = &object->items[i];
    }

    if (!are_few)
        qsort((void *)sorted, object->count, sizeof(const struct doc *), by_name);
}

static bool repeats_name(const struct doc *object, uint32_t index)
{
    struct str name = object->sorted[index]->name, before = object->sorted[index - 1]->name;
    return name.data[0] == before.data[0] && str_eq(name, before);
}

/* The first member with a name takes the value of the last one, and the others are left out. */
static void merge_members(struct doc *object, struct doc *items)
{
    for (uint32_t i = object->count - 1; i > 0; i--) {
        if (repeats_name(object, i)) {
            items[object->sorted[i - 1] - items] = *object->sorted[i];
            items[object->sorted[i] - items].name = STR_NULL;
        }
    }

    uint32_t kept = 0;
    for (uint32_t i = 0; i < object->count; i++)
        if (items[i].name.size >= 0)
            items[kept++] = items[i];

    object->count = kept;
    sort_members(object);
}

static bool index_members(struct parser *parser, struct doc *object, struct doc *items)
{
    object->sorted = arena_alloc(parser->arena, object->count * sizeof(const struct doc *));
    sort_members(object);

    uint32_t index = 1;
    while (index < object->count && !repeats_name(object, index))
        index++;
    if (index == object->count)
        return true;

    if (parser->syntax == DOC_UNIQUE_NAMES) {
        parser->at = (char *)object->sorted[index]->name.data - 1;
        return fail(parser, DOC_REPEATED_NAME, "a member's name is repeated");
    }
    merge_members(object, items);
    return true;
}

static bool read_name(struct parser *parser, struct str *name)
{
    if (!skip_space(parser))
        return false;
    if (*parser->at != '"')
        return fail_here(parser, "a member's name in double quotes is expected");

    const char *quote = parser->at;
    if (!read_string(parser, name))
        return false;

    bool has_escapes = parser->at - quote > name->size + 2;
    if (has_escapes && str_has_nul(*name))
        return fail(parser, DOC_MALFORMED, "a member's name has a NUL character");
    if (!skip_space(parser))
        return false;
    if (*parser->at != ':')
        return fail_here(parser, "':' is expected");

    parser->at++;
    return true;
}

/* ---- arrays and objects ---- */

static bool count_value(struct parser *parser)
{
    return ++parser->value_count <= JSON_VALUES_MAX || fail(parser, DOC_TOO_MANY, "it has too many values");
}

static bool read_items(struct parser *parser, bool is_object)
{
    for (;; parser->at++) {
        struct doc item = {0};
        if (is_object && !read_name(parser, &item.name))
            return false;
        if (!read_value(parser, &item))
            return false;

        vec_push(&parser->open, item);
        if (*parser->at != ',')
            return true;
        if (!count_value(parser))
            return false;
    }
}

static bool read_container(struct parser *parser, struct doc *value)
{
    bool is_object = *parser->at == '{';
    char closer = is_object ? '}' : ']';
    size_t first = parser->open.count;
    if (++parser->depth > DOC_DEPTH_MAX)
        return fail(parser, DOC_TOO_DEEP, "it is nested too deeply");

    parser->at++;
    if (!count_value(parser) || !skip_space(parser))
        return false;
    if (*parser->at != closer && !read_items(parser, is_object))
        return false;
    if (*parser->at != closer)
        return fail_here(parser, is_object ? "',' or '}' is expected" : "',' or ']' is expected");

    parser->at++;
    parser->depth--;
    value->kind = is_object ? DOC_OBJECT : DOC_ARRAY;
    value->count = (uint32_t)(parser->open.count - first);
    if (!value->count)
        return true;

    size_t size = value->count * sizeof(struct doc);
    struct doc *items = memcpy(arena_alloc(parser->arena, size), &parser->open.items[first], size);
    value->items = items;
    parser->open.count = first;
    return !is_object || index_members(parser, value, items);
}

/* It also skips the white space on both sides. */
static bool read_value(struct parser *parser, struct doc *value)
{
    if (!skip_space(parser))
        return false;

    char c = *parser->at;
    bool is_read;
    if (c == '"') {
        value->kind = DOC_STRING;
        is_read = read_string(parser, &value->text);
    } else if (c == '{' || c == '[') {
        is_read = read_container(parser, value);
    } else if (c == '-' || char_is_digit(c)) {
        is_read = read_number(parser, value);
    } else {
        is_read = read_word(parser, value);
    }
    return is_read && skip_space(parser);
}

/* ---- the whole text ---- */

static void locate(struct str text, int32_t pos, struct doc_error *error)
{
    enum { CONTINUATION_MASK = 0xc0, CONTINUATION = 0x80 };

    error->line = error->column = 1;
    for (int32_t i = 0; i < text.size; i++) {
        bool is_line_end = text.data[i] == '\n';
        error->has_lines |= is_line_end;
        if (i < pos && is_line_end) {
            error->line++;
            error->column = 1;
        } else if (i < pos) {
            error->column += (text.data[i] & CONTINUATION_MASK) != CONTINUATION;
        }
    }
}

const struct doc *doc_read(struct str text, enum doc_syntax syntax, struct arena *arena,
                           struct doc_error *error)
{
    text = encoding_skip_mark(str_empty(text) ? STR("") : text);

    /* A number moves into the byte before it, and are_plain() reads ahead. */
    char *copy = (char *)arena_alloc(arena, 1 + (size_t)text.size + sizeof(uint64_t)) + 1;
    memcpy(copy, text.data, (size_t)text.size);
    memset(copy + text.size, 0, sizeof(uint64_t));

    struct parser parser = {
        .arena = arena, .syntax = syntax, .at = copy, .end = copy + text.size, .error = error};
    struct doc *value = arena_zalloc(arena, sizeof *value);
    bool is_read = read_value(&parser, value);
    if (is_read && parser.at < parser.end)
        is_read = fail(&parser, DOC_TRAILING_TEXT, "more text follows the value");

    vec_free(&parser.open);
    if (is_read)
        return value;

    locate(text, (int32_t)(parser.error_at - copy), error);
    return NULL;
}

const struct doc *doc_parse(struct str text, enum doc_syntax syntax, struct arena *arena, enum err *err,
                            struct buf *why)
{
    struct doc_error error;
    const struct doc *value = doc_read(text, syntax, arena, &error);
    *err = OK;
    if (value)
        return value;

    *err = error.fault == DOC_TOO_DEEP || error.fault == DOC_TOO_MANY ? ERR_LIMIT : ERR_INVALID;
    if (error.fault == DOC_TOO_MANY)
        buf_printf(why, "The JSON has more than %d values.", JSON_VALUES_MAX);
    else if (error.fault == DOC_TOO_DEEP)
        buf_printf(why, "The JSON is nested more than %d levels deep.", DOC_DEPTH_MAX);
    else if (error.has_lines)
        buf_printf(why, "Invalid JSON in line %d at column %d: %s.", error.line, error.column, error.reason);
    else
        buf_printf(why, "Invalid JSON at column %d: %s.", error.column, error.reason);
    return NULL;
}
