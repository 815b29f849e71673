/*
 * schemac.c - turns protocol/schema/ into C structs and the tables that wire.h reads.
 *
 * Usage: schemac OUT_DIR FILE.schema...  writes OUT_DIR/messages.h and OUT_DIR/messages.c.
 *
 * The language (protocol/README.md) is one field a line, nested by indentation:
 *     name  type[?[N+]]  [versions]  [tag N]  [= default]
 * Runs at build time on our own files, so a mistake ends it with file and line.
 */
#include <ctype.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NEVER = 32767 };

struct node {
    char name[64];
    char type[16];    /* "int32", "struct", ... */
    char c_type[256]; /* Of a struct: its C name. */
    bool array;
    int min, max, null_from, tag;
    char value[32]; /* Default. */
    bool null_default;
    int indent;
    struct node *parent, *first, *last, *next;
};

struct message {
    char name[96];
    int min, max, flexible;
    bool is_data;
    struct node *root; /* Its children are the fields. */
};

static struct message *messages;
static size_t message_count;
static struct {
    int key;
    char name[64];
} apis[256];
static size_t api_count;
static const char *file_name;
static int line_number;

static _Noreturn void fail(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fprintf(stderr, "%s:%d: ", file_name, line_number);
    vfprintf(stderr, format, args);
    fprintf(stderr, "\n");
    exit(1);
}

/* "3-13", "9+" or "4" */
static void parse_range(const char *text, int *min, int *max)
{
    char *end;
    *min = *max = (int)strtol(text, &end, 10);
    if (*end == '+')
        *max = NEVER, end++;
    else if (*end == '-')
        *max = (int)strtol(end + 1, &end, 10);
    if (*end || end == text)
        fail("'%s' is not a range of versions", text);
}

static void parse_type(struct node *node, char *word)
{
    char *null = strchr(word, '?');
    node->null_from = -1;
    if (null) {
        node->null_from = null[1] ? atoi(null + 1) : 0;
        *null = '\0';
    }
    if (strncmp(word, "[]", 2) == 0) {
        node->array = true;
        word += 2;
    }
    bool is_struct = *word == '\0' || strcmp(word, "{}") == 0;
    snprintf(node->type, sizeof node->type, "%s", is_struct ? "struct" : word);
}

static void add_child(struct node *parent, struct node *child)
{
    child->parent = parent;
    if (parent->last)
        parent->last->next = child;
    else
        parent->first = child;
    parent->last = child;
}

static struct node *parse_field(char *line, int indent, struct node *above)
{
    struct node *node = calloc(1, sizeof *node);
    node->indent = indent;
    node->max = NEVER;
    node->tag = -1;
    char *word = strtok(line, " ");
    snprintf(node->name, sizeof node->name, "%s", word);
    word = strtok(NULL, " ");
    if (!word)
        fail("field %s has no type", node->name);
    parse_type(node, word);
    while ((word = strtok(NULL, " "))) {
        if (strcmp(word, "tag") == 0) {
            node->tag = atoi(strtok(NULL, " "));
        } else if (strcmp(word, "=") == 0) {
            snprintf(node->value, sizeof node->value, "%s", strtok(NULL, " "));
            node->null_default = strcmp(node->value, "null") == 0;
        } else {
            parse_range(word, &node->min, &node->max);
        }
    }
    while (above->indent >= indent)
        above = above->parent;
    add_child(above, node);
    return node;
}

static struct node *add_message(const char *name, char *rest)
{
    messages = realloc(messages, (message_count + 1) * sizeof *messages);
    struct message *message = &messages[message_count++];
    memset(message, 0, sizeof *message);
    snprintf(message->name, sizeof message->name, "%s", name);
    message->flexible = NEVER;
    parse_range(strtok(rest, " "), &message->min, &message->max);
    char *word = strtok(NULL, " ");
    if (word && strcmp(word, "flexible") == 0)
        message->flexible = atoi(strtok(NULL, " "));
    else if (word)
        fail("unexpected '%s'", word);
    message->root = calloc(1, sizeof *message->root);
    return message->root;
}

static void parse_line(char *line, struct node **above)
{
    static char api[64];
    int indent = (int)strspn(line, " ");
    char *text = line + indent, name[96];
    text[strcspn(text, "\r\n")] = '\0';
    if (*text == '\0' || *text == '#')
        return;
    if (indent > 0) {
        if (!*above)
            fail("a field outside of a message");
        *above = parse_field(text, indent, *above);
        return;
    }
    if (strncmp(text, "api ", 4) == 0) {
        apis[api_count].key = (int)strtol(text + 4, &text, 10);
        snprintf(api, sizeof api, "%s", text + 1);
        snprintf(apis[api_count++].name, sizeof apis[0].name, "%s", api);
        return;
    }
    char *rest = strchr(text, ' ');
    if (!rest)
        fail("expected api, request, response or data");
    *rest++ = '\0';
    if (strcmp(text, "data") == 0) {
        snprintf(name, sizeof name, "%.*s", (int)strcspn(rest, " "), rest);
        rest += strcspn(rest, " ") + 1;
    } else {
        snprintf(name, sizeof name, "%s_%s", api, text);
    }
    *above = add_message(name, rest);
    messages[message_count - 1].is_data = strcmp(text, "data") == 0;
}

