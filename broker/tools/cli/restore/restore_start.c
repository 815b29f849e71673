/* restore_start.c - prints the next command, with the configs that were checked; see restore.h. */
#include "broker/tools/cli/restore/restore.h"

#include <ctype.h>

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%"

static void print_quoted(FILE *out, struct str word)
{
    if (word.size > 0 && strspn(word.data, PLAIN) >= (size_t)word.size) {
        fprintf(out, "%.*s", STR_ARG(word));
        return;
    }

    fputc('\'', out);
    for (int32_t i = 0; i < word.size; i++)
        if (word.data[i] == '\'')
            fprintf(out, "'\\''");
        else
            fputc(word.data[i], out);
    fputc('\'', out);
}

/* A secret becomes a variable, without which the shell does not run the command. */
static void print_override(FILE *out, const char *text)
{
    struct str key = {text, (int32_t)strcspn(text, "=")};
    const struct option *option = broker_option(key);
    fprintf(out, " --override ");
    if (option && option->type != OPTION_PASSWORD) {
        print_quoted(out, str_of(text));
        return;
    }

    print_quoted(out, key);
    fprintf(out, "=\"${");
    for (int32_t i = 0; i < key.size; i++)
        fputc(isalnum((uint8_t)text[i]) ? toupper((uint8_t)text[i]) : '_', out);
    fprintf(out, ":?}\"");
}

void restore_print_server(const struct import *node)
{
    const char *text;
    printf("  cairn server ");
    print_quoted(stdout, str_of(node->file));
    for (int at = 0; (text = arg_next(node->args, "--override", &at));)
        print_override(stdout, text);
}

void restore_print_start(const struct restore_command *restore)
{
    const struct import_plan *metadata = &restore->core.plan.metadata;
    const struct import *node = &restore->node;
    bool has_others = metadata->image->brokers.count > 1 || metadata->voter_count > 1;

    if (restore->core.options.drill)
        printf(
            "This is a drill: the cluster has an id of its own, and writes nothing to the remote store.\n");
    else
        printf(
            "Stop all clients of the lost cluster before a node starts: with their later offsets they could "
            "skip or delete restored records.\n");
    printf("%s in the same environment with:\n",
           has_others ? "Run the same command on the other nodes, and start each" : "Start the node");

    restore_print_server(node);
    if (restore->core.options.drill && config_given(&node->config, "cluster.id"))
        printf(" --override cluster.id=%s", metadata->image->cluster_id);
    putchar('\n');
}

/* Prints the arguments again, except the flags that restore_print_acceptance() decides on. */
static void print_arguments(const struct args *args, bool replaces_plan, int first, int end)
{
    for (int i = first; i < end; i++) {
        const char *word = args->argv[i];
        bool chooses_plan = strcmp(word, "--new") == 0 || strcmp(word, "--keep-plan") == 0;

        if (strcmp(word, "--override") == 0 && i + 1 < end) {
            print_override(stderr, args->argv[++i]);
        } else if (strncmp(word, "--override=", strlen("--override=")) == 0) {
            print_override(stderr, word + strlen("--override="));
        } else if (strcmp(word, "--allow-incomplete") != 0 && !(replaces_plan && chooses_plan)) {
            fputc(' ', stderr);
            print_quoted(stderr, str_of(word));
        }
    }
}

void restore_print_acceptance(const struct restore_command *restore)
{
    const struct args *args = restore->node.args;
    const char *damaged = restore->core.damaged_key;
    bool has_plan = restore->core.plan.bytes.size > 0;
    int options_end = 0;
    if (!restore->core.is_incomplete && !damaged)
        return;

    while (options_end < args->argc && strcmp(args->argv[options_end], "--") != 0)
        options_end++;

    fprintf(stderr,
            "cairn: the result would be incomplete. If the objects may still arrive, or a copy of the store "
            "has them, try again with them. To do without them, run:\n  cairn %s",
            restore->node.direction->command);
    print_arguments(args, damaged && has_plan, 0, options_end);
    if (damaged) {
        fprintf(stderr, "%s --skip-object ", has_plan ? " --new" : "");
        print_quoted(stderr, str_of(damaged));
    }
    if (restore->core.has_older_access)
        fputs(" --allow-weaker-security", stderr);
    fputs(" --allow-incomplete", stderr);
    print_arguments(args, false, options_end, args->argc);
    fputc('\n', stderr);
}
