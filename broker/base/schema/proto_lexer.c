/* proto_lexer.c - see proto_lexer.h. */
#include "broker/base/schema/proto_lexer.h"

#include "common/encoding.h"
#include "common/utf8.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { QUOTED_MAX = 40, NO_DIGIT = 99, CODE_MAX = 0x10ffff };

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

static unsigned digit_value(char c)
{
    if (char_is_digit(c))
        return (unsigned)(c - '0');

    char lower = (char)(c | 0x20);
    return lower >= 'a' && lower <= 'f' ? (unsigned)(lower - 'a' + 10) : NO_DIGIT;
}

static char char_at(struct str text, int32_t pos)
{
    if (pos >= text.size)
        return '\0';
    return text.data[pos];
}

static char peek(const struct proto_lexer *lexer, int32_t ahead)
{
    return char_at(lexer->in, lexer->pos + ahead);
}

static bool is_at_line_end(const struct proto_lexer *lexer)
{
    return peek(lexer, 0) == '\n' || (peek(lexer, 0) == '\r' && peek(lexer, 1) != '\n');
}

static void step(struct proto_lexer *lexer)
{
    lexer->line += is_at_line_end(lexer);
    lexer->pos++;
}

static void skip_block_comment(struct proto_lexer *lexer)
{
    int line = lexer->line;
    for (lexer->pos += 2; lexer->pos < lexer->in.size; step(lexer)) {
        if (peek(lexer, 0) == '*' && peek(lexer, 1) == '/') {
            lexer->pos += 2;
            return;
        }
    }
    proto_fail(lexer->build, line, "a comment does not end");
}

static void skip_space(struct proto_lexer *lexer)
{
    for (;;) {
        char c = peek(lexer, 0);
        if (c == ' ' || (c >= '\t' && c <= '\r')) {
            step(lexer);
        } else if (c == '/' && peek(lexer, 1) == '*') {
            skip_block_comment(lexer);
        } else if (c == '/' && peek(lexer, 1) == '/') {
            while (lexer->pos < lexer->in.size && !is_at_line_end(lexer))
                lexer->pos++;
        } else {
            return;
        }
    }
}

static void scan_word(struct proto_lexer *lexer)
{
    /* Confluent stores names with dashes, although no compiler takes them. */
    bool allows_dash = !proto_is_strict(lexer->build);
    while (is_letter(peek(lexer, 0)) || char_is_digit(peek(lexer, 0)) ||
           (allows_dash && peek(lexer, 0) == '-'))
        lexer->pos++;
}

static void scan_number(struct proto_lexer *lexer)
{
    for (char before = '\0';; before = peek(lexer, 0), lexer->pos++) {
        char c = peek(lexer, 0);
        bool is_exponent_sign = (c == '+' || c == '-') && (before == 'e' || before == 'E');
        if (!char_is_digit(c) && !is_letter(c) && c != '.' && !is_exponent_sign)
            return;
    }
}

static void scan_string(struct proto_lexer *lexer)
{
    char quote = lexer->in.data[lexer->pos++];
    while (lexer->pos < lexer->in.size && peek(lexer, 0) != quote && peek(lexer, 0) != '\n')
        lexer->pos += peek(lexer, 0) == '\\' && peek(lexer, 1) != '\n' ? 2 : 1;

    if (peek(lexer, 0) == quote)
        lexer->pos++;
    else
        proto_fail(lexer->build, lexer->line, "a string does not end in its line");
}

static enum proto_token scan_token(struct proto_lexer *lexer)
{
    char c = peek(lexer, 0);
    if (is_letter(c)) {
        scan_word(lexer);
        return PROTO_TOKEN_WORD;
    }
    if (char_is_digit(c) || (c == '.' && char_is_digit(peek(lexer, 1)))) {
        scan_number(lexer);
        return PROTO_TOKEN_NUMBER;
    }
    if (c == '"' || c == '\'') {
        scan_string(lexer);
        return PROTO_TOKEN_STRING;
    }

    if (!c)
        proto_fail(lexer->build, lexer->line, "there is a NUL byte; the file must be UTF-8, not UTF-16");

    int32_t size = utf8_size((struct str){lexer->in.data + lexer->pos, lexer->in.size - lexer->pos});
    lexer->pos += size ? size : 1;
    return PROTO_TOKEN_SIGN;
}

void proto_advance(struct proto_lexer *lexer)
{
    lexer->token = PROTO_TOKEN_END;
    lexer->text = STR("");
    if (!proto_charge(lexer->build, 0))
        return;

    skip_space(lexer);
    if (lexer->pos >= lexer->in.size)
        return;

    int32_t start = lexer->pos;
    enum proto_token token = scan_token(lexer);
    if (token != PROTO_TOKEN_STRING && lexer->pos - start > PROTO_NAME_MAX)
        proto_fail_limit(lexer->build, lexer->line, "a name or number has more than %d bytes",
                         PROTO_NAME_MAX);
    if (lexer->build->err)
        return;

    lexer->token = token;
    lexer->text = (struct str){lexer->in.data + start, lexer->pos - start};
}

