/* providers.c - see providers.h. */
#include "common/providers.h"

#include "common/encoding.h"
#include "common/pattern.h"

#define PACKAGE "org.apache.kafka.common.config.provider."

enum { VALUE_SIZE_MAX = 16 * 1024 * 1024 };

/* ---- the draft ---- */

static struct str keep(struct arena *arena, struct str text)
{
    return text.size > 0 ? arena_str(arena, text) : STR("");
}

void draft_add(struct draft *draft, struct draft_line line)
{
    struct arena *arena = &draft->arena;
    line = (struct draft_line){keep(arena, line.name), keep(arena, line.value), keep(arena, line.file),
                               keep(arena, line.variable), line.number};
    vec_push(&draft->lines, line);
}

void draft_add_file(struct draft *draft, const char *path, struct str text)
{
    struct properties reader;
    properties_init(&reader, text);
    for (struct property line; properties_next(&reader, &line);)
        draft_add(draft, (struct draft_line){.name = line.name,
                                             .value = properties_trim(line.value),
                                             .file = str_of(path),
                                             .number = line.line});
    properties_deinit(&reader);
}

const struct draft_line *draft_last(const struct draft *draft, struct str name)
{
    for (size_t i = draft->lines.count; i-- > 0;)
        if (str_eq(draft->lines.items[i].name, name))
            return &draft->lines.items[i];
    return NULL;
}

void draft_free(struct draft *draft)
{
    vec_free(&draft->lines);
    arena_free(&draft->arena);
}

/* ---- references ---- */

struct reference {
    struct str whole, provider, path, key;
};

/* Takes off what stands before the first colon. Null: there is none. */
static struct str take_part(struct str *rest)
{
    const char *colon = memchr(rest->data, ':', (size_t)rest->size);
    if (!colon)
        return STR_NULL;
    struct str part = {rest->data, (int32_t)(colon - rest->data)};
    *rest = (struct str){colon + 1, rest->size - part.size - 1};
    return part;
}

/* The first one from `at` on. What names no provider is ordinary text: a password may look like anything. */
static bool find_reference(const char *names, struct str text, int32_t at, struct reference *found)
{
    for (; at + 2 < text.size; at++) {
        const char *start = text.data + at;
        if (start[0] != '$' || start[1] != '{')
            continue;
        const char *end = memchr(start, '}', (size_t)(text.size - at));
        if (!end)
            break;
        found->whole = (struct str){start, (int32_t)(end + 1 - start)};
        found->key = (struct str){start + 2, found->whole.size - 3};
        found->provider = take_part(&found->key);
        found->path = take_part(&found->key);
        if (found->provider.size > 0 && list_has(names, found->provider))
            return true;
        at += found->whole.size - 1;
    }
    return false;
}

bool providers_are_meant(const char *names, struct str value)
{
    struct reference reference;
    return find_reference(names, value, 0, &reference);
}

/* ---- which there are ---- */

enum provider_kind { PROVIDER_FILE, PROVIDER_DIRECTORY, PROVIDER_VARIABLE, PROVIDER_KINDS };

struct provider {
    enum provider_kind kind;
    bool confined; /* To `roots`, which are real paths. */
    VEC(const char *) roots;
    struct pattern *allowed; /* Names of variables; NULL: all. */
};

struct settling {
    const struct provider_world *world;
    struct arena arena;
    const char *names;    /* config.providers */
    struct map last;      /* Name of a setting -> the line that wins. */
    struct map providers; /* By their names. */
    struct map taken;     /* Names of the settings that providers have read. */
    struct map variables; /* That were looked up. */
    struct buf fault;
};

static const char *take_setting(struct settling *s, struct str provider, const char *ending)
{
    struct str name = arena_printf(&s->arena, "config.providers.%.*s.%s", STR_ARG(provider), ending);
    const struct draft_line *line = map_get_str(&s->last, name);
    map_put_str(&s->taken, name, s);
    return line ? line->value.data : NULL;
}

static bool confine(struct settling *s, struct provider *provider, const char *limit)
{
    if (provider->kind == PROVIDER_VARIABLE) {
        provider->allowed = pattern_new(str_of(limit), &s->fault);
        return provider->allowed != NULL;
    }
    provider->confined = *limit != '\0';
    for (struct str item; list_next(&limit, &item);) {
        if (item.data[0] != '/') {
            buf_printf(&s->fault, "%.*s is not an absolute path", STR_ARG(item));
            return false;
        }
        const char *root = s->world->real_path(keep(&s->arena, item).data, &s->arena, &s->fault);
        if (!root)
            return false;
        vec_push(&provider->roots, root);
    }
    return true;
}

