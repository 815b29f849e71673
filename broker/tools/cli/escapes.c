/* escapes.c - \n, \r, \t, \0, \e, \\ and \xNN in the values of options. Any other backslash stands for
 * itself. */
#include "broker/tools/cli/record_format.h"

#include <ctype.h>
#include <stdlib.h>

const char *escapes_put_one(struct buf *out, const char *at)
{
    static const char names[] = "nrt0e\\", values[] = "\n\r\t\0\033\\";
    if (at[1] == 'x' && isxdigit((unsigned char)at[2]) && isxdigit((unsigned char)at[3])) {
        const char digits[] = {at[2], at[3], '\0'};
        buf_put_u8(out, (uint8_t)strtol(digits, NULL, 16));
        return at + 4;
    }

    const char *name = at[1] ? strchr(names, at[1]) : NULL;
    buf_put_u8(out, name ? (uint8_t)values[name - names] : '\\');
    return at + (name ? 2 : 1);
}

void escapes_put(struct buf *out, const char *text)
{
    while (*text) {
        if (*text == '\\')
            text = escapes_put_one(out, text);
        else
            buf_put_u8(out, (uint8_t)*text++);
    }
}
