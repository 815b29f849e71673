/* jaas_file.c - see jaas_file.h. */
#include "broker/base/sasl/jaas_file.h"

#include "broker/base/sasl/jaas.h"

struct parser {
    struct jaas_file *file;
    const char *at; /* At the next token. */
    struct buf word;
    struct map entries;
};

static bool take(struct parser *parser, char symbol)
{
    if (*parser->at != symbol)
        return false;
    parser->at = jaas_skip(parser->at + 1);
    return true;
}

/* NULL: the next token is no word. */
static const char *take_word(struct parser *parser)
{
    const char *end = jaas_read_word(parser->at, &parser->word);
    if (!end)
        return NULL;
    parser->at = jaas_skip(end);
    return arena_printf(&parser->file->arena, "%s", (char *)parser->word.data).data;
}

/* These two return what is wrong, or NULL. */
static const char *read_module(struct parser *parser, const char *entry)
{
    const char *class = take_word(parser), *at_flag = parser->at;
    if (!class)
        return "expected the class of a login module, or }";
    const char *flag = take_word(parser);
    if (!flag || !jaas_is_flag(flag)) {
        parser->at = at_flag;
        return "expected required, requisite, sufficient or optional after the login module";
    }
    struct jaas_module *module = vec_add(&parser->file->modules);
    *module = (struct jaas_module){.entry = entry, .class = class};
    while (!take(parser, ';')) {
        const char *name = take_word(parser);
        const char *value = name && take(parser, '=') ? take_word(parser) : NULL;
        if (!value)
            return "expected NAME=\"VALUE\", or the semicolon that ends a login module";
        map_put_str(&module->options, str_of(name), (void *)(uintptr_t)value);
    }
    return NULL;
}

static const char *read_entry(struct parser *parser)
{
    const char *start = parser->at, *name = take_word(parser);
    if (!name || !take(parser, '{'))
        return "expected an entry such as KafkaServer {";
    if (map_put_str(&parser->entries, str_of(name), parser)) {
        parser->at = start;
        return "an earlier entry has the same name; remove one of them";
    }
    while (!take(parser, '}')) {
        const char *fault = read_module(parser, name);
        if (fault)
            return fault;
    }
    return take(parser, ';') ? NULL : "expected a semicolon after }";
}

enum err jaas_file_parse(struct str text, struct jaas_file *file, struct buf *why)
{
    if (str_has_nul(text)) {
        buf_printf(why, "the file contains NUL bytes, as UTF-16 does; save it as UTF-8");
        return ERR_INVALID;
    }
    const char *copy = arena_printf(&file->arena, "%.*s", STR_ARG(text)).data, *fault = NULL;
    struct parser parser = {.file = file, .at = jaas_skip(copy + (strncmp(copy, "\xef\xbb\xbf", 3) ? 0 : 3))};
    while (*parser.at && !fault)
        fault = read_entry(&parser);
    buf_free(&parser.word);
    map_free(&parser.entries);
    if (!fault)
        return OK;
    int line = 1;
    for (const char *at = copy; at < parser.at; at++)
        line += *at == '\n' && at[1];
    buf_printf(why, "line %d: %s%s", line, fault, *parser.at == '#' ? " (a comment starts with //)" : "");
    return ERR_INVALID;
}

bool jaas_file_has(const struct jaas_file *file, const char *entry)
{
    for (size_t i = 0; i < file->modules.count; i++)
        if (strcmp(file->modules.items[i].entry, entry) == 0)
            return true;
    return false;
}

void jaas_file_free(struct jaas_file *file)
{
    for (size_t i = 0; i < file->modules.count; i++)
        map_free(&file->modules.items[i].options);
    vec_free(&file->modules);
    arena_free(&file->arena);
}