static enum err add_provider(struct settling *s, struct str name, struct buf *why)
{
    static const char *const classes[PROVIDER_KINDS] = {
        PACKAGE "FileConfigProvider", PACKAGE "DirectoryConfigProvider", PACKAGE "EnvVarConfigProvider"};
    const char *class = take_setting(s, name, "class");
    struct provider *provider = arena_zalloc(&s->arena, sizeof *provider);
    map_put_str(&s->providers, name, provider);
    while (class && provider->kind < PROVIDER_KINDS && strcmp(class, classes[provider->kind]) != 0)
        provider->kind++;
    if (!class || provider->kind == PROVIDER_KINDS) {
        buf_printf(why,
                   "config.providers.%.*s.class: %s%s; the supported classes are " PACKAGE
                   "(File, Directory, EnvVar)ConfigProvider",
                   STR_ARG(name), class ? class : "not set", class ? " cannot be loaded without a JVM" : "");
        return ERR_INVALID;
    }
    const char *param =
        provider->kind == PROVIDER_VARIABLE ? "param.allowlist.pattern" : "param.allowed.paths";
    const char *limit = take_setting(s, name, param);
    if (!limit || confine(s, provider, limit))
        return OK;
    buf_printf(why, "config.providers.%.*s.%s: %.*s", STR_ARG(name), param, (int)s->fault.size,
               (char *)s->fault.data);
    return ERR_INVALID;
}

/* ---- looking up ---- */

static bool fail(struct settling *s, const char *fault)
{
    buf_printf(&s->fault, "%s", fault);
    return false;
}

static bool put_variable(struct settling *s, const struct provider *provider,
                         const struct reference *reference, struct buf *out)
{
    if (reference->path.size > 0)
        return fail(s, "EnvVarConfigProvider takes no path; use ${NAME:VARIABLE}");
    if (provider->allowed && !pattern_matches(provider->allowed, reference->key))
        return fail(s, "the variable does not match the provider's allowlist.pattern");
    const char *value = s->world->variable(keep(&s->arena, reference->key).data);
    if (!value)
        return fail(s, "the environment variable is not set");
    map_put_str(&s->variables, reference->key, s);
    buf_put(out, value, strlen(value));
    return true;
}

static bool is_allowed(const struct provider *provider, const char *path)
{
    for (size_t i = 0; i < provider->roots.count; i++) {
        const char *root = provider->roots.items[i];
        size_t size = strcmp(root, "/") == 0 ? 0 : strlen(root);
        if (strncmp(path, root, size) == 0 && (path[size] == '/' || !path[size]))
            return true;
    }
    return !provider->confined;
}

struct search {
    struct arena *arena;
    struct str key, value;
};

static enum err note_value(void *context, struct str name, struct str value)
{
    struct search *search = context;
    if (str_eq(name, search->key))
        search->value = keep(search->arena, value);
    return OK;
}

static bool put_property(struct settling *s, const struct buf *text, struct str key, struct buf *out)
{
    struct search search = {&s->arena, key, STR_NULL};
    if (encoding_check(buf_text(text), &s->fault))
        return false;
    if (properties_parse(buf_text(text), note_value, &search) || !search.value.data)
        return fail(s, "the key was not found in the file");
    buf_put(out, search.value.data, (size_t)search.value.size);
    return true;
}

static bool put_file(struct settling *s, const struct provider *provider, const struct reference *reference,
                     struct buf *out)
{
    bool whole = provider->kind == PROVIDER_DIRECTORY;
    struct str key = reference->key;
    if (reference->path.size <= 0)
        return fail(s, "the path is missing");
    if (whole && memchr(key.data, '/', (size_t)key.size))
        return fail(s, "the key must be a file name in that directory, without a slash");
    struct str named = whole ? arena_printf(&s->arena, "%.*s/%.*s", STR_ARG(reference->path), STR_ARG(key))
                             : keep(&s->arena, reference->path);
    const char *path = s->world->real_path(named.data, &s->arena, &s->fault);
    if (!path)
        return false;
    if (!is_allowed(provider, path))
        return fail(s, "the path is outside the provider's allowed.paths");
    struct buf text = {0};
    bool good = s->world->read(path, &text, &s->fault);
    if (good && whole)
        buf_put(out, text.data, text.size);
    else if (good)
        good = put_property(s, &text, key, out);
    buf_free(&text);
    return good;
}

static bool put_reference(struct settling *s, const struct reference *reference, struct buf *out)
{
    const struct provider *provider = map_get_str(&s->providers, reference->provider);
    size_t before = out->size;
    verify(provider != NULL);
    if (reference->key.size == 0)
        return fail(s, "the key is missing");
    if (!(provider->kind == PROVIDER_VARIABLE ? put_variable : put_file)(s, provider, reference, out))
        return false;
    if (out->size > before &&
        memchr(out->data + before, '\0', out->size - before)) /* A key would end there. */
        return fail(s, "the value is not text: it contains a NUL byte");
    return out->size <= VALUE_SIZE_MAX || fail(s, "the resolved value is too long");
}

