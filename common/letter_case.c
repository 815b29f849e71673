/* letter_case.c - see letter_case.h. */
#include "common/letter_case.h"

#include "common/letter_case_table.h"
#include "common/utf8.h"
#include "common/vec.h"

enum { CAPITAL_SIGMA = 0x3a3, FINAL_SIGMA = 0x3c2, CAPITAL_I_WITH_DOT = 0x130, COMBINING_DOT = 0x307 };

static uint32_t map(const struct case_run *runs, size_t count, uint32_t code)
{
    for (size_t i = 0; i < count && runs[i].first <= code; i++)
        if (code <= runs[i].last && (code - runs[i].first) % runs[i].stride == 0)
            return (uint32_t)((int32_t)code + runs[i].delta);
    return code;
}

static uint32_t take(struct str *text)
{
    uint32_t code = utf8_code(*text);
    int32_t size = utf8_size(*text);
    verify(size > 0);
    *text = (struct str){text->data + size, text->size - size};
    return code;
}

/* NULL: the upper case of `code` is one character. */
static const uint16_t *find_expansion(uint32_t code)
{
    for (size_t i = 0; i < countof(upper_expansions); i++)
        if (upper_expansions[i][0] == code)
            return upper_expansions[i];
    return NULL;
}

void letter_case_put_upper(struct buf *out, struct str text)
{
    while (text.size > 0) {
        uint32_t code = take(&text);
        const uint16_t *expansion = find_expansion(code);
        for (int i = 1; expansion && i < 4 && expansion[i]; i++)
            utf8_put(out, expansion[i]);
        if (!expansion)
            utf8_put(out, map(to_upper, countof(to_upper), code));
    }
}

/* ---- the final sigma: it follows a letter of its word, and no letter follows it in that word ---- */

enum kind { KIND_OTHER, KIND_LETTER, KIND_DIGIT, KIND_UNKNOWN };

struct codes {
    VEC(uint32_t) list;
};

static uint32_t code_at(const struct codes *codes, int64_t at)
{
    return at >= 0 && at < (int64_t)codes->list.count ? codes->list.items[at] : ' ';
}

static enum kind kind_of(uint32_t code)
{
    bool cased = map(to_lower, countof(to_lower), code) != code ||
                 map(to_upper, countof(to_upper), code) != code || find_expansion(code);
    if (cased && code < 0x2000 && code != 0x345) /* The others include symbols and a combining mark. */
        return KIND_LETTER;
    return code >= '0' && code <= '9' ? KIND_DIGIT : code < 0x80 ? KIND_OTHER : KIND_UNKNOWN;
}

/* Walks through the word from `at`. KIND_OTHER: it ends before another letter. */
static enum kind find_letter(const struct codes *codes, int64_t at, int step)
{
    for (enum kind previous = KIND_LETTER;; previous = KIND_DIGIT) {
        at += step;
        uint32_t code = code_at(codes, at);
        enum kind kind = kind_of(code);
        /* Java's words go on across one such character between two letters, or between two digits. */
        if (kind == KIND_OTHER && code && strchr(previous == KIND_LETTER ? "-_.'\"" : ",.'\"", (int)code)) {
            at += step;
            kind = kind_of(code_at(codes, at));
            kind = kind == previous || kind == KIND_UNKNOWN ? kind : KIND_OTHER;
        }
        if (kind != KIND_DIGIT)
            return kind;
    }
}

bool letter_case_put_lower(struct buf *out, struct str text)
{
    struct codes codes = {0};
    bool known = true;
    while (text.size > 0)
        vec_push(&codes.list, take(&text));
    for (int64_t at = 0; at < (int64_t)codes.list.count; at++) {
        uint32_t code = code_at(&codes, at), lower = map(to_lower, countof(to_lower), code);
        if (code == CAPITAL_SIGMA) {
            enum kind before = find_letter(&codes, at, -1), after = find_letter(&codes, at, 1);
            bool may_be_final = before != KIND_OTHER && after != KIND_LETTER;
            known &= !may_be_final || (before == KIND_LETTER && after == KIND_OTHER);
            lower = may_be_final ? FINAL_SIGMA : lower;
        }
        if (code == CAPITAL_I_WITH_DOT)
            buf_put_u8(out, 'i');
        utf8_put(out, code == CAPITAL_I_WITH_DOT ? COMBINING_DOT : lower);
    }
    vec_free(&codes.list);
    return known;
}
