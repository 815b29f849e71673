/* java_options.c - see java_options.h. */
#include "common/java_options.h"

#include <ctype.h>

#define OPTIONS_FILE "-XX:VMOptionsFile="

enum { FILES_MAX = 16 };

/* The launcher expands @FILE, which may name a VMOptionsFile. Nothing nests further. */
enum origin { IN_VARIABLE, IN_ARGUMENT_FILE, IN_OPTIONS_FILE };

/* Quotes hold a word together and are dropped. Returns the end of the word. */
static const char *read_option(const char *at, struct buf *word)
{
    word->size = 0;
    for (char quote = 0; *at && (quote || !isspace((unsigned char)*at)); at++) {
        if (*at == quote)
            quote = 0;
        else if (!quote && (*at == '"' || *at == '\'') && strchr(at + 1, *at))
            quote = *at;
        else
            buf_put_u8(word, (uint8_t)*at);
    }
    buf_put_u8(word, 0);
    return at;
}

/* A compose file's list and an env file pass on the quotes around a whole value. */
static const char *unquoted(struct arena *arena, const char *options)
{
    struct str all = properties_trim(str_of(options));
    if (all.size < 2 || !strchr("\"'", options[0]) ||
        strchr(options + 1, options[0]) != options + all.size - 1)
        return options;
    return arena_printf(arena, "%.*s", (int)all.size - 2, options + 1).data;
}

static void put_property(struct java_options *options, const char *definition)
{
    size_t size = strcspn(definition, "=");
    struct str value = arena_printf(options->arena, "%s", definition + size + (definition[size] == '='));

    map_put_str(&options->properties, (struct str){definition, (int32_t)size}, (void *)(uintptr_t)value.data);
}

/* Returns NULL after a file has failed, since the JVM would not start then. */
static const char *read_file(struct java_options *options, const char *path, struct buf *text)
{
    struct buf why = {0};

    text->size = 0;
    if (!options->unreadable &&
        (++options->file_count > FILES_MAX || !options->world->read(path, text, &why)))
        options->unreadable = arena_printf(options->arena, "%s", path).data;

    buf_free(&why);
    buf_put_u8(text, 0);
    return options->unreadable ? NULL : (const char *)text->data;
}

static void read_options(struct java_options *options, const char *all, enum origin origin)
{
    struct buf word = {0}, file = {0};

    for (const char *at = all; at && *at; at += *at != '\0') {
        if (origin == IN_ARGUMENT_FILE && *at == '#') {
            at += strcspn(at, "\n");
            continue;
        }

        at = read_option(at, &word);
        const char *text = (char *)word.data;
        if (strncmp(text, "-D", 2) == 0)
            put_property(options, text + 2);
        else if (origin == IN_VARIABLE && *text == '@')
            read_options(options, read_file(options, text + 1, &file), IN_ARGUMENT_FILE);
        else if (origin != IN_OPTIONS_FILE && strncmp(text, OPTIONS_FILE, strlen(OPTIONS_FILE)) == 0)
            read_options(options, read_file(options, text + strlen(OPTIONS_FILE), &file), IN_OPTIONS_FILE);
    }

    buf_free(&word);
    buf_free(&file);
}

const char *environment_variable(char *const *environment, const char *name)
{
    size_t size = strlen(name);

    for (char *const *at = environment; *at; at++)
        if (strncmp(*at, name, size) == 0 && (*at)[size] == '=')
            return *at + size + 1;
    return NULL;
}

void java_options_read(struct java_options *options, char *const *environment)
{
    /* In the order in which Kafka's scripts and the JVM apply them; the later wins. */
    static const char *const variables[] = {
        "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS",  "KAFKA_JVM_PERFORMANCE_OPTS",
        "KAFKA_GC_LOG_OPTS", "KAFKA_JMX_OPTS",   "KAFKA_LOG4J_OPTS", "KAFKA_OPTS",
        "EXTRA_ARGS",        "_JAVA_OPTIONS"};
    const char *home = environment_variable(environment, "HOME");

    if (home)
        map_put_str(&options->properties, STR("user.home"), (void *)(uintptr_t)home);
    for (size_t i = 0; i < countof(variables); i++)
        read_options(options, unquoted(options->arena, environment_variable(environment, variables[i])),
                     IN_VARIABLE);
}
