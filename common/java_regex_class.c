/* java_regex_class.c - translates what matches one character: literals, escapes, classes; see java_regex.h.
 */
#include "common/java_regex_parser.h"
#include "common/minmax.h"

#include <ctype.h>

enum { CODE_MAX = 0x10ffff, IS_SET = -2 };

/* Classes that are ASCII in Java, as sorted pairs of first and last character. */
static const struct {
    const char *name;
    struct str ranges;
} ascii_classes[] = {
    {"d", {"09", 2}},           {"s", {"\t\r  ", 4}},
    {"w", {"09AZ__az", 8}},     {"Lower", {"az", 2}},
    {"Upper", {"AZ", 2}},       {"Alpha", {"AZaz", 4}},
    {"ASCII", {"\0\x7f", 2}},   {"Digit", {"09", 2}},
    {"Alnum", {"09AZaz", 6}},   {"Graph", {"!~", 2}},
    {"Punct", {"!/:@[`{~", 8}}, {"Print", {" ~", 2}},
    {"Blank", {"\t\t  ", 4}},   {"Space", {"\t\r  ", 4}},
    {"XDigit", {"09AFaf", 6}},  {"Cntrl", {"\0\x1f\x7f\x7f", 4}},
};

static const char *const categories[] = {"L",  "Lu", "Ll", "Lt", "Lm", "Lo", "M",  "Mn", "Mc", "Me", "N",
                                         "Nd", "Nl", "No", "P",  "Pc", "Pd", "Ps", "Pe", "Pi", "Pf", "Po",
                                         "S",  "Sm", "Sc", "Sk", "So", "Z",  "Zs", "Zl", "Zp", "Cc", "Cf"};

static void put_range(struct buf *items, int32_t first, int32_t last)
{
    if (first <= last)
        buf_printf(items, "\\x{%x}-\\x{%x}", (unsigned)first, (unsigned)last);
}

/* Java's (?i) folds ASCII only. */
static void put_range_in_any_case(const struct regex_parser *parser, struct buf *items, int32_t first,
                                  int32_t last)
{
    put_range(items, first, last);
    if (!parser->flags.ignore_case)
        return;
    put_range(items, max_of(first, 'a') - 32, min_of(last, 'z') - 32);
    put_range(items, max_of(first, 'A') + 32, min_of(last, 'Z') + 32);
}

void regex_put_literal(struct regex_parser *parser, int32_t code)
{
    if (parser->flags.ignore_case && code < 0x80 && isalpha(code))
        buf_printf(&parser->out->pcre, "[%c%c]", code, code ^ 32);
    else
        buf_printf(&parser->out->pcre, "\\x{%x}", (unsigned)code);
}

static bool put_ascii_class(struct buf *items, struct str name, bool negated)
{
    for (size_t i = 0; i < countof(ascii_classes); i++) {
        struct str ranges = ascii_classes[i].ranges;
        int32_t gap = 0;
        if (!str_is(name, ascii_classes[i].name))
            continue;
        for (int32_t at = 0; at < ranges.size; at += 2) {
            put_range(items, negated ? gap : ranges.data[at],
                      negated ? ranges.data[at] - 1 : ranges.data[at + 1]);
            gap = ranges.data[at + 1] + 1;
        }
        if (negated)
            put_range(items, gap, CODE_MAX);
        return true;
    }
    return false;
}

static void read_property(struct regex_parser *parser, struct buf *items, bool negated)
{
    bool braces = regex_skip(parser, "{"), prefixed = braces && regex_skip(parser, "Is");
    struct str name = {parser->rest.data, 0};
    do
        regex_next(parser);
    while (braces && regex_peek(parser) != '}' && regex_peek(parser) != REGEX_END);
    name.size = (int32_t)(parser->rest.data - name.data);
    if (braces && !regex_skip(parser, "}"))
        regex_fail(parser, "a \\p{ is not closed");
    if (parser->flags.ignore_case && (str_is(name, "Lower") || str_is(name, "Upper") || str_is(name, "Lu") ||
                                      str_is(name, "Ll") || str_is(name, "Lt")))
        regex_fail(parser, "a class of one letter case is not supported under (?i)");
    if (!prefixed && name.size > 1 && put_ascii_class(items, name, negated))
        return;
    for (size_t i = 0; i < countof(categories); i++)
        if (str_is(name, categories[i])) {
            buf_printf(items, "\\%c{%s}", negated ? 'P' : 'p', categories[i]);
            return;
        }
    regex_fail(parser, "\\p is supported only for POSIX classes such as Alpha and categories such as L");
}

/* -1: there are fewer than `least` digits. */
static int32_t read_number(struct regex_parser *parser, int base, int least, int most)
{
    int32_t value = 0;
    int count = 0;
    for (; count < most; count++) {
        int32_t c = regex_peek(parser);
        int digit = c < 0 || c >= 0x80 || !isxdigit(c) ? base : isdigit(c) ? c - '0' : (c | 32) - 'a' + 10;
        if (digit >= base || (base == 8 && value * 8 > 0xff))
            break;
        value = value * base + digit;
        regex_next(parser);
    }
    return count >= least ? value : -1;
}

