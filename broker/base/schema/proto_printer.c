/* proto_printer.c - see proto_printer.h. */
#include "broker/base/schema/proto_printer.h"

#include "common/utf8.h"

typedef void (*say_item)(struct proto_printer *printer, const struct proto_value *item);

static void say_value(struct proto_printer *printer, const struct proto_value *value);

void proto_say_text(struct proto_printer *printer, struct str text)
{
    if (text.size <= 0)
        return;

    for (int i = 0; !printer->is_in_line && i < printer->depth; i++)
        buf_put(printer->out, "  ", 2);
    buf_put_str(printer->out, text);
    printer->is_in_line = text.data[text.size - 1] != '\n';
}

void proto_say(struct proto_printer *printer, const char *text)
{
    proto_say_text(printer, str_of(text));
}

void proto_say_number(struct proto_printer *printer, int64_t number)
{
    verify(printer->is_in_line);
    buf_put_decimal(printer->out, number);
}

void proto_say_quoted(struct proto_printer *printer, struct str text)
{
    static const char PLAIN[] = "\a\b\f\n\r\t\v\\'\"", ESCAPED[] = "abfnrtv\\'\"";

    proto_say(printer, "\"");
    for (int32_t pos = 0, size; pos < text.size; pos += size ? size : 1) {
        uint8_t c = (uint8_t)text.data[pos];
        const char *found = c ? strchr(PLAIN, c) : NULL;
        size = utf8_size((struct str){text.data + pos, text.size - pos});
        if (found)
            buf_printf(printer->out, "\\%c", ESCAPED[found - PLAIN]);
        else if (!size || c < ' ' || c == 0x7f)
            buf_printf(printer->out, "\\%03o", c);
        else
            buf_put(printer->out, text.data + pos, (size_t)size);
    }
    proto_say(printer, "\"");
}

static int by_name(const void *a, const void *b)
{
    return str_cmp(((const struct proto_value *)a)->name, ((const struct proto_value *)b)->name);
}

static struct proto_values unsorted_options(struct proto_printer *printer,
                                            const struct proto_options *options)
{
    struct proto_values values = {0};
    if (!options || !options->values.count)
        return values;
    if (printer->is_normalizing)
        return proto_options_normalize(&printer->codec, options, &printer->arena);

    for (size_t i = 0; i < options->values.count; i++)
        proto_push(&printer->arena, &values, options->values.items[i]);
    return values;
}

struct proto_values proto_printed_options(struct proto_printer *printer, const struct proto_options *options)
{
    struct proto_values values = unsorted_options(printer, options);
    if (printer->is_normalizing)
        proto_sort(&printer->arena, &values, by_name);
    return values;
}

struct proto_values proto_printed_field_options(struct proto_printer *printer,
                                                const struct proto_field *field)
{
    struct arena *arena = &printer->arena;
    struct proto_values values = unsorted_options(printer, field->options);
    if (field->default_value) {
        struct proto_value *normal = printer->is_normalizing ? proto_normal_default(field, arena) : NULL;
        proto_push(arena, &values, normal ? normal : field->default_value);
    }

    /* Many serializers send the json_name of every field, also where it is the one that the name implies. */
    bool is_implied =
        printer->is_normalizing && str_eq(field->json_name, proto_camel_case(arena, field->name));
    if (field->has_json_name && !is_implied) {
        struct proto_value *value = proto_new(arena, proto_value);
        *value = (struct proto_value){.name = STR("json_name"), .text = field->json_name};
        proto_push(arena, &values, value);
    }

    if (printer->is_normalizing)
        proto_sort(arena, &values, by_name);
    return values;
}

static void say_lines(struct proto_printer *printer, struct proto_values items, say_item say)
{
    proto_say(printer, "\n");
    printer->depth++;
    for (size_t i = 0; i < items.count; i++) {
        say(printer, items.items[i]);
        proto_say(printer, i + 1 < items.count ? ",\n" : "\n");
    }
    printer->depth--;
}

