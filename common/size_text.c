/* size_text.c - see size_text.h. */
#include "common/size_text.h"

#include "common/check.h"

#include <stdio.h>

const char *size_print(int64_t bytes, char text[SIZE_TEXT])
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double value = (double)bytes / 1024;
    size_t unit = 0;
    for (; value >= 1024 && unit + 1 < countof(units); unit++)
        value /= 1024;
    if (bytes < 1024)
        snprintf(text, SIZE_TEXT, "%d B", (int)bytes);
    else
        snprintf(text, SIZE_TEXT, "%.1f %s", value, units[unit]);
    return text;
}
