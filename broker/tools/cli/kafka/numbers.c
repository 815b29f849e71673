/* numbers.c - see numbers.h. */
#include "broker/tools/cli/kafka/numbers.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *java_double(double value, char text[JAVA_DOUBLE])
{
    double size = fabs(value);
    int digits = 0;
    char *e;
    if (!isfinite(value)) {
        snprintf(text, JAVA_DOUBLE, "%s", isnan(value) ? "NaN" : value < 0 ? "-Infinity" : "Infinity");
        return text;
    }
    do
        snprintf(text, JAVA_DOUBLE, "%.*e", digits, value);
    while (strtod(text, NULL) != value && ++digits < 17);
    int exponent = atoi(strchr(text, 'e') + 1);
    if (size != 0 && (size < 1e-3 || size >= 1e7)) {
        snprintf(text, JAVA_DOUBLE, "%.*e", digits ? digits : 1, value);
        e = strchr(text, 'e');
        snprintf(e, (size_t)(text + JAVA_DOUBLE - e), "E%d", exponent);
    } else {
        snprintf(text, JAVA_DOUBLE, "%.*f", digits > exponent ? digits - exponent : 1, value);
    }
    return text;
}

const char *java_float(float value, char text[JAVA_DOUBLE])
{
    int digits = 1;
    do
        snprintf(text, JAVA_DOUBLE, "%.*e", digits, (double)value);
    while (strtof(text, NULL) != value && ++digits < 9);
    return java_double(strtod(text, NULL), text);
}