static void parse_file(const char *path)
{
    FILE *in = fopen(path, "r");
    char line[256];
    file_name = path;
    line_number = 0;
    if (!in)
        fail("cannot open");
    struct node *above = NULL;
    while (fgets(line, sizeof line, in)) {
        line_number++;
        parse_line(line, &above);
    }
    fclose(in);
}

/* voters -> voter, entries -> entry; status stays. */
static void singular(const char *plural, char *out, size_t size)
{
    size_t length = strlen(plural);
    snprintf(out, size, "%s", plural);
    if (length > 3 && strcmp(plural + length - 3, "ies") == 0)
        snprintf(out + length - 3, size - (length - 3), "y");
    else if (length > 2 && plural[length - 1] == 's' && plural[length - 2] != 's' &&
             plural[length - 2] != 'u')
        out[length - 1] = '\0';
}

static bool name_taken(const struct node *node, const char *name)
{
    if (strcmp(node->c_type, name) == 0)
        return true;
    for (const struct node *child = node->first; child; child = child->next)
        if (name_taken(child, name))
            return true;
    return false;
}

static void name_structs(const struct message *message, struct node *node)
{
    for (struct node *child = node->first; child; child = child->next) {
        if (strcmp(child->type, "struct") != 0)
            continue;
        char leaf[64];
        singular(child->name, leaf, sizeof leaf);
        snprintf(child->c_type, sizeof child->c_type, "%s_%s", message->name, leaf);
        char wanted[256];
        memcpy(wanted, child->c_type, sizeof wanted);
        child->c_type[0] = '\0';
        if (name_taken(message->root, wanted))
            snprintf(wanted, sizeof wanted, "%s_%s", node->c_type, leaf);
        memcpy(child->c_type, wanted, sizeof wanted);
        name_structs(message, child);
    }
}

static const char *c_type(const struct node *node)
{
    static const char *const types[][2] = {
        {"bool", "bool"},         {"int8", "int8_t"},        {"int16", "int16_t"},
        {"uint16", "uint16_t"},   {"int32", "int32_t"},      {"uint32", "uint32_t"},
        {"int64", "int64_t"},     {"float64", "double"},     {"uuid", "struct uuid"},
        {"string", "struct str"}, {"bytes", "struct bytes"}, {"records", "struct records"},
    };
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        if (strcmp(node->type, types[i][0]) == 0)
            return types[i][1];
    fail("%s has the unknown type %s", node->name, node->type);
}

static void write_struct(FILE *out, const struct node *node)
{
    for (const struct node *child = node->first; child; child = child->next)
        if (strcmp(child->type, "struct") == 0)
            write_struct(out, child);
    fprintf(out, "struct %s {\n", node->c_type);
    for (const struct node *child = node->first; child; child = child->next) {
        char type[300];
        if (strcmp(child->type, "struct") == 0)
            snprintf(type, sizeof type, "struct %s", child->c_type);
        else
            snprintf(type, sizeof type, "%s", c_type(child));
        if (child->array)
            fprintf(out, "    struct {\n        %s *items;\n        int32_t count;\n    } %s;\n", type,
                    child->name);
        else if (strcmp(child->type, "struct") == 0 && child->null_from >= 0)
            fprintf(out, "    %s *%s;\n", type, child->name);
        else
            fprintf(out, "    %s %s;\n", type, child->name);
    }
    if (!node->first)
        fprintf(out, "    char nothing;\n");
    fprintf(out, "};\nextern const struct wire_struct %s_schema;\n\n", node->c_type);
}

/* Stands in its parent: neither behind a pointer nor in an array. */
static bool is_inside(const struct node *node)
{
    return strcmp(node->type, "struct") == 0 && !node->array && node->null_from < 0;
}

/* A struct that is null is a pointer, and all zero. */
static bool is_null_size(const struct node *node)
{
    return node->null_default && (node->array || strcmp(node->type, "struct") != 0);
}

/* Whether a struct begins with anything but zeroes. */
static bool has_defaults(const struct node *node)
{
    for (const struct node *child = node->first; child; child = child->next)
        if (is_null_size(child) || (child->value[0] && !child->null_default) ||
            (is_inside(child) && has_defaults(child)))
            return true;
    return false;
}

static const char *default_of(const struct node *node)
{
    return strcmp(node->value, "-2147483648") == 0 ? "INT32_MIN" : node->value;
}

