/* json.c - see json.h. */
#include "broker/tools/cli/kafka/json.h"

enum { PARSE_FLAGS = JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL };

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
    json_error_t error;
    text = text.size > 0 ? text : STR("");
    struct json_file file = {.root = json_loadb(text.data, (size_t)text.size, PARSE_FLAGS, &error)};
    if (file.root)
        file.trailing_line = trailing_line(text, error.position);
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