void proto_lexer_init(struct proto_lexer *lexer, struct proto_build *build, struct str text)
{
    *lexer = (struct proto_lexer){.build = build, .in = encoding_skip_mark(text), .line = 1};
    proto_advance(lexer);
}

void proto_lexer_deinit(struct proto_lexer *lexer)
{
    buf_free(&lexer->scratch);
}

bool proto_sees(const struct proto_lexer *lexer, const char *text)
{
    return !lexer->build->err && lexer->text.data[0] == text[0] && str_is(lexer->text, text);
}

bool proto_sees_pair(const struct proto_lexer *lexer, const char *text, char sign)
{
    if (!proto_sees(lexer, text))
        return false;

    struct proto_lexer ahead = *lexer;
    skip_space(&ahead);
    return peek(&ahead, 0) == sign;
}

bool proto_accept(struct proto_lexer *lexer, const char *text)
{
    bool is_there = proto_sees(lexer, text);
    if (is_there)
        proto_advance(lexer);
    return is_there;
}

void proto_fail_expected(struct proto_lexer *lexer, const char *what)
{
    if (lexer->token == PROTO_TOKEN_END)
        proto_fail(lexer->build, lexer->line, "expected %s, but the file ends", what);
    else
        proto_fail(lexer->build, lexer->line, "expected %s, but found '%.*s'", what,
                   STR_ARG(utf8_front(lexer->text, QUOTED_MAX)));
    proto_advance(lexer);
}

void proto_expect(struct proto_lexer *lexer, const char *text)
{
    if (proto_accept(lexer, text))
        return;

    char what[QUOTED_MAX];
    snprintf(what, sizeof what, "'%s'", text);
    proto_fail_expected(lexer, what);
}

bool proto_ends(struct proto_lexer *lexer, const char *sign)
{
    if (!lexer->build->err && lexer->token != PROTO_TOKEN_END)
        return proto_accept(lexer, sign);

    proto_expect(lexer, sign);
    return true;
}

struct str proto_take_word(struct proto_lexer *lexer, const char *what)
{
    if (lexer->token != PROTO_TOKEN_WORD) {
        proto_fail_expected(lexer, what);
        return STR("");
    }

    struct str word = arena_str(lexer->build->arena, lexer->text);
    proto_advance(lexer);
    return word;
}

struct str proto_take_name(struct proto_lexer *lexer, const char *what)
{
    struct buf *name = &lexer->scratch;
    name->size = 0;

    for (bool has_dot = proto_accept(lexer, "."); has_dot || !name->size;
         has_dot = proto_accept(lexer, ".")) {
        if (lexer->token != PROTO_TOKEN_WORD) {
            proto_fail_expected(lexer, what);
            return STR("");
        }

        buf_put(name, ".", has_dot);
        buf_put_str(name, lexer->text);
        if (name->size > PROTO_NAME_MAX + (size_t)(name->data[0] == '.'))
            proto_fail_limit(lexer->build, lexer->line, "a name has more than %d bytes", PROTO_NAME_MAX);
        proto_advance(lexer);
    }
    return arena_str(lexer->build->arena, buf_text(name));
}

struct str proto_take_string(struct proto_lexer *lexer)
{
    if (lexer->token != PROTO_TOKEN_STRING)
        proto_fail_expected(lexer, "a string in quotes");

    lexer->scratch.size = 0;
    for (; lexer->token == PROTO_TOKEN_STRING; proto_advance(lexer))
        proto_unescape((struct str){lexer->text.data + 1, lexer->text.size - 2}, &lexer->scratch);
    return arena_str(lexer->build->arena, buf_text(&lexer->scratch));
}

int32_t proto_take_int32(struct proto_lexer *lexer, const char *what)
{
    bool is_negative = proto_accept(lexer, "-");
    struct proto_integer integer;
    if (lexer->token != PROTO_TOKEN_NUMBER || !proto_read_integer(lexer->text, &integer)) {
        proto_fail_expected(lexer, what);
        return 0;
    }

    if (integer.magnitude > (uint64_t)INT32_MAX + is_negative) {
        proto_fail(lexer->build, lexer->line, "the number %.*s does not fit into 32 bits",
                   STR_ARG(lexer->text));
        integer.magnitude = 0;
    }

    proto_advance(lexer);
    return (int32_t)(is_negative ? -(int64_t)integer.magnitude : (int64_t)integer.magnitude);
}

