/* opts.c - see opts.h. */
#include "broker/tools/cli/kafka/opts.h"

#include "broker/tools/cli/kafka/errors.h"
#include "protocol/kafka_error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>

/* ---- what is wrong ---- */

enum { NAME_WIDTH = 42 };

static int name_size(const struct flag *flag)
{
    return (int)strcspn(flag->name, "|");
}

static void print_usage(const struct tool *tool, FILE *to)
{
    fprintf(to, "usage: %s%s%s%s%s [OPTION]...\n", tool->name, tool->run_as_is ? " FILE" : "",
            tool->actions ? " {" : "", tool->actions ? tool->actions : "", tool->actions ? "}" : "");
}

static void print_flags(const struct tool *tool, FILE *to)
{
    for (const struct flag *flag = tool->flags; flag->name; flag++) {
        const char *letter = flag->name + name_size(flag);
        int size = fprintf(to, "  --%.*s%s%s%s%s", name_size(flag), flag->name, *letter ? ", -" : "",
                           *letter ? letter + 1 : "", flag->value ? " " : "", flag->value ? flag->value : "");
        const char *prefix = *flag->help == '!' ? "Not served: " : *flag->help == '~' ? "No effect: " : "";
        fprintf(to, "%*s %s%s\n", size < NAME_WIDTH ? NAME_WIDTH - size : 0, "", prefix,
                flag->help + (*prefix != '\0'));
    }
}

void opts_print_help(const struct tool *tool)
{
    print_usage(tool, stdout);
    printf("\n%s\n\n", tool->help);
    print_flags(tool, stdout);
}

_Noreturn void opts_usage(const struct opts *opts, const char *format, ...)
{
    const struct tool *tool = opts->tool;
    va_list list;
    if (tool->long_way) {
        print_usage(tool, stderr);
        fprintf(stderr, "%s: error: ", tool->name);
    }
    va_start(list, format);
    vfprintf(stderr, format, list);
    va_end(list);
    fputc('\n', stderr);
    if (!tool->long_way) {
        fputc('\n', stderr);
        print_usage(tool, stderr);
        print_flags(tool, stderr);
    }
    exit(1);
}

_Noreturn void opts_fail(const struct opts *opts, const char *format, ...)
{
    FILE *to = opts->tool->fails_on_stdout ? stdout : stderr;
    va_list list;
    va_start(list, format);
    fputs(opts->tool->failure ? opts->tool->failure : "", to);
    vfprintf(to, format, list);
    va_end(list);
    fputc('\n', to);
    exit(opts->tool->failure_status < 0 ? 0 : 1);
}

_Noreturn void opts_refuse(const struct opts *opts, int16_t error, struct str message)
{
    struct arena arena = {0};
    if (opts->tool->names_errors)
        opts_fail(opts, "%.*s", STR_ARG(exception_text(&arena, error, message)));
    if (message.size > 0)
        opts_fail(opts, "%.*s", STR_ARG(message));
    opts_fail(opts, "%s", kafka_error_name(error));
}

/* ---- reading ---- */

static const struct flag common_flags[] = {{"version", NULL, "Show the version"}, {0}};

static bool is_called(const struct flag *flag, const char *name, size_t size)
{
    const char *letter = flag->name + name_size(flag);
    return ((size_t)name_size(flag) == size && memcmp(flag->name, name, size) == 0) ||
           (*letter && strlen(letter + 1) == size && memcmp(letter + 1, name, size) == 0);
}

static const struct flag *find_flag(const struct tool *tool, const char *name, size_t size)
{
    const struct flag *found = NULL;
    for (const struct flag *flag = tool->flags; flag->name; flag++)
        if (is_called(flag, name, size))
            return flag;
    for (const struct flag *flag = common_flags; flag->name; flag++)
        if (is_called(flag, name, size))
            return flag;
    for (const struct flag *flag = tool->flags; flag->name && tool->long_way; flag++) {
        if (strncmp(flag->name, name, size) != 0)
            continue;
        if (found)
            return NULL;
        found = flag;
    }
    return found;
}

/* Is `word` one of `words`, which are separated by spaces? */
static bool is_one_of(const char *word, const char *words)
{
    for (const char *at = words; *at; at += strspn(at, " ")) {
        size_t size = strcspn(at, " ");
        if (strlen(word) == size && memcmp(word, at, size) == 0)
            return true;
        at += size;
    }
    return false;
}

/* Scripts that are older than Kafka 3 or 4 name the cluster in these ways. */
static const char *advice(const char *name, size_t size)
{
    bool old = (size == 9 && memcmp(name, "zookeeper", size) == 0) ||
               (size == 11 && memcmp(name, "broker-list", size) == 0);
    return old ? "; name the brokers by --bootstrap-server HOST:PORT" : "";
}

