/*
 * java_regex_syntax.c - translates groups, anchors and quantifiers; see java_regex.h.
 *
 * Java does not always undo a capture when it backtracks, and PCRE2 does. `struct shape` tracks enough of
 * each part of a pattern to reject the patterns in which that could show.
 */
#include "common/java_regex_parser.h"

#include "common/utf8.h"

#include <ctype.h>

#define OTHER_TERMINATORS "\\r\\x{85}\\x{2028}\\x{2029}" /* Java's line terminators besides \n. */
#define STALE_CAPTURE "Java can keep a stale value for a capturing group in this place; make it (?:...)"

enum { REPEAT_MAX = 65535 };

struct shape {
    bool assertion;        /* An anchor, a lookaround or flags: it takes no quantifier. */
    bool consumes;         /* It cannot match the empty string. */
    bool varies;           /* It has alternatives, or a quantifier with a range. */
    int captures;          /* Capturing groups in it, itself included. */
    bool is_capture;       /* It is one itself. */
    bool optional_capture; /* A match may leave one of them unset. */
    bool sticky_capture;   /* Java does not undo one of them: it is in a lookaround or is atomic. */
};

void regex_fail(struct regex_parser *parser, const char *error)
{
    if (!parser->error) {
        parser->error = error;
        parser->error_rest = parser->rest;
    }
    parser->rest.size = 0;
}

int32_t regex_peek(const struct regex_parser *parser)
{
    return parser->rest.size > 0 ? (int32_t)utf8_code(parser->rest) : REGEX_END;
}

static void advance(struct regex_parser *parser, int32_t size)
{
    verify(size <= parser->rest.size);
    parser->rest = (struct str){parser->rest.data + size, parser->rest.size - size};
}

int32_t regex_next(struct regex_parser *parser)
{
    int32_t code = regex_peek(parser);
    if (code != REGEX_END)
        advance(parser, utf8_size(parser->rest));
    return code;
}

bool regex_skip(struct regex_parser *parser, const char *prefix)
{
    int32_t size = (int32_t)strlen(prefix);
    bool there = parser->rest.size >= size && memcmp(parser->rest.data, prefix, (size_t)size) == 0;
    if (there)
        advance(parser, size);
    return there;
}

static void put(struct regex_parser *parser, const char *text)
{
    buf_put(&parser->out->pcre, text, strlen(text));
}

static bool is_digit(int32_t code)
{
    return code >= '0' && code <= '9';
}

/* ---- groups ---- */

static struct shape read_alternatives(struct regex_parser *parser);

/* Up to and including the '>'. */
static struct str read_name(struct regex_parser *parser)
{
    struct str name = {parser->rest.data, 0};
    for (; parser->rest.size > 0 && regex_peek(parser) < 0x80 && isalnum(regex_peek(parser)); name.size++)
        regex_next(parser);
    if (name.size == 0 || is_digit(name.data[0]) || !regex_skip(parser, ">"))
        regex_fail(parser, "a group name must be a letter followed by letters and digits");
    return name;
}

static void read_flags(struct regex_parser *parser)
{
    for (bool on = true; !parser->error && regex_peek(parser) != ')' && regex_peek(parser) != ':';) {
        if (regex_skip(parser, "i"))
            parser->flags.ignore_case = on;
        else if (regex_skip(parser, "s"))
            parser->flags.dot_all = on;
        else if (regex_skip(parser, "m"))
            parser->flags.multiline = on;
        else if (on && regex_skip(parser, "-"))
            on = false;
        else
            regex_fail(parser, "only the flags i, s and m are supported after (?");
    }
}

/* Yields the group's number. */
static int open_capture(struct regex_parser *parser, struct str name)
{
    if (parser->group_count == JAVA_REGEX_GROUPS_MAX) {
        regex_fail(parser, "there are too many capturing groups");
        return 0;
    }
    parser->names[++parser->group_count] = name;
    if (name.size > 0)
        buf_printf(&parser->out->pcre, "(?<%.*s>", STR_ARG(name));
    else
        put(parser, "(");
    return parser->group_count;
}

