/* json_doc.c - see json_doc.h. */
#include "broker/base/schema/json_doc.h"

#include "common/json_limit.h"
#include "common/vec.h"

#include <jansson.h>
#include <stdlib.h>

/* The text for jansson, in which each number is replaced by its index. Line breaks stay where they are. */
struct scan {
    struct str in;
    int32_t at;
    int line, depth;
    enum doc_syntax syntax;
    struct buf out;
    VEC(struct str) numbers;
    struct buf *why;
};

static char peek(const struct scan *scan, int32_t ahead)
{
    if (scan->at + ahead >= scan->in.size)
        return '\0';
    return scan->in.data[scan->at + ahead];
}

static enum err refuse(const struct scan *scan, const char *reason)
{
    buf_printf(scan->why, "Invalid JSON in line %d: %s.", scan->line, reason);
    return ERR_INVALID;
}

static bool skip_digits(struct scan *scan)
{
    int32_t start = scan->at;
    while (peek(scan, 0) >= '0' && peek(scan, 0) <= '9')
        scan->at++;
    return scan->at > start;
}

static enum err scan_number(struct scan *scan)
{
    int32_t start = scan->at;
    scan->at += peek(scan, 0) == '-';
    bool has_leading_zero = peek(scan, 0) == '0' && peek(scan, 1) >= '0' && peek(scan, 1) <= '9';
    bool is_valid = skip_digits(scan) && !has_leading_zero;

    if (is_valid && peek(scan, 0) == '.') {
        scan->at++;
        is_valid = skip_digits(scan);
    }
    if (is_valid && (peek(scan, 0) == 'e' || peek(scan, 0) == 'E')) {
        scan->at++;
        scan->at += peek(scan, 0) == '+' || peek(scan, 0) == '-';
        is_valid = skip_digits(scan);
    }
    if (!is_valid)
        return refuse(scan, "a number is malformed");

    /* The spaces keep the index apart from whatever stands next to the number. */
    buf_put_u8(&scan->out, ' ');
    buf_put_decimal(&scan->out, (int64_t)scan->numbers.count);
    buf_put_u8(&scan->out, ' ');
    vec_push(&scan->numbers, ((struct str){scan->in.data + start, scan->at - start}));
    return OK;
}

static void scan_string(struct scan *scan)
{
    int32_t start = scan->at++;
    while (scan->at < scan->in.size && peek(scan, 0) != '"')
        scan->at += peek(scan, 0) == '\\' ? 2 : 1;

    scan->at = scan->at < scan->in.size ? scan->at + 1 : scan->in.size;
    buf_put(&scan->out, scan->in.data + start, (size_t)(scan->at - start));
}

static enum err scan_comment(struct scan *scan)
{
    if (scan->syntax != DOC_WITH_COMMENTS)
        return refuse(scan, "comments are not allowed");

    bool is_block = peek(scan, 1) == '*';
    buf_put_u8(&scan->out, ' ');
    for (scan->at += 2; scan->at < scan->in.size; scan->at++) {
        char c = peek(scan, 0);
        if (!is_block && (c == '\n' || c == '\r'))
            return OK;

        if (is_block && c == '*' && peek(scan, 1) == '/') {
            scan->at += 2;
            return OK;
        }
        if (c == '\n') {
            scan->line++;
            buf_put_u8(&scan->out, '\n');
        }
    }
    return is_block ? refuse(scan, "a comment does not end") : OK;
}

static enum err scan_other(struct scan *scan)
{
    char c = scan->in.data[scan->at++];
    if (c == '\0')
        return refuse(scan, "there is a NUL byte");

    scan->line += c == '\n';
    scan->depth += (c == '[' || c == '{') - (c == ']' || c == '}');
    buf_put_u8(&scan->out, (uint8_t)c);
    if (scan->depth <= DOC_DEPTH_MAX)
        return OK;

    buf_printf(scan->why, "The JSON is nested more than %d levels deep in line %d.", DOC_DEPTH_MAX,
               scan->line);
    return ERR_LIMIT;
}