/* Reads up to `count_max` digits at `pos`, and moves `pos` past them. */
static uint32_t read_digits(struct str text, int32_t *pos, unsigned base, int count_max)
{
    uint32_t value = 0;
    for (int count = 0; count < count_max && digit_value(char_at(text, *pos)) < base; count++)
        value = value * base + digit_value(text.data[(*pos)++]);
    return value;
}

static void unescape_unicode(struct str text, int32_t *pos, int count, struct buf *out)
{
    uint32_t code = read_digits(text, pos, 16, count);
    if (char_at(text, *pos) == '\\' && char_at(text, *pos + 1) == 'u') {
        int32_t after = *pos + 2;
        uint32_t joined = encoding_join_surrogates(code, read_digits(text, &after, 16, 4));
        if (joined) {
            code = joined;
            *pos = after;
        }
    }
    utf8_put(out, code <= CODE_MAX ? code : ENCODING_REPLACEMENT);
}

void proto_unescape(struct str text, struct buf *out)
{
    static const char LETTERS[] = "abfnrtv", CONTROLS[] = "\a\b\f\n\r\t\v";

    for (int32_t pos = 0; pos < text.size;) {
        char c = text.data[pos++];
        if (c != '\\' || pos == text.size) {
            buf_put_u8(out, (uint8_t)c);
            continue;
        }
        if (digit_value(text.data[pos]) < 8) {
            buf_put_u8(out, (uint8_t)read_digits(text, &pos, 8, 3));
            continue;
        }

        c = text.data[pos++];
        bool has_digit = digit_value(char_at(text, pos)) != NO_DIGIT;
        const char *letter = c ? strchr(LETTERS, c) : NULL;
        if (has_digit && (c == 'x' || c == 'X'))
            buf_put_u8(out, (uint8_t)read_digits(text, &pos, 16, 2));
        else if (has_digit && (c == 'u' || c == 'U'))
            unescape_unicode(text, &pos, c == 'u' ? 4 : 8, out);
        else
            buf_put_u8(out, (uint8_t)(letter ? CONTROLS[letter - LETTERS] : c));
    }
}

bool proto_is_name(struct str text)
{
    bool starts_word = true;
    int32_t first = char_at(text, 0) == '.';
    for (int32_t i = first; i < text.size; i++) {
        char c = text.data[i];
        if (!is_letter(c) && (starts_word || (!char_is_digit(c) && c != '.')))
            return false;
        starts_word = c == '.';
    }
    return !starts_word && text.size - first <= PROTO_NAME_MAX;
}

bool proto_is_word(struct str text)
{
    return proto_is_name(text) && !memchr(text.data, '.', (size_t)text.size);
}

bool proto_read_integer(struct str text, struct proto_integer *integer)
{
    *integer = (struct proto_integer){.is_negative = char_at(text, 0) == '-'};
    int32_t pos = integer->is_negative;

    unsigned base = char_at(text, pos) == '0' ? 8 : 10;
    if (base == 8 && (char_at(text, pos + 1) == 'x' || char_at(text, pos + 1) == 'X')) {
        base = 16;
        pos += 2;
    }

    bool is_valid = pos < text.size;
    for (; is_valid && pos < text.size; pos++) {
        unsigned digit = digit_value(text.data[pos]);
        is_valid = digit < base && !__builtin_mul_overflow(integer->magnitude, base, &integer->magnitude) &&
                   !__builtin_add_overflow(integer->magnitude, digit, &integer->magnitude);
    }
    return is_valid;
}

static bool read_magnitude(struct str text, double *real)
{
    struct proto_integer integer;
    if (str_is_any_case(text, "inf") || str_is_any_case(text, "infinity") || str_is_any_case(text, "nan")) {
        *real = (text.data[0] | 0x20) == 'n' ? NAN : INFINITY;
        return true;
    }
    if (text.size > PROTO_NAME_MAX || !(char_is_digit(char_at(text, 0)) || char_at(text, 0) == '.'))
        return false;
    if (proto_read_integer(text, &integer)) {
        *real = (double)integer.magnitude;
        return true;
    }

    char copy[PROTO_NAME_MAX + 1], *end = NULL;
    int32_t size = text.size - ((text.data[text.size - 1] | 0x20) == 'f');
    text_join(copy, sizeof copy, (struct str){text.data, size}, "");
    *real = strtod(copy, &end);
    return end == copy + size && !strpbrk(copy, "xX");
}

bool proto_read_real(struct str text, double *real)
{
    if (char_at(text, 0) != '-')
        return read_magnitude(text, real);

    if (!read_magnitude((struct str){text.data + 1, text.size - 1}, real))
        return false;
    *real = isnan(*real) ? *real : -*real;
    return true;
}
