/* main.c - `cairn COMMAND ...`: the table of commands, from which help is printed as well. */
#include "broker/cli/cli.h"
#include "broker/cli/kafka/tools.h"
#include "broker/client/terminal.h"
#include "broker/server/server.h"

#include <stdio.h>
#include <string.h>

#define WHOSE_SETTINGS "[--topic TOPIC] [--group GROUP] [--broker ID] [--all-brokers]"

#define OF_WHAT "[--topic NAME]... [--group NAME]... [--transaction ID]... [--cluster] [--prefix]"

const struct command commands[] = {
    {"server", NULL, "FILE [--override KEY=VALUE]...", "Run a node"},
    {"dev", cli_dev, "[--nodes N] [--port P] [--host H] [--dir DIR] [--detach] [--stop]",
     "Run a cluster on this machine"},
    {"drill watch", cli_drill_watch, "",
     "Write and read while you break the cluster yourself: Enter tells the longest gaps, Ctrl-D what is "
     "lost"},
    {"drill", cli_drill, "FAULT... [--times N] [--dir DIR]",
     "Break a cluster of `cairn dev` under load and count: kill-leader, kill-controller, pause, roll"},
    {"ready", cli_ready, "[--wait SECONDS] [--brokers N] [--self] [--server-config FILE]",
     "Succeed when all brokers serve, or with --self the one that is asked, whatever the others do"},
    {"doctor", cli_doctor, "", "Look for what is wrong and say what cures it; fails when there is something"},
    {"produce", cli_produce,
     "TOPIC [--partition N] [--key-separator TEXT] [--header NAME=VALUE]... [--acks WHICH] [--compression "
     "CODEC] "
     "[--timeout SECONDS]",
     "Write each line of the standard input as a record"},
    {"consume", cli_consume,
     "TOPIC... [--group GROUP] [--from WHERE] [--partition N]... [--count N] [--until-end] [--format TEXT]",
     "Print records: all and those to come, or from WHERE (latest, OFFSET, -100, -15m, 2026-01-31T12:30);\n"
     "      as a member of GROUP those that it has not read"},
    {"topic create", cli_topic_create,
     "NAME... [--partitions N] [--replication-factor N] [--config KEY=VALUE]...", "Create topics"},
    {"topic list", cli_topic_list, "", "List topics"},
    {"topic describe", cli_topic_describe, "[TOPIC...]", "Show partitions, leaders and replicas"},
    {"topic add-partitions", cli_topic_add, "TOPIC... [--count N]",
     "Add one partition, or N; records with keys may go to other partitions from then on"},
    {"topic elect-leaders", cli_topic_elect, "", "Let the first replica of each partition lead it again"},
    {"topic offsets", cli_topic_offsets, "TOPIC... [--time WHERE]",
     "Show where partitions begin and end, and where they were at a time (-15m, 2026-01-31T12:30)"},
    {"topic delete", cli_topic_delete, "TOPIC...", "Delete topics with all their records"},
    {"config list", cli_config_list, WHOSE_SETTINGS " [--defaults]",
     "Show which settings were made, and where"},
    {"config get", cli_config_get, "SETTING... " WHOSE_SETTINGS,
     "Show what holds now, and from where it comes"},
    {"config set", cli_config_set, "SETTING=VALUE... " WHOSE_SETTINGS,
     "Change settings while the cluster runs"},
    {"config unset", cli_config_unset, "SETTING... " WHOSE_SETTINGS, "Go back to the defaults"},
    {"config explain", cli_config_explain, "[SETTING...]",
     "Say what settings mean, their defaults, their ranges and where they can be changed; without a name "
     "all"},
    {"user add", cli_user_add, "NAME [--mechanism M]",
     "Give a user a password, or another one: the first line of the standard input"},
    {"user list", cli_user_list, "", "Show who has a password, for listeners with SASL"},
    {"user remove", cli_user_remove, "NAME [--mechanism M]", "Take it away from him"},
    {"token create", cli_token_create, "[--owner USER] [--renewer USER]... [--lifetime TIME]",
     "Let a program come in your name for a while: by SCRAM with this name and password, and tokenauth=true"},
    {"token list", cli_token_list, "[USER...]", "Show which tokens there are, and until when they are good"},
    {"token renew", cli_token_renew, "TOKEN... [--for TIME]",
     "Let tokens be good from now on for as long as new ones, or for TIME (90s, 15m, 12h, 7d)"},
    {"token expire", cli_token_expire, "TOKEN... [--in TIME]", "End tokens at once, or after TIME"},
    {"group list", cli_group_list, "", "List consumer groups"},
    {"group describe", cli_group_describe, "GROUP... [--rebalances]",
     "Show who reads what and how far behind it is, in records and in seconds"},
    {"group reset-offsets", cli_group_reset, "GROUP [--topic TOPIC]... [--to WHERE] [--execute]",
     "Let a group without members go on elsewhere (earliest, latest, OFFSET, -100, -15m, 2026-01-31)"},
    {"group delete", cli_group_delete, "GROUP...", "Forget groups without members"},
    {"acl list", cli_acl_list, "[USER...] " OF_WHAT,
     "Show who may do what; of a topic, group or transaction all that decides about it"},
    {"acl add", cli_acl_add, "USER OPERATION... " OF_WHAT " [--host ADDRESS]... [--deny]",
     "Let a user (or '*', everybody) read, write, create, delete, alter, describe, ... or all of it;\n"
     "      --prefix: whatever begins with the name"},
    {"acl remove", cli_acl_remove, "USER [OPERATION...] " OF_WHAT " [--host ADDRESS]... [--deny]",
     "Take back what `acl add` gave with the same words, and show it; what is not named can be anything"},
    {"clients", cli_clients, "",
     "Show what clients tell of themselves: how far behind, how slow, how many errors; with -o json all of "
     "it"},
    {"txn list", cli_txn_list, "", "List transactional ids"},
    {"txn describe", cli_txn_describe, "TOPIC", "Show a topic's producers and their open transactions"},
    {"txn abort", cli_txn_abort, "TOPIC [--partition N] [--producer ID] [--epoch N] [--coordinator-epoch N]",
     "End a transaction that hangs in a partition"},
    {"rebalance", cli_rebalance, "[--dry-run|--execute|--cancel] [--exclude-broker ID]... [--throttle BYTES]",
     "Plan how brokers come to carry about the same, and which bytes move for it; --execute does it;\n"
     "      --exclude-broker: empty this one; --throttle: copy no more in a second; --cancel: take it back"},
    {"cluster describe", cli_cluster_describe, "", "Show the brokers and the version that each one runs"},
    {"quorum describe", cli_quorum_describe, "", "Show the controllers and how far each one is"},
    {"quorum add", cli_quorum_add, "ID@HOST:PORT",
     "Give a vote to a controller that follows the quorum and listens there"},
    {"quorum update", cli_quorum_update, "ID@HOST:PORT",
     "Say where a voter listens now, if its own settings name no host; talks to the controllers' listeners"},
    {"quorum remove", cli_quorum_remove, "ID", "Take a controller out of the quorum"},
    {"certs dev", cli_certs_dev, "[--dir DIR] [--host HOST]... [--user NAME]...",
     "Make keys, certificates and settings for trying TLS and passwords out"},
    {"completion", cli_completion, "SHELL",
     "Print the completion script for bash, zsh or fish, as in: source <(cairn completion bash)"},
    {"version", cli_version, "",
     "Print the version, the compatible Kafka release, the commit and the data format version"},
    {"help", cli_help, "[COMMAND...] [--man]",
     "List all commands, or show the help of a command or command group; --man prints the man page"},
};
const size_t command_count = sizeof commands / sizeof commands[0];

