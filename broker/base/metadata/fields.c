/* fields.c - see fields.h. */
#include "broker/base/metadata/fields.h"

#include <ctype.h>

enum { COUNT_DIGITS_MAX = 18, HEX_DIGITS = 16 };

static const char *const SEPARATORS[] = {[FIELDS_LENIENT] = " ",
                                         [FIELDS_SIGNED] = " ",
                                         [FIELDS_COUNTS] = " ",
                                         [FIELDS_HEX] = "-",
                                         [FIELDS_TIMES] = ","};

/* ---- reading ---- */

static bool take_decimal(enum fields_syntax syntax, struct str *text, int64_t *number)
{
    struct str rest = *text;
    bool is_lenient = syntax == FIELDS_LENIENT;
    while (is_lenient && rest.size > 0 && isspace((unsigned char)rest.data[0]))
        rest = str_after(rest, 1);

    bool is_negative = syntax != FIELDS_COUNTS && str_take_prefix(&rest, "-");
    if (is_lenient && !is_negative)
        str_take_prefix(&rest, "+");

    bool overflows = false;
    int32_t size = 0;
    for (*number = 0; size < rest.size && isdigit((unsigned char)rest.data[size]); size++) {
        int digit = rest.data[size] - '0';
        overflows |= __builtin_mul_overflow(*number, 10, number);
        overflows |= __builtin_add_overflow(*number, is_negative ? -digit : digit, number);
    }

    if (overflows)
        *number = is_negative ? INT64_MIN : INT64_MAX;
    if (size > 0)
        *text = str_after(rest, size);
    return is_lenient || (size > 0 && !overflows && (syntax != FIELDS_COUNTS || size <= COUNT_DIGITS_MAX));
}

static bool take_hex(struct str *text, int64_t *number)
{
    uint64_t bits = 0;
    for (int i = 0; i < HEX_DIGITS; i++) {
        if (text->size <= 0 || hex_digit_value(text->data[0]) < 0 || isupper((unsigned char)text->data[0]))
            return false;
        bits = bits << 4 | (uint64_t)hex_digit_value(text->data[0]);
        *text = str_after(*text, 1);
    }

    *number = (int64_t)bits;
    return true;
}

static int64_t time_or_zero(int64_t ms)
{
    return ms > 0 && ms < INT64_MAX / 4 ? ms : 0;
}

static bool take_time(struct str *text, int64_t *ms)
{
    while (text->size > 0 && (text->data[0] == ',' || isspace((unsigned char)text->data[0])))
        *text = str_after(*text, 1);
    if (text->size <= 0)
        return false;

    take_decimal(FIELDS_LENIENT, text, ms);
    *ms = time_or_zero(*ms);

    int32_t comma = str_find(*text, ",");
    *text = str_after(*text, comma < 0 ? text->size : comma);
    return true;
}

static bool take_number(enum fields_syntax syntax, struct str *text, int64_t *number)
{
    if (syntax == FIELDS_HEX)
        return take_hex(text, number);
    return syntax == FIELDS_TIMES ? take_time(text, number) : take_decimal(syntax, text, number);
}

static bool take_field(enum fields_syntax syntax, enum field_type type, struct str *text, void *member)
{
    if (type == FIELD_UUID) {
        struct str id = {text->data, UUID_TEXT - 1};
        if (text->size < id.size)
            return false;

        *text = str_after(*text, id.size);
        return uuid_parse(id, member);
    }

    int64_t number;
    if (!take_number(syntax, text, &number))
        return false;

    if (type == FIELD_64)
        *(int64_t *)member = number;
    else if (type == FIELD_BOOL)
        *(bool *)member = number != 0;
    else
        *(uint32_t *)member = (uint32_t)number;
    return type == FIELD_64 || syntax != FIELDS_COUNTS || number <= INT32_MAX;
}

bool fields_take(const struct fields *fields, struct str *text, void *value)
{
    for (const struct field *field = fields->items; field->type != FIELD_END; field++) {
        /* A lenient number skips its own blanks, but an id ends only at one. */
        bool needs_separator =
            field > fields->items && (fields->syntax != FIELDS_LENIENT || field[-1].type == FIELD_UUID);

        if (needs_separator && !str_take_prefix(text, SEPARATORS[fields->syntax]))
            return false;
        if (!take_field(fields->syntax, field->type, text, (char *)value + field->offset))
            return false;
    }
    return true;
}

bool fields_parse(const struct fields *fields, struct str text, void *value)
{
    return fields_take(fields, &text, value) && text.size == 0;
}

int64_t fields_number(const char *text)
{
    struct str rest = str_of(text);
    int64_t number;
    return take_decimal(FIELDS_LENIENT, &rest, &number) ? number : 0;
}

int64_t fields_count(const char *text)
{
    struct str rest = str_of(text);
    int64_t count;
    return take_decimal(FIELDS_COUNTS, &rest, &count) && (rest.size == 0 || rest.data[0] == ' ') ? count : 0;
}

int64_t fields_time(const char *text)
{
    return time_or_zero(fields_number(text));
}

/* ---- printing ---- */

static void print_field(enum fields_syntax syntax, enum field_type type, const void *member, struct buf *out)
{
    char id[UUID_TEXT];
    verify(type == FIELD_64 || (syntax != FIELDS_HEX && syntax != FIELDS_TIMES));

    if (syntax == FIELDS_HEX)
        buf_printf(out, "%016llx", (unsigned long long)*(const uint64_t *)member);
    else if (type == FIELD_UUID)
        buf_put_str(out, str_of(uuid_print(*(const struct uuid *)member, id)));
    else if (type == FIELD_BOOL)
        buf_put_decimal(out, *(const bool *)member);
    else if (type == FIELD_UINT32)
        buf_put_decimal(out, *(const uint32_t *)member);
    else
        buf_put_decimal(out, type == FIELD_INT32 ? *(const int32_t *)member : *(const int64_t *)member);
}

void fields_print(const struct fields *fields, const void *values, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++)
        for (const struct field *field = fields->items; field->type != FIELD_END; field++) {
            if (i > 0 || field > fields->items)
                buf_put_str(out, str_of(SEPARATORS[fields->syntax]));
            print_field(fields->syntax, field->type, (const char *)values + i * fields->size + field->offset,
                        out);
        }

    buf_put_u8(out, 0);
    out->size--;
}

const char *fields_text(const struct fields *fields, const void *value, char *text, size_t size)
{
    struct buf out = {0};
    fields_print(fields, value, 1, &out);

    verify(out.size < size);
    memcpy(text, out.data, out.size + 1);
    buf_free(&out);
    return text;
}
