/* import_findings.c - see import_findings.h. */
#include "broker/core/cluster/import_findings.h"

#include <stdarg.h>
#include <stdio.h>

enum { FINDING_SIZE_MAX = 8192 };

static PRINTF(2, 0) void add(finding_list *list, const char *format, va_list arguments)
{
    char text[FINDING_SIZE_MAX];
    vsnprintf(text, sizeof text, format, arguments);
    vec_push(list, mem_copy_text(text, strlen(text)));
}

void findings_refuse(struct findings *findings, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add(&findings->refusals, format, arguments);
    va_end(arguments);
}

void findings_differ(struct findings *findings, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add(&findings->differences, format, arguments);
    va_end(arguments);
}

void findings_skip(struct findings *findings, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add(&findings->not_examined, format, arguments);
    va_end(arguments);
}

void findings_free(struct findings *findings)
{
    vec_free_with_items(&findings->refusals);
    vec_free_with_items(&findings->differences);
    vec_free_with_items(&findings->not_examined);
}
