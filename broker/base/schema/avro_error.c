/* avro_error.c - errors that name the field. See avro.h. */
#include "broker/base/schema/avro.h"

#include "common/printable.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum { STEPS_SHOWN_MAX = 10, STEP_SIZE_MAX = 64, TEXT_SIZE_MAX = 1024 };

void avro_path_put(const struct avro_path *path, struct buf *out)
{
    const struct avro_path *steps[STEPS_SHOWN_MAX];
    int count = 0;
    for (; path && count < STEPS_SHOWN_MAX; path = path->parent)
        steps[count++] = path;
    if (path)
        buf_printf(out, "...");

    for (int i = count - 1; i >= 0; i--) {
        const struct avro_path *step = steps[i];
        if (step->name.size >= 0) {
            if (i < count - 1)
                buf_put_u8(out, '.');
            printable_put(out, utf8_front(step->name, STEP_SIZE_MAX));
        } else if (step->index == AVRO_NONE) {
            buf_printf(out, "[]");
        } else {
            buf_printf(out, "[%" PRId64 "]", step->index);
        }
    }
}

PRINTF(3, 0)
static void put_sentence(struct buf *why, const struct avro_path *path, const char *format, va_list arguments)
{
    char text[TEXT_SIZE_MAX];
    vsnprintf(text, sizeof text, format, arguments);

    if (path) {
        buf_printf(why, "Field '");
        avro_path_put(path, why);
        buf_printf(why, "': ");
    } else if (text[0] >= 'a' && text[0] <= 'z') {
        text[0] = (char)(text[0] - 'a' + 'A');
    }

    printable_put(why, str_of(text));
    buf_put_u8(why, '.');
}

bool avro_refuse(struct avro_error *error, const struct avro_path *path, const char *format, ...)
{
    if (error->err)
        return false;

    va_list arguments;
    va_start(arguments, format);
    put_sentence(error->why, path, format, arguments);
    va_end(arguments);

    error->err = ERR_INVALID;
    return false;
}

bool avro_exceed(struct avro_error *error, const struct avro_path *path, const char *format, ...)
{
    if (error->err)
        return false;

    va_list arguments;
    va_start(arguments, format);
    put_sentence(error->why, path, format, arguments);
    va_end(arguments);

    error->err = ERR_LIMIT;
    return false;
}

bool avro_relay_refusal(struct avro_error *error, const struct avro_path *path,
                        const struct schema_visitor *visitor)
{
    return visitor->err == ERR_LIMIT ? avro_exceed(error, path, "%s", visitor->reason)
                                     : avro_refuse(error, path, "%s", visitor->reason);
}
