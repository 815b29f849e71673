/* java_replacement.c - see java_replacement.h. */
#include "common/java_replacement.h"

#include <ctype.h>

/* After a '$'. "$12" is group 12, or group 1 and a "2" when there are fewer. -1: Java would throw. */
static int read_reference(const char **at, const struct java_regex *pattern)
{
    int groups = java_regex_group_count(pattern);
    if (**at == '{') {
        struct str name = {*at + 1, (int32_t)strcspn(*at + 1, "}")};
        *at = name.data + name.size;
        return *(*at)++ == '}' ? java_regex_group_named(pattern, name) : -1;
    }
    if (!isdigit((uint8_t) * *at))
        return -1;
    int number = *(*at)++ - '0';
    while (isdigit((uint8_t) * *at) && number * 10 + (**at - '0') <= groups)
        number = number * 10 + (*(*at)++ - '0');
    return number <= groups ? number : -1;
}

void java_replacement_init(struct java_replacement *replacement, const char *text,
                           const struct java_regex *pattern)
{
    *replacement = (struct java_replacement){0};
    for (const char *at = text; !replacement->broken && *at;) {
        struct java_replacement_part part = {-1, *at++};
        if (part.byte == '$') {
            part.group = read_reference(&at, pattern);
            replacement->broken = part.group < 0;
        } else if (part.byte == '\\') {
            part.byte = *at++;
            replacement->broken = part.byte == '\0';
        }
        vec_push(&replacement->parts, part);
    }
}

void java_replacement_free(struct java_replacement *replacement)
{
    vec_free(&replacement->parts);
}

bool java_replace(const struct java_replacement *replacement, struct java_matcher *matcher, bool all,
                  struct buf *out)
{
    const char *done = matcher->text.data;
    for (bool more = true; more && out->size <= JAVA_REPLACED_SIZE_MAX && java_matcher_find(matcher);
         more = all) {
        if (replacement->broken)
            return false;
        struct str match = matcher->groups[0];
        buf_put(out, done, (size_t)(match.data - done));
        done = match.data + match.size;
        for (size_t i = 0; i < replacement->parts.count && out->size <= JAVA_REPLACED_SIZE_MAX; i++) {
            const struct java_replacement_part *part = &replacement->parts.items[i];
            struct str text = part->group < 0 ? (struct str){&part->byte, 1} : matcher->groups[part->group];
            buf_put(out, text.data, (size_t)text.size);
        }
    }
    buf_put(out, done, (size_t)(matcher->text.data + matcher->text.size - done));
    return !matcher->failed && out->size <= JAVA_REPLACED_SIZE_MAX;
}
