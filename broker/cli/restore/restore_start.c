/* restore_start.c - prints the command that starts the node with the configs that were checked. */
#include "broker/cli/restore/restore.h"

#include <ctype.h>

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%"

static void print_quoted(struct str word)
{
    if (word.size > 0 && strspn(word.data, PLAIN) >= (size_t)word.size) {
        printf("%.*s", STR_ARG(word));
        return;
    }

    putchar('\'');
    for (int32_t i = 0; i < word.size; i++)
        if (word.data[i] == '\'')
            printf("'\\''");
        else
            putchar(word.data[i]);
    putchar('\'');
}

/* A secret becomes a variable, without which the shell does not run the command. */
static void print_override(const char *text)
{
    struct str key = {text, (int32_t)strcspn(text, "=")};
    const struct option *option = broker_option(key);
    printf(" --override ");
    if (option && option->type != OPTION_PASSWORD) {
        print_quoted(str_of(text));
        return;
    }

    print_quoted(key);
    printf("=\"${");
    for (int32_t i = 0; i < key.size; i++)
        putchar(isalnum((uint8_t)text[i]) ? toupper((uint8_t)text[i]) : '_');
    printf(":?}\"");
}

void restore_print_server(const struct import *node)
{
    const char *text;
    printf("  cairn server ");
    print_quoted(str_of(node->file));
    for (int at = 0; (text = arg_next(node->args, "--override", &at));)
        print_override(text);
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
