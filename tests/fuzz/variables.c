/* variables.c - a container's environment, and the files that it names; see fuzz.h. */
#include "broker/base/config/config_sources.h"
#include "broker/base/sasl/jaas.h"
#include "tests/fuzz/fuzz.h"

static struct str content; /* Of every file. */

static const char *no_variable(const char *name)
{
    (void)name;
    return NULL;
}

static const char *some_paths(const char *path, struct arena *arena, struct buf *why)
{
    if (!strchr(path, '0'))
        return arena_str(arena, str_of(path)).data;
    buf_printf(why, "not there");
    return NULL;
}

static bool some_files(const char *path, struct buf *text, struct buf *why)
{
    if (strchr(path, '0')) {
        buf_printf(why, "not there");
        return false;
    }
    buf_printf(text, "%.*s", STR_ARG(content));
    return true;
}

/* What was made of a JAAS file is a sasl.jaas.config. */
static void check_client(struct config_sources *sources)
{
    struct config config = {0};
    struct buf why = {0};
    struct jaas jaas;
    verify((jaas_configure_client(sources, SASL_PLAIN, &config, &why) != OK) == (why.size > 0));
    const char *line = config_given(&config, "sasl.jaas.config");
    if (line) {
        verify(jaas_parse(str_of(line), &jaas, &why) == OK);
        verify(jaas_option(&jaas, "username") && jaas_option(&jaas, "password"));
        jaas_free(&jaas);
    }
    buf_free(&why);
    config_free(&config);
}

static void check_node(struct config_sources *sources)
{
    struct draft defaults = {0}, given = {0};
    struct config config = {0};
    struct buf why = {0};
    draft_add_file(&defaults, "image",
                   STR("node.id=1\nlisteners=PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093\n"
                       "controller.quorum.voters=1@127.0.0.1:9093\nlog.dirs=/volume\n"));
    enum err err = variables_read(sources, &given, &why);
    if (!err)
        err = providers_settle(&given, sources->world, &config, &why);
    if (!err)
        err = image_defaults_apply(sources, &defaults, &given, &config, &why);
    if (!err)
        err = jaas_configure_node(sources, &config, &why);
    verify(!err || why.size > 0);
    verify(err || config_given(&config, "log.dirs") || config_given(&config, "log.dir"));
    draft_free(&defaults);
    draft_free(&given);
    config_free(&config);
    buf_free(&why);
}

/* The input is variables with a zero byte after each, and then the content of the files. */
void fuzz_variables(const uint8_t *data, size_t size)
{
    static const struct provider_world world = {no_variable, some_paths, some_files};
    VEC(char *) environment = {0};
    char *copy = mem_copy_text((const char *)data, size), *at = copy;
    for (; at + strlen(at) < copy + size; at += strlen(at) + 1)
        vec_push(&environment, at);
    vec_push(&environment, NULL);
    content = str_of(at);
    struct config_sources sources = {.world = &world, .environment = environment.items};
    check_node(&sources);
    check_client(&sources);
    sources_free(&sources);
    vec_free(&environment);
    mem_free(copy);
}