static int32_t read_code(struct regex_parser *parser, int32_t letter)
{
    int32_t code;
    if (letter == '0') {
        code = read_number(parser, 8, 1, 3);
    } else if (letter == 'u') {
        code = read_number(parser, 16, 4, 4);
    } else if (regex_skip(parser, "{")) {
        code = read_number(parser, 16, 1, 6);
        code = regex_skip(parser, "}") ? code : -1;
    } else {
        code = read_number(parser, 16, 2, 2);
    }
    if (code >= 0 && code <= CODE_MAX && (code < 0xd800 || code > 0xdfff))
        return code;
    regex_fail(parser, "a numeric escape is malformed, or is a surrogate");
    return 0;
}

/* Yields the character, or IS_SET after it has appended to `items`. */
static int32_t read_escape(struct regex_parser *parser, struct buf *items)
{
    int32_t letter = regex_next(parser);
    char lower = (char)(letter | 32);
    switch (letter) {
    case 'a': return '\a';
    case 'e': return 0x1b;
    case 'f': return '\f';
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case '0':
    case 'u':
    case 'x': return read_code(parser, letter);
    case 'd':
    case 'D':
    case 's':
    case 'S':
    case 'w':
    case 'W': put_ascii_class(items, (struct str){&lower, 1}, letter != lower); return IS_SET;
    case 'h':
    case 'H':
    case 'v':
    case 'V': buf_printf(items, "\\%c", letter); return IS_SET;
    case 'p':
    case 'P': read_property(parser, items, letter == 'P'); return IS_SET;
    default: break;
    }
    if (letter >= 0x80 || (letter != REGEX_END && !isalnum(letter)))
        return letter;
    regex_fail(parser, "this escape is invalid or not supported");
    return 0;
}

void regex_read_character_escape(struct regex_parser *parser)
{
    struct buf items = {0};
    int32_t code = read_escape(parser, &items);
    if (code != IS_SET)
        regex_put_literal(parser, code);
    else if (!parser->error)
        buf_printf(&parser->out->pcre, "[%.*s]", (int)items.size, (char *)items.data);
    buf_free(&items);
}

static bool follows(const struct regex_parser *parser, const char *prefix)
{
    return parser->rest.size >= (int32_t)strlen(prefix) &&
           memcmp(parser->rest.data, prefix, strlen(prefix)) == 0;
}

static int32_t read_member(struct regex_parser *parser, struct buf *items)
{
    if (follows(parser, "\\v-"))
        regex_fail(parser, "\\v- is not supported in a class; write \\x0b-");
    return regex_skip(parser, "\\") ? read_escape(parser, items) : regex_next(parser);
}

static void read_range(struct regex_parser *parser, struct buf *items)
{
    int32_t first = read_member(parser, items), last = first;
    if (first == IS_SET)
        return;
    if (!follows(parser, "-[") && !follows(parser, "-]") && regex_skip(parser, "-"))
        last = read_member(parser, items);
    if (first == REGEX_END || last < first)
        regex_fail(parser, "a character range is invalid");
    else
        put_range_in_any_case(parser, items, first, last);
}

/* A union, up to "&&" or the end of the class. A ']' that comes first is a member. */
static void read_operand(struct regex_parser *parser, struct buf *out, bool first)
{
    struct buf items = {0}, classes = {0};
    int members = 0;
    for (; !parser->error && !follows(parser, "&&") && (!follows(parser, "]") || (first && !members));
         members++) {
        if (regex_peek(parser) == REGEX_END) {
            regex_fail(parser, "a character class is not closed");
        } else if (!first && follows(parser, "&")) {
            regex_fail(parser, "an & after && is not supported; write \\&");
        } else if (regex_skip(parser, "[")) {
            buf_printf(&classes, classes.size ? "|" : "(?>");
            regex_read_class(parser, &classes);
        } else {
            read_range(parser, &items);
        }
    }
    if (members == 0 || (!first && classes.size && members > 1))
        regex_fail(parser, "this use of && is not supported; write [[a]&&[b]]");
    buf_put(out, classes.data, classes.size);
    if (items.size)
        buf_printf(out, "%s[%.*s]", classes.size ? "|" : "", (int)items.size, (char *)items.data);
    if (classes.size)
        buf_put_u8(out, ')');
    buf_free(&items);
    buf_free(&classes);
}

/* PCRE2 has no nested classes: a union becomes alternatives, and an intersection becomes lookaheads. */
void regex_read_class(struct regex_parser *parser, struct buf *out)
{
    struct buf set = {0};
    if (++parser->depth > REGEX_NESTING_MAX)
        regex_fail(parser, "classes are nested too deeply");
    bool negated = regex_skip(parser, "^");
    read_operand(parser, &set, true);
    bool plain = !parser->error && set.data[0] == '[' && !follows(parser, "&&");
    if (plain)
        buf_printf(out, "[%s%.*s", negated ? "^" : "", (int)set.size - 1, (char *)set.data + 1);
    if (!plain && !parser->error) {
        buf_printf(out, "(?:(?%c(?=%.*s)", negated ? '!' : '=', (int)set.size, (char *)set.data);
        while (regex_skip(parser, "&&")) {
            buf_printf(out, "(?=");
            read_operand(parser, out, false);
            buf_printf(out, ")");
        }
        buf_printf(out, ")(?s:.))");
    }
    regex_skip(parser, "]");
    buf_free(&set);
    parser->depth--;
}
