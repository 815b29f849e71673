/* json.c - see json.h. */
#include "broker/cli/kafka/json.h"

#include "common/utf8.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { PARSE_FLAGS = JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL };

/* Returns the position after the string that begins at `pos`. */
static int32_t repair_string(char *text, int32_t size, int32_t pos)
{
    for (pos++; pos < size && text[pos] != '"';) {
        int32_t step = text[pos] == '\\' ? 2 : utf8_size((struct str){text + pos, size - pos});
        if (step == 0 || (uint8_t)text[pos] < ' ')
            text[pos] = '?';
        pos += step ? step : 1;
    }
    return pos + 1;
}

/* Returns the position after the number that begins at `pos`. What is no int64 stays no whole number. */
static int32_t repair_number(char *text, int32_t pos)
{
    char *start = text + pos, *end, canonical[24] = "0.5";
    size_t size = strspn(start, "+-0123456789.eE");
    errno = 0;
    long long value = strtoll(start, &end, 10);
    if (!errno && end == start + size)
        snprintf(canonical, sizeof canonical, "%lld", value);
    size_t used = strlen(canonical);
    for (size_t i = 0; used <= size && i < size; i++)
        start[i] = (char)(i < used ? canonical[i] : ' ');
    return pos + (int32_t)size;
}

/* A copy of the same size in which what json.h tolerates is JSON. */
static struct str repaired(struct arena *arena, struct str original)
{
    char *text = (char *)arena_str(arena, original).data;
    for (int32_t pos = 0; pos < original.size;) {
        if (text[pos] == '"')
            pos = repair_string(text, original.size, pos);
        else if (text[pos] && strchr("+-.0123456789", text[pos]))
            pos = repair_number(text, pos);
        else
            pos++;
    }
    return (struct str){text, original.size};
}

static int trailing_line(struct str text, int32_t end)
{
    int line = 1;
    for (int32_t pos = 0; pos < text.size; pos++) {
        if (pos >= end && !strchr(" \t\r\n", text.data[pos]))
            return line;
        line += text.data[pos] == '\n';
    }
    return 0;
}

struct json_file json_read(struct arena *arena, struct str text)
{
    json_error_t error, second;
    text = text.size > 0 ? text : STR("");
    struct json_file file = {.root = json_loadb(text.data, (size_t)text.size, PARSE_FLAGS, &error)};
    if (!file.root)
        file.root = json_loadb(repaired(arena, text).data, (size_t)text.size, PARSE_FLAGS, &second);
    else
        second = error;
    if (file.root)
        file.trailing_line = trailing_line(text, second.position);
    else if (!trailing_line(text, 0))
        file.error = STR("line 1, column 1: the file is empty");
    else
        file.error = arena_printf(arena, "line %d, column %d: %s", error.line,
                                  error.column > 0 ? error.column : 1, error.text);
    return file;
}

struct str json_text(struct arena *arena, const json_t *json)
{
    if (!json_is_string(json))
        return STR_NULL;
    return arena_str(arena, (struct str){json_string_value(json), (int32_t)json_string_length(json)});
}

bool json_int(const json_t *json, int64_t min, int64_t max, int64_t *value)
{
    *value = json_integer_value(json);
    return json_is_integer(json) && *value >= min && *value <= max;
}