/* After its '('. */
static struct shape read_group(struct regex_parser *parser)
{
    static const char *const atomic_kinds[] = {"?>", "?=", "?<=", "?!", "?<!"};
    enum { FIRST_LOOKAROUND = 1, FIRST_NEGATIVE = 3, NOT_ATOMIC = 5 };
    struct regex_flags outer = parser->flags;
    int kind = 0, number = 0;
    while (kind < NOT_ATOMIC && !regex_skip(parser, atomic_kinds[kind]))
        kind++;
    if (kind < NOT_ATOMIC) {
        buf_printf(&parser->out->pcre, "(%s", atomic_kinds[kind]);
    } else if (regex_skip(parser, "?<")) {
        number = open_capture(parser, read_name(parser));
    } else if (regex_skip(parser, "?")) {
        read_flags(parser);
        if (regex_next(parser) == ')') /* They hold to the end of the enclosing group. */
            return (struct shape){.assertion = true};
        put(parser, "(?:");
    } else {
        number = open_capture(parser, STR(""));
    }
    struct shape shape = read_alternatives(parser);
    if (!regex_skip(parser, ")"))
        regex_fail(parser, "a group is not closed");
    put(parser, ")");
    parser->flags = outer;
    parser->closed[number] = number > 0;
    shape.is_capture = number > 0;
    shape.captures += number > 0;
    if (kind == NOT_ATOMIC)
        return shape;
    bool behind = atomic_kinds[kind][1] == '<';
    if (shape.optional_capture || (shape.captures && (kind >= FIRST_NEGATIVE || behind)))
        regex_fail(parser, STALE_CAPTURE);
    shape.sticky_capture = shape.captures > 0;
    if (kind >= FIRST_LOOKAROUND) {
        parser->out->has_lookaround = shape.assertion = true;
        shape.consumes = shape.varies = false;
    }
    return shape;
}

/* ---- atoms ---- */

static struct shape read_back_reference(struct regex_parser *parser)
{
    int number = 0;
    if (regex_skip(parser, "k")) {
        struct str name = regex_skip(parser, "<") ? read_name(parser) : STR_NULL;
        for (int i = 1; i <= parser->group_count; i++)
            number = str_eq(parser->names[i], name) ? i : number;
    } else {
        number = regex_next(parser) - '0';
        while (is_digit(regex_peek(parser)) && number * 10 + regex_peek(parser) - '0' <= parser->group_count)
            number = number * 10 + regex_next(parser) - '0';
    }
    if (!parser->closed[number] || parser->flags.ignore_case)
        regex_fail(parser, "a back reference is supported only after its group, and not under (?i)");
    buf_printf(&parser->out->pcre, "\\g{%d}", number);
    return (struct shape){0};
}

/* false: no anchor follows. */
static bool read_anchor(struct regex_parser *parser)
{
    bool multiline = parser->flags.multiline;
    if (multiline && regex_skip(parser, "^")) {
        put(parser, "(?:\\A|(?<=[\\n" OTHER_TERMINATORS "])(?!(?<=\\r)\\n))(?!\\z)");
    } else if (multiline && regex_skip(parser, "$")) {
        put(parser, "(?=[" OTHER_TERMINATORS "]|(?<!\\r)\\n|\\z)");
    } else if (regex_skip(parser, "^") || regex_skip(parser, "\\A")) {
        put(parser, "\\A");
    } else if (regex_skip(parser, "$") || regex_skip(parser, "\\Z")) {
        put(parser, "(?=(?:\\r\\n|(?<!\\r)\\n|[" OTHER_TERMINATORS "])?\\z)");
    } else if (regex_skip(parser, "\\z")) {
        put(parser, "\\z");
    } else if (regex_skip(parser, "\\b") || regex_skip(parser, "\\B")) {
        put(parser, parser->rest.data[-1] == 'b' ? "\\b" : "\\B");
        parser->out->has_word_boundary = true;
    } else {
        return false;
    }
    return true;
}

static struct shape read_atom(struct regex_parser *parser)
{
    if (read_anchor(parser))
        return (struct shape){.assertion = true};
    int32_t code = regex_next(parser), next = regex_peek(parser);
    if (code == '(')
        return read_group(parser);
    if (code == '\\' && (next == 'k' || (next != '0' && is_digit(next))))
        return read_back_reference(parser);
    if (code == '\\')
        regex_read_character_escape(parser);
    else if (code == '[')
        regex_read_class(parser, &parser->out->pcre);
    else if (code == '.')
        put(parser, parser->flags.dot_all ? "(?s:.)" : "[^\\n" OTHER_TERMINATORS "]");
    else if (code == '*' || code == '+' || code == '?' || code == '{')
        regex_fail(parser, "a quantifier has nothing to repeat");
    else
        regex_put_literal(parser, code);
    return (struct shape){.consumes = true};
}

/* ---- quantifiers ---- */

static int32_t read_count(struct regex_parser *parser)
{
    int32_t count = 0;
    if (!is_digit(regex_peek(parser)))
        regex_fail(parser, "a { must start a quantifier such as {1,3}; write \\{ for the character");
    while (is_digit(regex_peek(parser)) && count <= REPEAT_MAX)
        count = count * 10 + regex_next(parser) - '0';
    return count;
}

