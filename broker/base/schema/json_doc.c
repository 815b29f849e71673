/* json_doc.c - see json_doc.h. */
#include "broker/base/schema/json_doc.h"

const struct doc *doc_find(const struct doc *object, struct str name)
{
    uint32_t first = 0, end = doc_is(object, DOC_OBJECT) ? object->count : 0;
    while (first < end) {
        uint32_t middle = first + (end - first) / 2;
        int order = str_cmp(name, object->sorted[middle]->name);
        if (order == 0)
            return object->sorted[middle];

        if (order < 0)
            end = middle;
        else
            first = middle + 1;
    }
    return NULL;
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
