/* json_limit.c - see json_limit.h. */
#include "common/json_limit.h"

bool json_limit_is_exceeded(struct str text)
{
    if (text.size <= JSON_VALUES_MAX)
        return false;

    int32_t count = 0;
    bool quoted = false;
    for (int32_t i = 0; i < text.size; i++) {
        char c = text.data[i];
        if (c == '\\')
            i++;
        else if (c == '"')
            quoted = !quoted;
        else if (!quoted && (c == ',' || c == '[' || c == '{'))
            count++;
    }
    return count > JSON_VALUES_MAX;
}
