/*
 * proto_lexer.h - the tokens of a .proto file. After an error of the build, every token is PROTO_TOKEN_END,
 * so all loops of the parser end. PURE.
 */
#ifndef BROKER_SCHEMA_PROTO_LEXER_H
#define BROKER_SCHEMA_PROTO_LEXER_H

#include "broker/base/schema/proto_model.h"

enum proto_token {
    PROTO_TOKEN_END,
    PROTO_TOKEN_WORD,
    PROTO_TOKEN_NUMBER,
    PROTO_TOKEN_STRING,
    PROTO_TOKEN_SIGN
};

struct proto_lexer {
    struct proto_build *build;
    struct str in;
    int32_t pos;
    int line;
    enum proto_token token; /* The one that comes next. */
    struct str text;        /* Of that token. A string has its quotes. */
    struct buf scratch;
};

void proto_lexer_init(struct proto_lexer *lexer, struct proto_build *build, struct str text);
void proto_lexer_deinit(struct proto_lexer *lexer);
void proto_advance(struct proto_lexer *lexer);

/* Whether the next token is this word or sign. proto_accept() also consumes it. */
bool proto_sees(const struct proto_lexer *lexer, const char *text);
bool proto_accept(struct proto_lexer *lexer, const char *text);
bool proto_sees_pair(const struct proto_lexer *lexer, const char *text,
                     char sign); /* With `sign` after it. */

void proto_expect(struct proto_lexer *lexer, const char *text);
void proto_fail_expected(struct proto_lexer *lexer, const char *what);

/* Consumes the sign that ends a block. true: the block has ended, or there is an error. */
bool proto_ends(struct proto_lexer *lexer, const char *sign);

/* These return copies in the arena, or an empty text after an error. `what` is for the error. */
struct str proto_take_word(struct proto_lexer *lexer, const char *what);
struct str proto_take_name(struct proto_lexer *lexer, const char *what); /* a.b.c or .a.b.c */
struct str proto_take_string(struct proto_lexer *lexer);                 /* Adjacent strings are joined. */
int32_t proto_take_int32(struct proto_lexer *lexer, const char *what);

/* Appends the bytes that the inside of a string stands for. An unknown escape is the character itself. */
void proto_unescape(struct str text, struct buf *out);

bool proto_is_word(struct str text);
bool proto_is_name(struct str text);

struct proto_integer {
    bool is_negative;
    uint64_t magnitude;
};

/* These read a literal with an optional minus sign: decimal, octal or hexadecimal; or any number, inf or nan.
 */
bool proto_read_integer(struct str text, struct proto_integer *integer);
bool proto_read_real(struct str text, double *real);

#endif
