/* mirror_explain.c - `cairn mirror explain`: the settings of a mirror. */
#include "broker/base/metadata/mirror_settings.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/terminal.h"
#include "common/arena.h"

static struct str values_of(const struct mirror_option *option, struct arena *arena)
{
    switch (option->type) {
    case MIRROR_BOOL: return STR("true, false");
    case MIRROR_NUMBER:
        if (option->max == INT64_MAX)
            return STR("number");
        return arena_printf(arena, "%lld to %lld", (long long)option->min, (long long)option->max);
    case MIRROR_CHOICE:
        return arena_printf(arena, "%s%s", option->choices,
                            text_ends_with(option->choices, " ") ? "empty" : "");
    case MIRROR_PATTERN: return STR("regular expression");
    case MIRROR_SERVERS: return STR("addresses");
    case MIRROR_TEXT:
    case MIRROR_JAAS: break;
    }
    return STR("text");
}

static void add_row(struct table *table, const struct mirror_option *option, struct arena *arena)
{
    table_text(table, str_of(option->name));
    table_text(table, values_of(option, arena));
    table_text(table, str_of(option->fallback));
    table_bool(table, option->secret);
    table_text(table, str_of(option->help));
}

int cli_mirror_explain(const struct args *args)
{
    struct table table = table_of(args, "name values default secret meaning");
    struct arena arena = {0};
    const char *name;
    int status = 0;
    table.tall = true;
    for (int at = 0; (name = arg_operand(args, &at));) {
        const struct mirror_option *option = mirror_option(str_of(name));
        if (option)
            add_row(&table, option, &arena);
        else
            fprintf(stderr, "cairn: a mirror has no setting %s; `cairn mirror explain` lists them\n",
                    terminal_name(name));
        status |= !option;
    }
    for (size_t i = 0; !arg_operand(args, &(int){0}) && i < mirror_option_count; i++)
        add_row(&table, &mirror_options[i], &arena);
    table_print(&table);
    arena_free(&arena);
    return status;
}