/* false: no quantifier follows. `most` is -1 without a limit. */
static bool read_bounds(struct regex_parser *parser, int32_t *least, int32_t *most)
{
    int32_t code = regex_peek(parser);
    if (code != '*' && code != '+' && code != '?' && code != '{')
        return false;
    regex_next(parser);
    *least = code == '+';
    *most = code == '?' ? 1 : -1;
    if (code != '{')
        return true;
    *least = *most = read_count(parser);
    if (regex_skip(parser, ","))
        *most = regex_peek(parser) == '}' ? -1 : read_count(parser);
    if (!regex_skip(parser, "}"))
        regex_fail(parser, "a quantifier is not closed, or is too large");
    return true;
}

static struct shape read_quantified(struct regex_parser *parser)
{
    struct shape shape = read_atom(parser);
    int32_t least, most;
    bool once = regex_peek(parser) == '?';
    if (!read_bounds(parser, &least, &most))
        return shape;
    bool possessive = regex_skip(parser, "+"), lazy = !possessive && regex_skip(parser, "?");
    int inner_captures = shape.captures - shape.is_capture;
    if (shape.assertion)
        regex_fail(parser, "a quantifier on an anchor, a lookaround or flags is not supported");
    if (!once && !shape.consumes)
        regex_fail(parser, "repeating what can match the empty string is not supported");
    if (shape.sticky_capture || (possessive && shape.captures) || (!once && !shape.varies && inner_captures))
        regex_fail(parser, STALE_CAPTURE);
    if (possessive && shape.varies && !once)
        regex_fail(parser, "a possessive quantifier on such a group is not supported; write (?>...)");
    if (most < 0)
        buf_printf(&parser->out->pcre, "{%d,}", least);
    else
        buf_printf(&parser->out->pcre, "{%d,%d}", least, most);
    put(parser, possessive ? "+" : lazy ? "?" : "");
    shape.consumes &= least > 0;
    shape.varies |= least != most;
    shape.optional_capture |= least == 0 && shape.captures;
    return shape;
}

static struct shape read_alternatives(struct regex_parser *parser)
{
    struct shape all = {.consumes = true};
    bool several = false;
    if (++parser->depth > REGEX_NESTING_MAX)
        regex_fail(parser, "groups are nested too deeply");
    for (;; several = true) {
        bool consumes = false;
        while (parser->rest.size > 0 && regex_peek(parser) != '|' && regex_peek(parser) != ')') {
            struct shape one = read_quantified(parser);
            consumes |= one.consumes;
            all.varies |= one.varies;
            all.captures += one.captures;
            all.optional_capture |= one.optional_capture;
            all.sticky_capture |= one.sticky_capture;
        }
        all.consumes &= consumes;
        if (!regex_skip(parser, "|"))
            break;
        put(parser, "|");
    }
    if (several && all.sticky_capture)
        regex_fail(parser, STALE_CAPTURE);
    all.varies |= several;
    all.optional_capture |= several && all.captures;
    parser->depth--;
    return all;
}

/* Java resolves \Q...\E before it parses. */
static void resolve_quotes(struct str pattern, struct buf *out)
{
    struct regex_parser in = {.rest = pattern};
    for (bool quoted = false; in.rest.size > 0;) {
        if (regex_skip(&in, quoted ? "\\E" : "\\Q")) {
            quoted = !quoted;
        } else if (quoted && !(regex_peek(&in) < 0x80 && isalpha(regex_peek(&in)))) {
            buf_printf(out, "\\x{%x}", (unsigned)regex_next(&in));
        } else {
            if (!quoted && regex_skip(&in, "\\"))
                buf_put_u8(out, '\\');
            if (in.rest.size > 0)
                utf8_put(out, (uint32_t)regex_next(&in));
        }
    }
}

bool java_regex_translate(struct str pattern, struct java_translation *out, struct buf *why)
{
    struct buf plain = {0};
    if (pattern.size > JAVA_REGEX_SIZE_MAX) {
        buf_printf(why, "a regular expression can have at most %d bytes", JAVA_REGEX_SIZE_MAX);
        return false;
    }
    buf_reserve(&plain, 1);
    resolve_quotes(pattern, &plain);
    struct regex_parser parser = {.rest = {(const char *)plain.data, (int32_t)plain.size}, .out = out};
    read_alternatives(&parser);
    if (parser.rest.size > 0)
        regex_fail(&parser, "unmatched closing parenthesis");
    if (parser.error && parser.error_rest.size > 0)
        buf_printf(why, "before '%.*s': ", STR_ARG(utf8_front(parser.error_rest, 20)));
    if (parser.error)
        buf_printf(why, "%s", parser.error);
    buf_free(&plain);
    return !parser.error;
}