static enum err blame(const struct draft_line *line, struct buf *why)
{
    if (line->file.size)
        buf_printf(why, " (in %s, line %d)", line->file.data, line->number);
    else if (line->variable.size)
        buf_printf(why, " (from %s)", line->variable.data);
    return ERR_INVALID;
}

/* `value` null: the line does not count. */
static enum err resolve(struct settling *s, const struct draft_line *line, struct str *value, struct buf *why)
{
    struct reference reference;
    struct buf out = {0};
    int32_t at = 0;
    bool refers = providers_are_meant(s->names, line->value);
    *value = refers ? STR_NULL : line->value;
    if (!refers || map_get_str(&s->last, line->name) != line) /* What is overridden need not be there. */
        return OK;
    while (find_reference(s->names, line->value, at, &reference)) {
        int32_t start = (int32_t)(reference.whole.data - line->value.data);
        buf_put(&out, line->value.data + at, (size_t)(start - at));
        at = start + reference.whole.size;
        if (put_reference(s, &reference, &out))
            continue;
        buf_printf(why, "%s: %.*s: %.*s", line->name.data, STR_ARG(reference.whole), (int)s->fault.size,
                   (char *)s->fault.data);
        buf_free(&out);
        return blame(line, why);
    }
    buf_put(&out, line->value.data + at, (size_t)(line->value.size - at));
    const char *text = keep(&s->arena, (struct str){(char *)out.data, (int32_t)out.size}).data;
    *value = properties_trim(str_of(text + strspn(text, " \t\r\n\f"))); /* Files end with a newline. */
    buf_free(&out);
    return OK;
}

/* ---- setting ---- */

static enum err set_line(struct settling *s, const struct draft_line *line, struct str value,
                         struct config *config, struct buf *why)
{
    size_t before = why->size;
    bool known = broker_option(line->name) || str_is(line->name, "broker.id");
    struct str origin = line->file.size
                            ? arena_printf(&s->arena, "%s, line %d", line->file.data, line->number)
                        : line->variable.size ? line->variable
                                              : STR("--override");
    if (!known && map_get_str(&s->variables, line->variable)) /* ${env:KAFKA_PASSWORD} is no mistake. */
        return OK;
    if (!value.data || map_get_str(&s->last, line->name) != line || map_get_str(&s->taken, line->name) ||
        !config_accept(config, line->name, value, origin, why))
        return OK;
    if (known && value.data != line->value.data) { /* The complaint quotes the value. */
        why->size = before;
        buf_printf(why,
                   "%s: the value from the config provider is invalid (not shown, as it may be secret); see "
                   "`cairn config explain`",
                   line->name.data);
    }
    return blame(line, why);
}

static void free_settling(struct settling *s)
{
    struct provider *provider;
    for (size_t at = 0; map_next(&s->providers, &at, &provider);) {
        vec_free(&provider->roots);
        pattern_free(provider->allowed);
    }
    map_free(&s->last);
    map_free(&s->providers);
    map_free(&s->taken);
    map_free(&s->variables);
    buf_free(&s->fault);
    arena_free(&s->arena);
}

/* `values` has room for one for each line. */
static enum err resolve_all(struct settling *s, const struct draft *draft, struct str *values,
                            struct buf *why)
{
    struct draft_line *lines = draft->lines.items;
    struct str name;
    enum err err = OK;
    for (size_t i = 0; i < draft->lines.count; i++)
        map_put_str(&s->last, lines[i].name, &lines[i]);
    const struct draft_line *names = map_get_str(&s->last, STR("config.providers"));
    s->names = names ? names->value.data : "";
    for (const char *at = s->names; !err && list_next(&at, &name);)
        if (!map_get_str(&s->providers, name))
            err = add_provider(s, name, why);
    for (size_t i = 0; i < draft->lines.count && !err; i++)
        err = resolve(s, &lines[i], &values[i], why);
    return err;
}

enum err providers_expand(struct draft *draft, const struct provider_world *world, struct buf *why)
{
    struct settling s = {.world = world};
    struct str *values = arena_alloc(&s.arena, (draft->lines.count + 1) * sizeof *values);
    enum err err = resolve_all(&s, draft, values, why);
    for (size_t i = 0; i < draft->lines.count && !err; i++)
        draft->lines.items[i].value = values[i].data ? keep(&draft->arena, values[i]) : STR_NULL;
    free_settling(&s);
    return err;
}

enum err providers_settle(const struct draft *draft, const struct provider_world *world,
                          struct config *config, struct buf *why)
{
    struct settling s = {.world = world};
    struct draft_line *lines = draft->lines.items;
    size_t count = draft->lines.count;
    struct str *values = arena_alloc(&s.arena, (count + 1) * sizeof *values);
    enum err err = resolve_all(&s, draft, values, why);
    for (size_t i = 0; i < count && !err; i++)
        err = set_line(&s, &lines[i], values[i], config, why);
    free_settling(&s);
    return err;
}