/* Whoever names a cluster must not find that another one was meant. */
static const struct {
    const char *command, *options, *why;
} refusals[] = {
    {"dev", "--bootstrap-server --command-config", "its cluster is the one in --dir, at --host and --port"},
    {"drill", "--bootstrap-server --command-config",
     "it kills processes of the cluster in --dir; `cairn drill watch` is for any other"},
    {"certs dev", "--bootstrap-server --command-config",
     "it asks no cluster; --host says where the brokers are"},
    {"completion", "-o", "it prints a script"},
    {"version", "--bootstrap-server --command-config", "it prints the version of this binary"},
    {"help", "--bootstrap-server --command-config -o", "it prints text"},
};

const char *cli_refusal(const struct command *command, const char *option)
{
    for (size_t i = 0; i < sizeof refusals / sizeof refusals[0]; i++)
        if (strcmp(refusals[i].command, command->name) == 0 && strstr(refusals[i].options, option))
            return refusals[i].why;
    return NULL;
}

static bool takes_all(const struct command *command, const struct args *args)
{
    static const char *const common[] = {"--bootstrap-server", "--command-config", "-o"};
    for (size_t i = 0; i < sizeof common / sizeof common[0]; i++) {
        const char *why = cli_refusal(command, common[i]);
        if (why && arg_text(args, common[i], NULL)) {
            fprintf(stderr, "cairn: `%s` takes no %s: %s\n", command->name, common[i], why);
            return false;
        }
    }
    return true;
}

/* How many words of the command line name this command; 0: another one. */
static int matches(const struct command *command, int argc, const char *const *argv)
{
    const char *at = command->name;
    int words = 0;
    while (*at) {
        size_t size = strcspn(at, " ");
        if (words == argc || strlen(argv[words]) != size || strncmp(argv[words], at, size) != 0)
            return 0;
        words++;
        at += size + (at[size] == ' ');
    }
    return words;
}

const struct command *cli_find(int argc, const char *const *argv, int *words)
{
    for (size_t i = 0; i < command_count; i++) {
        *words = matches(&commands[i], argc, argv);
        if (*words)
            return &commands[i];
    }
    return NULL;
}

static int run(const struct command *command, const struct args *args)
{
    if (command->run == cli_help) /* It ignores options, so that `help` can be put before any command line. */
        return cli_help(args);
    if (args_want_help(args)) {
        cli_print_help(command);
        return 0;
    }
    if (!command->run)
        return cli_server(args->argc, args->argv);
    terminal_protect(TERMINAL_ALWAYS);
    if (!args_check(args) || !takes_all(command, args)) {
        fprintf(stderr, "usage: cairn %s %s\n", command->name, command->usage);
        return 2;
    }
    arg_json(args); /* A wrong format ends the command before it has changed anything. */
    return command->run(args);
}

int main(int argc, char **argv)
{
    const struct tool *tool = kafka_tool(argv[0]);
    if (tool)
        return kafka_tool_run(tool, argc - 1, argv + 1);
    if (argc < 2) {
        cli_print_commands(stderr);
        return 2;
    }
    tool = kafka_tool(argv[1]);
    if (tool)
        return kafka_tool_run(tool, argc - 2, argv + 2);
    if (strcmp(argv[1], "--version") == 0)
        argv[1] = "version";
    int words;
    const struct command *command = cli_find(argc - 1, (const char *const *)argv + 1, &words);
    if (command)
        return run(command, &(struct args){command->usage, argc - 1 - words, argv + 1 + words});
    struct args args = {"", argc - 1, argv + 1};
    bool wants_help = args_want_help(&args) || (argc == 3 && strcmp(argv[2], "help") == 0);
    return wants_help ? cli_help(&args) : cli_explain(argv[1]);
}