static void write_defaults(FILE *out, const struct node *node)
{
    fprintf(out, "{");
    for (const struct node *child = node->first; child; child = child->next) {
        if (is_inside(child) && has_defaults(child)) {
            fprintf(out, ".%s = ", child->name);
            write_defaults(out, child);
            fprintf(out, ", ");
        } else if (is_null_size(child)) {
            fprintf(out, ".%s = {.%s = -1}, ", child->name, child->array ? "count" : "size");
        } else if (child->value[0] && !child->null_default) {
            fprintf(out, ".%s = %s, ", child->name, default_of(child));
        }
    }
    fprintf(out, "}");
}

static void write_schema(FILE *out, const struct node *node, size_t count)
{
    size_t tags_from = 0;
    for (const struct node *child = node->first; child && child->tag < 0; child = child->next)
        tags_from++;
    if (has_defaults(node)) {
        fprintf(out, "static const struct %s %s_defaults = ", node->c_type, node->c_type);
        write_defaults(out, node);
        fprintf(out, ";\n");
    }
    fprintf(out,
            "const struct wire_struct %s_schema = {\n    .field_count = %zu, .tags_from = %zu, "
            ".size = sizeof(struct %s)",
            node->c_type, count, tags_from, node->c_type);
    if (count)
        fprintf(out, ", .fields = %s_fields", node->c_type);
    if (has_defaults(node))
        fprintf(out, ", .defaults = &%s_defaults", node->c_type);
    fprintf(out, "};\n\n");
}

static void write_table(FILE *out, const struct node *node)
{
    size_t count = 0;
    for (const struct node *child = node->first; child; child = child->next, count++)
        if (strcmp(child->type, "struct") == 0)
            write_table(out, child);
    if (count)
        fprintf(out, "static const struct wire_field %s_fields[] = {\n", node->c_type);
    for (const struct node *child = node->first; child; child = child->next) {
        char type[16];
        for (size_t i = 0; i < sizeof type; i++)
            type[i] = (char)toupper((unsigned char)child->type[i]);
        fprintf(out,
                "    {.name = \"%s\", .type = WIRE_%s, .array = %d, .min_version = %d, "
                ".max_version = %d, .null_version = %d, .tag = %d, .offset = offsetof(struct %s, %s)",
                child->name, type, child->array, child->min, child->max, child->null_from, child->tag,
                node->c_type, child->name);
        if (strcmp(child->type, "struct") == 0)
            fprintf(out, ", .fields = &%s_schema", child->c_type);
        if (child->null_default)
            fprintf(out, ", .null_default = true");
        else if (child->value[0])
            fprintf(out, ", .value = %s", default_of(child));
        fprintf(out, "},\n");
    }
    if (count)
        fprintf(out, "};\n");
    write_schema(out, node, count);
}

static FILE *open_output(const char *directory, const char *name)
{
    char path[512];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *out = fopen(path, "w");
    if (!out)
        fail("cannot write %s", path);
    return out;
}

int main(int argc, char **argv)
{
    for (int i = 2; i < argc; i++)
        parse_file(argv[i]);
    file_name = "messages";
    FILE *header = open_output(argv[1], "messages.h"), *source = open_output(argv[1], "messages.c");
    fprintf(header, "/* Made by schemac from protocol/schema/. */\n#ifndef MESSAGES_H\n#define "
                    "MESSAGES_H\n\n#include \"protocol/wire.h\"\n\n");
    fprintf(source, "/* Made by schemac from protocol/schema/. */\n#include \"messages.h\"\n\n#include "
                    "<stddef.h>\n\n");
    for (size_t i = 0; i < message_count; i++) {
        struct message *message = &messages[i];
        struct node *root = message->root;
        snprintf(root->c_type, sizeof root->c_type, "%s", message->name);
        name_structs(message, root);
        write_struct(header, root);
        fprintf(header, "extern const struct wire_message %s_message;\n\n", message->name);
        write_table(source, root);
        fprintf(source, "const struct wire_message %s_message = {\"%s\", %d, %d, %d, &%s_schema};\n\n",
                message->name, message->name, message->min, message->max, message->flexible, message->name);
    }
    fprintf(header, "enum api_key {\n");
    fprintf(source, "const struct wire_api wire_apis[WIRE_API_COUNT] = {\n");
    for (size_t i = 0; i < api_count; i++) {
        char upper[64];
        for (size_t c = 0; c < sizeof upper; c++)
            upper[c] = (char)toupper((unsigned char)apis[i].name[c]);
        fprintf(header, "    API_%s = %d,\n", upper, apis[i].key);
        fprintf(source, "    [%d] = {%d, \"%s\", &%s_request_message, &%s_response_message},\n", apis[i].key,
                apis[i].key, apis[i].name, apis[i].name, apis[i].name);
    }
    fprintf(header, "};\n\n#endif\n");
    fprintf(source, "};\n\nconst struct wire_message *const wire_data[] = {\n");
    for (size_t i = 0; i < message_count; i++)
        if (messages[i].is_data)
            fprintf(source, "    &%s_message,\n", messages[i].name);
    fprintf(source, "};\nconst size_t wire_data_count = sizeof wire_data / sizeof wire_data[0];\n");
    return fclose(header) || fclose(source);
}
