/* props.c - see props.h. */
#include "broker/tools/cli/kafka/props.h"

#include "broker/shell/config_file.h"
#include "broker/tools/client/secure.h"
#include "common/providers.h"

#include <strings.h>

struct reading_props {
    struct props *props;
    struct arena *arena;
};

static enum err take_setting(void *context, struct str name, struct str value)
{
    struct reading_props *to = context;
    const char *key = arena_str(to->arena, name).data;
    bool literal = text_ends_with(key, ".separator") || text_ends_with(key, ".delimiter") ||
                   strncmp(key, "null.", 5) == 0;
    vec_push(&to->props->items,
             ((struct prop){key, arena_str(to->arena, literal ? value : properties_trim(value)).data}));
    return OK;
}

void props_read_file(struct props *props, const struct opts *opts, const char *path, struct arena *arena)
{
    *props = (struct props){.arena = arena};
    struct buf text = {0}, why = {0};
    if (config_file_read(path, &text, &why))
        opts_fail(opts, "%.*s", (int)why.size, (char *)why.data);
    if (properties_parse((struct str){(char *)text.data, (int32_t)text.size}, take_setting,
                         &(struct reading_props){props, arena}))
        opts_fail(opts, "%s: not a properties file", path);
    buf_free(&text);
}

void props_read(struct props *props, const struct opts *opts, const char *file, const char *single,
                struct arena *arena)
{
    const char *path = file ? opts_config_file(opts, file) : NULL, *text;
    *props = (struct props){.arena = arena};
    if (path)
        props_read_file(props, opts, path, arena);
    for (int at = 0; single && (text = opts_next(opts, single, &at));) {
        int32_t size = (int32_t)strcspn(text, "=");
        vec_push(&props->items, ((struct prop){arena_str(arena, (struct str){text, size}).data,
                                               text + size + (text[size] == '=')}));
    }
}

const char *props_get(const struct props *props, const char *name, const char *otherwise)
{
    for (size_t i = props->items.count; i-- > 0;)
        if (strcmp(props->items.items[i].name, name) == 0)
            return props->items.items[i].value;
    return otherwise;
}

bool props_is_true(const struct props *props, const char *name, bool otherwise)
{
    const char *value = props_get(props, name, NULL);
    return value ? strcasecmp(value, "true") == 0 : otherwise;
}

void props_free(struct props *props)
{
    vec_free(&props->items);
}

static bool is_listed(const char *name, const char *list)
{
    size_t size = strlen(name);
    for (const char *at = strstr(list, name); size && at; at = strstr(at + 1, name))
        if ((at == list || at[-1] == ' ') && (at[size] == ' ' || !at[size]))
            return true;
    return false;
}

static bool is_used(const char *name, const char *served)
{
    return is_listed(name, served) || secure_knows(name) || secure_is_provider_key(name);
}

void props_expand(struct props *props, const char *served)
{
    struct draft used = {0};
    for (size_t i = 0; i < props->items.count; i++) {
        const struct prop *prop = &props->items.items[i];
        if (is_used(prop->name, served))
            draft_add(&used, (struct draft_line){.name = str_of(prop->name), .value = str_of(prop->value)});
    }
    secure_expand(&used);
    for (size_t i = 0; i < props->items.count; i++) {
        struct prop *prop = &props->items.items[i];
        const struct draft_line *line = draft_last(&used, str_of(prop->name));
        if (line)
            prop->value = arena_str(props->arena, line->value).data;
    }
    draft_free(&used);
}

/* Where librdkafka has another name for a config of producers and consumers, or for its value. */
static void translate(struct props *props, struct prop *prop)
{
    static const char *const names[][2] = {{"request.required.acks", "acks"},
                                           {"compression.codec", "compression.type"},
                                           {"metadata.broker.list", "bootstrap.servers"}};
    static const char *const resets[][2] = {
        {"smallest", "earliest"}, {"beginning", "earliest"}, {"largest", "latest"}, {"end", "latest"}};
    for (size_t i = 0; i < countof(names); i++)
        if (strcmp(prop->name, names[i][0]) == 0 && !props_get(props, names[i][1], NULL))
            prop->name = names[i][1];
    for (size_t i = 0; i < countof(resets); i++)
        if (strcmp(prop->name, "auto.offset.reset") == 0 && strcmp(prop->value, resets[i][0]) == 0)
            prop->value = resets[i][1];
}

void props_check(struct props *props, const struct opts *opts, const char *served)
{
    for (size_t i = props->items.count; i-- > 0;)
        translate(props, &props->items.items[i]);
    props_expand(props, served);
    for (size_t i = 0; i < props->items.count; i++) {
        const struct prop *setting = &props->items.items[i];
        if (is_listed(setting->name, served) || strcmp(setting->name, "bootstrap.servers") == 0)
            continue;
        if (secure_take(setting->name, setting->value) || secure_is_provider_key(setting->name))
            continue;
        fprintf(stderr, "%s: the setting %s has no effect here\n", opts->tool->name,
                secure_key_to_show(setting->name, setting->value));
    }
}
