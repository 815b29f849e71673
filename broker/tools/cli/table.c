/* table.c - see table.h. */
#include "broker/tools/cli/table.h"

#include "broker/tools/client/terminal.h"
#include "common/printable.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <time.h>

static int count_columns(const char *columns)
{
    int count = 1;
    for (const char *at = columns; *at; at++)
        count += *at == ' ';
    return count;
}

struct table table_of(const struct args *args, const char *columns)
{
    return (struct table){.columns = columns, .column_count = count_columns(columns), .json = arg_json(args)};
}

void table_narrow(struct table *table, const char *columns)
{
    size_t width = (size_t)table->column_count, kept = 0;
    table->columns = columns;
    table->column_count = count_columns(columns);

    for (size_t i = 0; i < table->cells.count; i++)
        if (i % width < (size_t)table->column_count)
            table->cells.items[kept++] = table->cells.items[i];
        else
            mem_free(table->cells.items[i].text);
    table->cells.count = kept;
}

static void put(struct table *table, const char *text, size_t size, bool quoted)
{
    vec_push(&table->cells, ((struct table_cell){mem_copy_text(text, size), quoted}));
}

void table_text(struct table *table, struct str text)
{
    if (!table->json)
        text = terminal_field(text);
    if (text.size < 0)
        put(table, table->json ? "null" : "-", table->json ? 4 : 1, false);
    else
        put(table, text.data ? text.data : "", (size_t)text.size, true);
}

void table_int(struct table *table, int64_t value)
{
    char text[24];
    put(table, text, (size_t)snprintf(text, sizeof text, "%lld", (long long)value), false);
}

void table_int_if(struct table *table, bool is_known, int64_t value)
{
    if (is_known)
        table_int(table, value);
    else
        table_text(table, STR_NULL);
}

void table_real(struct table *table, double value)
{
    char text[32];
    if (isfinite(value))
        put(table, text,
            (size_t)snprintf(text, sizeof text,
                             table->json || value == (double)(int64_t)value ? "%.15g" : "%.1f", value),
            false);
    else
        table_text(table, STR_NULL);
}

void table_json(struct table *table, struct str json)
{
    put(table, json.data, (size_t)json.size, false);
}

void table_bool(struct table *table, bool value)
{
    if (table->json)
        put(table, value ? "true" : "false", value ? 4 : 5, false);
    else
        put(table, value ? "yes" : "no", value ? 3 : 2, false);
}

void table_size(struct table *table, int64_t bytes)
{
    char text[SIZE_TEXT];
    if (table->json)
        table_int(table, bytes);
    else
        table_text(table, str_of(size_print(bytes, text)));
}

void table_time(struct table *table, int64_t ms)
{
    char text[64];
    struct tm local;
    time_t seconds = (time_t)(ms / 1000);

    if (ms < 0)
        table_text(table, STR_NULL);
    else if (table->json || !localtime_r(&seconds, &local) ||
             !strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &local))
        table_int(table, ms);
    else
        table_text(table, str_of(text));
}

void table_ids(struct table *table, const int32_t *ids, int32_t count)
{
    struct buf text = {0};
    buf_printf(&text, table->json ? "[" : count > 0 ? "" : "-");
    for (int32_t i = 0; i < count; i++)
        buf_printf(&text, "%s%d", i ? "," : "", ids[i]);
    buf_printf(&text, table->json ? "]" : "");
    put(table, (char *)text.data, text.size, false);
    buf_free(&text);
}

static void print_json_text(const char *text)
{
    struct buf out = {0};
    printable_put_json(&out, str_of(text));
    fwrite(out.data, 1, out.size, stdout);
    buf_free(&out);
}

static void print_json(const struct table *table)
{
    printf("[");
    const char *name = table->columns;
    for (size_t i = 0; i < table->cells.count; i++) {
        size_t column = i % (size_t)table->column_count;
        name = column ? name + strcspn(name, " ") + 1 : table->columns;
        printf("%s\"%.*s\":", column ? "," : i ? "},\n {" : "{", (int)strcspn(name, " "), name);
        if (table->cells.items[i].quoted)
            print_json_text(table->cells.items[i].text);
        else
            printf("%s", table->cells.items[i].text);
    }
    printf(table->cells.count ? "}]\n" : "]\n");
}

static void end_cell(bool last, size_t padding)
{
    if (last)
        putchar('\n');
    else
        printf("%*s", (int)padding + 2, "");
}

static void print_columns(const struct table *table)
{
    size_t columns = (size_t)table->column_count;
    size_t *widths = mem_zalloc(columns * sizeof *widths);
    const char *name = table->columns;
    for (size_t i = 0; i < columns; i++, name += strcspn(name, " ") + 1) {
        widths[i] = strcspn(name, " ");
        for (size_t at = i; at < table->cells.count; at += columns) {
            size_t size = strlen(table->cells.items[at].text);
            widths[i] = size > widths[i] ? size : widths[i];
        }
    }
    name = table->columns;
    for (size_t i = 0; i < columns; i++, name += strcspn(name, " ") + 1) {
        size_t size = strcspn(name, " ");
        for (size_t at = 0; at < size; at++)
            putchar(toupper((unsigned char)name[at]));
        end_cell(i + 1 == columns, widths[i] - size);
    }
    for (size_t i = 0; i < table->cells.count; i++) {
        const char *text = table->cells.items[i].text;
        fputs(text, stdout);
        end_cell((i + 1) % columns == 0, widths[i % columns] - strlen(text));
    }
    mem_free(widths);
}

static void print_tall(const struct table *table)
{
    size_t columns = (size_t)table->column_count, width = 0;
    const char *name = table->columns;
    for (const char *at = name; *at; at += strcspn(at, " ") + (at[strcspn(at, " ")] == ' '))
        width = strcspn(at, " ") > width ? strcspn(at, " ") : width;
    for (size_t i = 0; i < table->cells.count; i++) {
        name = i % columns ? name + strcspn(name, " ") + 1 : table->columns;
        int size = (int)strcspn(name, " ");
        printf("%s%.*s%*s  %s\n", i && i % columns == 0 ? "\n" : "", size, name, (int)width - size, "",
               table->cells.items[i].text);
    }
}

void table_print_if_json(struct table *table)
{
    if (table->json)
        print_json(table);
    for (size_t i = 0; i < table->cells.count; i++)
        mem_free(table->cells.items[i].text);
    vec_free(&table->cells);
}

void table_print(struct table *table)
{
    if (!table->json)
        (table->tall ? print_tall : print_columns)(table);
    table_print_if_json(table);
}