static void say_list(struct proto_printer *printer, struct proto_values items, say_item say)
{
    proto_say(printer, "[");
    if (items.count == 1)
        say(printer, items.items[0]);
    else
        say_lines(printer, items, say);
    proto_say(printer, "]");
}

static void say_member(struct proto_printer *printer, const struct proto_value *member)
{
    proto_say(printer, member->is_extension ? "[" : "");
    proto_say_text(printer, member->name);
    proto_say(printer, member->is_extension ? "]: " : ": ");
    say_value(printer, member);
}

static void add_to_list(struct arena *arena, struct proto_value *list, struct proto_value *value)
{
    if (value->kind != PROTO_VALUE_LIST) {
        proto_push(arena, &list->items, value);
        return;
    }

    for (size_t i = 0; i < value->items.count; i++)
        proto_push(arena, &list->items, value->items.items[i]);
}

/* As in Confluent's texts, the values of a key that is repeated form one list in the place of the first. */
static struct proto_values join_repeated_keys(struct arena *arena, struct proto_values members)
{
    struct map fields = {0}, extensions = {0}; /* A name -> the list of its values. */
    struct proto_values lists = {0}, joined = {0};
    for (size_t i = 0; i < members.count; i++) {
        struct proto_value *member = members.items[i];
        struct map *known = member->is_extension ? &extensions : &fields;
        struct proto_value *list = map_get_str(known, member->name);
        if (!list) {
            list = proto_new(arena, proto_value);
            *list = (struct proto_value){
                .kind = member->kind, .is_extension = member->is_extension, .name = member->name};
            map_put_str(known, member->name, list);
            proto_push(arena, &lists, list);
            proto_push(arena, &joined, member);
        } else {
            list->kind = PROTO_VALUE_LIST;
        }
        add_to_list(arena, list, member);
    }

    for (size_t i = 0; i < lists.count; i++)
        if (lists.items[i]->kind == PROTO_VALUE_LIST)
            joined.items[i] = lists.items[i];

    map_free(&fields);
    map_free(&extensions);
    return joined;
}

static void say_value(struct proto_printer *printer, const struct proto_value *value)
{
    struct proto_values items = value->items;
    if (value->kind == PROTO_VALUE_STRING) {
        proto_say_quoted(printer, value->text);
    } else if (value->kind == PROTO_VALUE_MESSAGE) {
        items = join_repeated_keys(&printer->arena, items);
        if (printer->is_normalizing)
            proto_sort(&printer->arena, &items, by_name);
        proto_say(printer, "{");
        say_lines(printer, items, say_member);
        proto_say(printer, "}");
    } else if (value->kind != PROTO_VALUE_LIST) {
        proto_say_text(printer, value->text);
    } else if (printer->is_normalizing && items.count == 1 && items.items[0]->kind != PROTO_VALUE_LIST) {
        say_value(printer, items.items[0]);
    } else {
        proto_say(printer, "[");
        say_lines(printer, items, say_value);
        proto_say(printer, "]");
    }
}

static void say_option(struct proto_printer *printer, const struct proto_value *option)
{
    proto_say(printer, option->is_extension ? "(" : "");
    proto_say_text(printer, option->name);
    proto_say(printer, option->is_extension ? ")" : "");
    proto_say(printer, option->kind == PROTO_VALUE_PATH ? "." : " = ");

    if (option->kind == PROTO_VALUE_PATH)
        say_option(printer, option->items.items[0]);
    else if (option->kind == PROTO_VALUE_LIST)
        say_list(printer, option->items, say_value);
    else
        say_value(printer, option);
}

void proto_say_statements(struct proto_printer *printer, struct proto_values options)
{
    for (size_t i = 0; i < options.count; i++) {
        proto_say(printer, "option ");
        say_option(printer, options.items[i]);
        proto_say(printer, ";\n");
    }
}

void proto_say_bracketed(struct proto_printer *printer, struct proto_values options)
{
    if (!options.count)
        return;

    proto_say(printer, " ");
    say_list(printer, options, say_option);
}
