/* tabbed.c - see tabbed.h. */
#include "broker/tools/cli/kafka/tabbed.h"

#include "broker/tools/client/terminal.h"

#include <stdarg.h>
#include <stdio.h>

void tabbed_put(struct tabbed *table, const char *format, ...)
{
    char text[1024];
    va_list list;
    va_start(list, format);
    int size = vsnprintf(text, sizeof text, format, list);
    va_end(list);
    size = size < (int)sizeof text ? size : (int)sizeof text - 1;
    vec_push(&table->cells, terminal_field(arena_str(&table->arena, (struct str){text, size})));
}

void tabbed_print(struct tabbed *table)
{
    enum { COLUMNS_MAX = 16 };
    int widths[COLUMNS_MAX];
    size_t columns = 0;
    for (const char *at = table->columns; *at; at += strcspn(at, " ") + (at[strcspn(at, " ")] == ' ')) {
        verify(columns < COLUMNS_MAX);
        widths[columns++] = (int)strcspn(at, " ");
    }
    for (size_t i = 0; i < table->cells.count; i++)
        if (table->cells.items[i].size > widths[i % columns])
            widths[i % columns] = table->cells.items[i].size;
    const char *name = table->columns;
    for (size_t c = 0; c < columns; c++, name += strcspn(name, " ") + 1)
        printf("%-*.*s\t", widths[c], (int)strcspn(name, " "), name);
    for (size_t i = 0; i < table->cells.count; i++)
        printf("%s%-*.*s\t", i % columns ? "" : "\n", widths[i % columns], STR_ARG(table->cells.items[i]));
    putchar('\n');
    vec_free(&table->cells);
    arena_free(&table->arena);
}