/* Yields how many words it took. */
static int read_flag(struct opts *opts, int argc, char **argv)
{
    const char *name = argv[0] + 1 + (argv[0][1] == '-');
    size_t size = strcspn(name, "=");
    const struct flag *flag = find_flag(opts->tool, name, size);
    if (!flag && opts->tool->terse)
        opts_fail(opts, "%.*s is not a recognized option%s", (int)size, name, advice(name, size));
    if (!flag && opts->tool->long_way)
        opts_usage(opts, "unrecognized arguments: '%s'", argv[0]);
    if (!flag)
        opts_usage(opts, "%.*s is not a recognized option%s", (int)size, name, advice(name, size));
    if (*flag->help == '!')
        opts_usage(opts, "--%.*s is not served here: %s", name_size(flag), flag->name, flag->help + 1);
    if (*flag->help == '~')
        fprintf(stderr, "%s: --%.*s has no effect here: %s\n", opts->tool->name, name_size(flag), flag->name,
                flag->help + 1);
    struct given given = {flag, name[size] == '=' ? name + size + 1 : NULL};
    if (given.value && !flag->value)
        opts_usage(opts, "--%.*s takes no value", name_size(flag), flag->name);
    bool next = flag->value && !given.value && argc > 1 && (*flag->value != '[' || argv[1][0] != '-');
    if (next)
        given.value = argv[1];
    if (flag->value && *flag->value != '[' && !given.value)
        opts_usage(opts, "Option %.*s requires an argument", name_size(flag), flag->name);
    vec_push(&opts->given, given);
    int taken = 1 + next;
    for (; next && text_ends_with(flag->value, " ...") && taken < argc && argv[taken][0] != '-'; taken++)
        vec_push(&opts->given, ((struct given){flag, argv[taken]}));
    return taken;
}

bool opts_want_help(const struct tool *tool, int argc, char **argv)
{
    for (int i = 0; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (argv[i][0] != '-' || !argv[i][1])
            continue;
        const char *name = argv[i] + 1 + (argv[i][1] == '-');
        if (strcmp(name, "help") == 0 || strcmp(name, "h") == 0)
            return true;
        const struct flag *flag = find_flag(tool, name, strlen(name));
        if (flag && flag->value && *flag->value != '[')
            i++;
    }
    return false;
}

/* NULL: it is not set, or is empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

/* The first option that takes addresses names the brokers: --bootstrap-server, or --broker-list. */
static struct given default_servers(const struct tool *tool)
{
    for (const struct flag *flag = tool->flags; flag->name; flag++)
        if (flag->value && strcmp(flag->value, "HOST:PORT,...") == 0)
            return (struct given){flag, variable("CAIRN_BOOTSTRAP")};
    return (struct given){0};
}

static void add_default_servers(struct opts *opts)
{
    struct given servers = default_servers(opts->tool);
    for (size_t i = 0; i < opts->given.count; i++)
        if (opts->given.items[i].flag == servers.flag)
            return;

    opts->has_default_servers = servers.value && !opts_has(opts, "bootstrap-controller");
    if (opts->has_default_servers)
        vec_push(&opts->given, servers);
}

void opts_read(struct opts *opts, const struct tool *tool, int argc, char **argv)
{
    *opts = (struct opts){.tool = tool, .argc = argc, .argv = argv, .action = ""};
    bool help = opts_want_help(tool, argc, argv);
    if (help && tool->long_way) {
        opts_print_help(tool);
        exit(0);
    }
    bool lacks_all = argc == 0 && !tool->long_way && !default_servers(tool).value;
    if (help || lacks_all) /* On stderr and with status 1, as Kafka's commands do. */
        opts_usage(opts, "%s", tool->help);
    for (int i = 0; i < argc;) {
        if (argv[i][0] == '-' && argv[i][1]) {
            i += read_flag(opts, argc - i, argv + i);
            continue;
        }
        if (!tool->actions)
            fprintf(stderr, "%s: %s is no option and counts for nothing\n", tool->name, argv[i]);
        else if (*opts->action || !is_one_of(argv[i], tool->actions))
            opts_usage(opts, "%s is not expected here; there are: %s", argv[i], tool->actions);
        else
            opts->action = argv[i];
        i++;
    }
    if (opts_has(opts, "version"))
        exit(printf(KAFKA_RELEASE "\n") < 0);
    if (tool->actions && !*opts->action)
        opts_usage(opts, "too few arguments");
    add_default_servers(opts);
}

void opts_free(struct opts *opts)
{
    vec_free(&opts->given);
}

/* ---- asking ---- */

static bool is_named(const struct given *given, const char *name)
{
    return strlen(name) == (size_t)name_size(given->flag) &&
           strncmp(given->flag->name, name, strlen(name)) == 0;
}