static enum err scan_all(struct scan *scan)
{
    if (scan->in.size >= 3 && !memcmp(scan->in.data, "\xef\xbb\xbf", 3))
        scan->at = 3;

    enum err err = OK;
    while (!err && scan->at < scan->in.size && scan->numbers.count <= JSON_VALUES_MAX) {
        char c = peek(scan, 0);
        if (c == '"')
            scan_string(scan);
        else if (c == '-' || (c >= '0' && c <= '9'))
            err = scan_number(scan);
        else if (c == '/' && (peek(scan, 1) == '/' || peek(scan, 1) == '*'))
            err = scan_comment(scan);
        else
            err = scan_other(scan);
    }
    if (err)
        return err;

    struct str scanned = {(const char *)scan->out.data, (int32_t)scan->out.size};
    if (scan->numbers.count > JSON_VALUES_MAX || json_limit_is_exceeded(scanned)) {
        buf_printf(scan->why, "The JSON has more than %d values.", JSON_VALUES_MAX);
        return ERR_LIMIT;
    }
    return scan->out.size ? OK : refuse(scan, "the text is empty");
}

static struct str copy_text(struct arena *arena, const char *data, size_t size)
{
    char *copy = arena_alloc(arena, size + 1);
    memcpy(copy, data, size);
    copy[size] = '\0';
    return (struct str){copy, (int32_t)size};
}

static int by_name(const void *a, const void *b)
{
    return str_cmp((*(const struct doc *const *)a)->name, (*(const struct doc *const *)b)->name);
}

static void convert(const struct scan *scan, json_t *json, struct arena *arena, struct doc *value);

static void convert_items(const struct scan *scan, json_t *json, struct arena *arena, struct doc *value)
{
    bool is_object = json_is_object(json);
    value->kind = is_object ? DOC_OBJECT : DOC_ARRAY;
    value->count = (uint32_t)(is_object ? json_object_size(json) : json_array_size(json));
    if (!value->count)
        return;

    struct doc *items = arena_zalloc(arena, value->count * sizeof *items);
    value->items = items;
    if (!is_object) {
        for (uint32_t i = 0; i < value->count; i++)
            convert(scan, json_array_get(json, i), arena, &items[i]);
        return;
    }

    value->sorted = arena_alloc(arena, value->count * sizeof(const struct doc *));
    void *member = json_object_iter(json);
    for (uint32_t i = 0; i < value->count; i++, member = json_object_iter_next(json, member)) {
        items[i].name = copy_text(arena, json_object_iter_key(member), json_object_iter_key_len(member));
        convert(scan, json_object_iter_value(member), arena, &items[i]);
        value->sorted[i] = &items[i];
    }
    qsort((void *)value->sorted, value->count, sizeof(const struct doc *), by_name);
}

static void convert(const struct scan *scan, json_t *json, struct arena *arena, struct doc *value)
{
    if (json_is_object(json) || json_is_array(json)) {
        convert_items(scan, json, arena, value);
    } else if (json_is_string(json)) {
        value->kind = DOC_STRING;
        value->text = copy_text(arena, json_string_value(json), json_string_length(json));
    } else if (json_is_number(json)) {
        size_t index = (size_t)json_integer_value(json);
        verify(index < scan->numbers.count);
        value->kind = DOC_NUMBER;
        value->text =
            copy_text(arena, scan->numbers.items[index].data, (size_t)scan->numbers.items[index].size);
    } else if (json_is_boolean(json)) {
        value->kind = json_is_true(json) ? DOC_TRUE : DOC_FALSE;
    }
}

