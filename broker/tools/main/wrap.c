/* wrap.c - see wrap.h. */
#include "broker/tools/main/wrap.h"

#include <ctype.h>

/* Up to the first space outside of brackets, or inside them if that would be longer than `room`. */
static int32_t word_size(struct str text, int room)
{
    int32_t size = 0, first_space = -1;
    for (int depth = 0; size < text.size; size++) {
        depth += (text.data[size] == '[') - (text.data[size] == ']');
        if (!isspace((unsigned char)text.data[size]))
            continue;

        first_space = first_space < 0 ? size : first_space;
        if (depth <= 0)
            break;
    }
    return size > room && first_space > 0 ? first_space : size;
}

void wrap_print(FILE *to, struct wrap_place place, struct str text)
{
    bool has_word = false;
    for (int32_t at = 0; at < text.size;) {
        if (isspace((unsigned char)text.data[at])) {
            at++;
            continue;
        }

        int32_t size = word_size((struct str){text.data + at, text.size - at}, WRAP_COLUMNS - place.indent);
        if (has_word && place.column + 1 + size > WRAP_COLUMNS) {
            fprintf(to, "\n%*s", place.indent, "");
            place.column = place.indent;
            has_word = false;
        }

        fprintf(to, "%s%.*s", has_word ? " " : "", size, text.data + at);
        place.column += has_word + size;
        has_word = true;
        at += size;
    }
    fputc('\n', to);
}