bool opts_has(const struct opts *opts, const char *name)
{
    for (size_t i = 0; i < opts->given.count; i++)
        if (is_named(&opts->given.items[i], name))
            return true;
    return false;
}

const char *opts_next(const struct opts *opts, const char *name, int *at)
{
    while (*at < (int)opts->given.count) {
        const struct given *given = &opts->given.items[(*at)++];
        if (is_named(given, name))
            return given->value;
    }
    return NULL;
}

const char *opts_text(const struct opts *opts, const char *name)
{
    int at = 0;
    const char *value = opts_next(opts, name, &at), *again;
    while (opts->tool->long_way && (again = opts_next(opts, name, &at)))
        value = again;
    if (value && opts_next(opts, name, &at))
        opts_fail(opts, "Found multiple arguments for option %s, but you asked for only one", name);
    return value;
}

const char *opts_config_file(const struct opts *opts, const char *name)
{
    const char *path = opts_text(opts, name);
    bool takes_default = !path && opts->has_default_servers && strcmp(name, "command-config") == 0;
    return takes_default ? variable("CAIRN_CONFIG") : path;
}

int64_t opts_int(const struct opts *opts, const char *name, int64_t otherwise)
{
    const char *text = opts_text(opts, name);
    char *end;
    errno = 0;
    long long value = text ? strtoll(text, &end, 10) : otherwise;
    if (text && (errno || end == text || *end))
        opts_fail(opts, "Cannot parse argument '%s' of option %s", text, name);
    return value;
}

int32_t opts_int32(const struct opts *opts, const char *name, int32_t otherwise)
{
    int64_t value = opts_int(opts, name, otherwise);
    if (value < INT32_MIN || value > INT32_MAX)
        opts_fail(opts, "Cannot parse argument '%s' of option %s", opts_text(opts, name), name);
    return (int32_t)value;
}

int32_t opts_id(const struct opts *opts, const char *text, size_t size)
{
    char *end;
    long id = strtol(text, &end, 10);
    while (end < text + size && *end == ' ')
        end++;
    if (size == 0 || end != text + size || id < INT32_MIN || id > INT32_MAX)
        opts_fail(opts, "For input string: \"%.*s\"", (int)size, text);
    return (int32_t)id;
}

struct str opts_trim(const char *text)
{
    size_t size = strlen(text);
    for (; size && text[0] == ' '; size--)
        text++;
    while (size && text[size - 1] == ' ')
        size--;
    return (struct str){text, (int32_t)size};
}

struct str opts_principal(const struct opts *opts, const char *text)
{
    struct str name = opts_trim(text);
    if (!memchr(name.data, ':', (size_t)name.size))
        opts_fail(opts, "expected a string in format principalType:principalName but got %s", text);
    return name;
}

const char *opts_renamed(const struct opts *opts, const char *name, const char *old, const char *how)
{
    if (opts_has(opts, name) && opts_has(opts, old))
        opts_usage(opts, "Options --%s and --%s cannot be specified together.", name, old);
    if (!opts_has(opts, old))
        return name;
    printf("%s --%s is deprecated and will be removed in a future version. Use --%s instead.\n", how, old,
           name);
    fflush(stdout); /* Records do not go through this buffer. */
    return old;
}

void opts_need(const struct opts *opts, const char *name)
{
    if (!opts_has(opts, name) && opts->tool->long_way) {
        const char *letter = strchr(find_flag(opts->tool, name, strlen(name))->name, '|');
        opts_usage(opts, "argument --%s%s%s is required", name, letter ? "/-" : "", letter ? letter + 1 : "");
    }
    if (!opts_has(opts, name))
        opts_usage(opts, "Missing required argument \"[%s]\"", name);
}

void opts_exclude(const struct opts *opts, const char *name, const char *others)
{
    if (!opts_has(opts, name))
        return;
    for (size_t i = 0; i < opts->given.count; i++)
        if (is_one_of(opts->given.items[i].flag->name, others))
            opts_usage(opts, "Option \"[%s]\" can't be used with option \"[%s]\"", name,
                       opts->given.items[i].flag->name);
}

void opts_need_one(const struct opts *opts, const char *names)
{
    int count = 0;
    const char *comma = "";
    for (const struct flag *flag = opts->tool->flags; flag->name; flag++)
        count += is_one_of(flag->name, names) && opts_has(opts, flag->name);
    if (count == 1)
        return;
    fprintf(stderr, "Exactly one of the following arguments is required: ");
    for (const char *at = names; *at; at += strspn(at, " "), comma = ", ") {
        int size = (int)strcspn(at, " ");
        fprintf(stderr, "%s[%.*s]", comma, size, at);
        at += size;
    }
    opts_usage(opts, "%s", "");
}
