/* help.c - `cairn help`, -h and --help, and `cairn version`. All help is printed from the command table. */
#include "broker/cli/cli.h"
#include "broker/cli/kafka/tools.h"
#include "broker/main/man.h"

#include <stdio.h>

void cli_print_commands(FILE *to)
{
    fprintf(to, "cairn " CAIRN_VERSION " - a Kafka-compatible cluster in one small binary\n\n");
    for (size_t i = 0; i < command_count; i++)
        fprintf(to, "  %s %s\n      %s\n", commands[i].name, commands[i].usage, commands[i].summary);
    fprintf(to,
            "\nEvery command except server, completion and help accepts -o json. Commands that connect to a "
            "cluster\n"
            "accept --bootstrap-server HOST:PORT[,...] (default: CAIRN_BOOTSTRAP, or localhost:9092) and\n"
            "--command-config FILE (default: CAIRN_CONFIG) with the client configs security.protocol, ssl.* "
            "and sasl.*.\n\n"
            "When run through a link with one of these names, or with the name as its first argument, cairn "
            "acts as\n"
            "the Kafka tool of that name:\n"
            "  ");
    kafka_tools_print(to, "\n  ");
}

static void print_usage(const struct command *command)
{
    printf("cairn %s%s%s\n    %s\n", command->name, *command->usage ? " " : "", command->usage,
           command->summary);
}

/* Prints the commands of two words that begin with `group`. Returns false if there is none. */
static bool print_group(const char *group)
{
    size_t size = strlen(group);
    bool found = false;
    for (size_t i = 0; i < command_count; i++)
        if (strncmp(commands[i].name, group, size) == 0 && commands[i].name[size] == ' ') {
            print_usage(&commands[i]);
            found = true;
        }
    return found;
}

void cli_print_help(const struct command *command)
{
    print_usage(command);
    print_group(command->name);
    if (!command->run) {
        printf("\n`cairn config explain` describes the configs for FILE and --override.\n");
        return;
    }
    putchar('\n');
    if (!cli_refusal(command, "--bootstrap-server"))
        printf("  --bootstrap-server HOST:PORT[,...]  The cluster (default: CAIRN_BOOTSTRAP, or "
               "localhost:9092)\n"
               "  --command-config FILE               Client configs for TLS and SASL (default: "
               "CAIRN_CONFIG)\n");
    if (!cli_refusal(command, "-o"))
        printf("  -o json                             Print JSON\n");
    printf("  -h, --help                          Print this help\n");
}

int cli_help(const struct args *args)
{
    int at = 0, count;
    const char *words[2];
    for (count = 0; count < 2 && (words[count] = arg_operand(args, &at));)
        count++;
    if (arg_flag(args, "--man"))
        return man_print(args);
    if (count == 0) {
        cli_print_commands(stdout);
        return 0;
    }
    const struct tool *tool = kafka_tool(words[0]);
    const struct command *command = cli_find(count, words, &at);
    if (tool)
        opts_print_help(tool);
    else if (command)
        cli_print_help(command);
    else if (!print_group(words[0]))
        return cli_explain(words[0]);
    return 0;
}

int cli_version(const struct args *args)
{
    if (arg_json(args))
        printf("{\"version\":\"" CAIRN_VERSION "\",\"kafka_version\":\"" KAFKA_RELEASE
               "\",\"commit\":\"%s\",\"data_format\":%d}\n",
               cairn_commit(), CAIRN_DATA_FORMAT);
    else
        printf("cairn " CAIRN_VERSION " (compatible with Apache Kafka " KAFKA_RELEASE
               ") commit %s, data format %d\n",
               cairn_commit(), CAIRN_DATA_FORMAT);
    return fflush(stdout) != 0;
}