static const struct doc *load(struct scan *scan, struct arena *arena)
{
    json_error_t error;
    json_t *json =
        json_loadb((const char *)scan->out.data, scan->out.size, JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    if (!json) {
        /* What jansson quotes may be the index of a number, or bytes that are not text. */
        char *quote = strstr(error.text, " near ");
        if (quote)
            *quote = '\0';
        buf_printf(scan->why, "Invalid JSON in line %d: %s.", error.line, error.text);
        return NULL;
    }

    struct doc *value = arena_zalloc(arena, sizeof *value);
    convert(scan, json, arena, value);
    json_decref(json);
    return value;
}

const struct doc *doc_parse(struct str text, enum doc_syntax syntax, struct arena *arena, enum err *err,
                            struct buf *why)
{
    struct scan scan = {.in = text, .line = 1, .syntax = syntax, .why = why};
    *err = scan_all(&scan);

    const struct doc *value = *err ? NULL : load(&scan, arena);
    if (!value && !*err)
        *err = ERR_INVALID;

    buf_free(&scan.out);
    vec_free(&scan.numbers);
    return value;
}

const struct doc *doc_find(const struct doc *object, struct str name)
{
    if (!doc_is(object, DOC_OBJECT) || !object->count)
        return NULL;

    const struct doc *wanted = &(struct doc){.name = name};
    const struct doc *const *found = bsearch((const void *)&wanted, (const void *)object->sorted,
                                             object->count, sizeof(const struct doc *), by_name);
    return found ? *found : NULL;
}

bool doc_int64(const struct doc *value, int64_t *number)
{
    if (!doc_is(value, DOC_NUMBER))
        return false;

    bool is_negative = value->text.data[0] == '-';
    int64_t sum = 0;
    for (int32_t i = is_negative; i < value->text.size; i++) {
        int digit = value->text.data[i] - '0';
        if (digit < 0 || digit > 9 || __builtin_mul_overflow(sum, 10, &sum) ||
            __builtin_add_overflow(sum, is_negative ? -digit : digit, &sum))
            return false;
    }

    *number = sum;
    return true;
}

void doc_print_string(struct str text, struct buf *out)
{
    static const char PLAIN[] = "\"\\\b\t\n\f\r", ESCAPED[] = "\"\\btnfr";

    buf_put_u8(out, '"');
    for (int32_t i = 0; i < text.size; i++) {
        uint8_t c = (uint8_t)text.data[i];
        if (c >= ' ' && c != '"' && c != '\\') {
            buf_put_u8(out, c);
            continue;
        }

        const char *found = c ? strchr(PLAIN, c) : NULL;
        if (found)
            buf_put_u16(out, (uint16_t)('\\' << 8 | ESCAPED[found - PLAIN]));
        else
            buf_printf(out, "\\u%04X", c);
    }
    buf_put_u8(out, '"');
}

static void print_as_written(struct str text, struct buf *out)
{
    buf_put(out, text.data, (size_t)text.size);
}

void doc_print(const struct doc *value, enum doc_order order, struct buf *out)
{
    doc_print_with(value, order, print_as_written, out);
}

void doc_print_with(const struct doc *value, enum doc_order order, doc_number_printer print_number,
                    struct buf *out)
{
    static const char *const WORDS[] = {[DOC_NULL] = "null", [DOC_FALSE] = "false", [DOC_TRUE] = "true"};

    if (value->kind == DOC_STRING) {
        doc_print_string(value->text, out);
        return;
    }
    if (value->kind == DOC_NUMBER) {
        print_number(value->text, out);
        return;
    }
    if (value->kind != DOC_ARRAY && value->kind != DOC_OBJECT) {
        print_as_written(str_of(WORDS[value->kind]), out);
        return;
    }

    bool is_object = value->kind == DOC_OBJECT;
    buf_put_u8(out, is_object ? '{' : '[');
    for (uint32_t i = 0; i < value->count; i++) {
        const struct doc *item = is_object && order == DOC_SORTED ? value->sorted[i] : &value->items[i];
        if (i)
            buf_put_u8(out, ',');
        if (is_object) {
            doc_print_string(item->name, out);
            buf_put_u8(out, ':');
        }
        doc_print_with(item, order, print_number, out);
    }
    buf_put_u8(out, is_object ? '}' : ']');
}
