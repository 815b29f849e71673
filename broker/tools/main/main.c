/* main.c - `cairn COMMAND ...`: the table of commands, from which help is printed as well. */
#include "broker/node/server/server.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/deleted_topics.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/exit_status.h"
#include "broker/tools/client/terminal.h"
#include "broker/tools/main/near_miss.h"
#include "broker/tools/main/openssl_memory.h"

#include <stdio.h>
#include <string.h>

#define WHOSE_QUOTA \
    "[--user NAME] [--client-id ID] [--ip ADDRESS] [--default-user] [--default-client-id] [--default-ip]"
#define WHOSE_SETTINGS "[--topic TOPIC] [--group GROUP] [--broker ID] [--all-brokers]"

#define WHICH_CONNECTIONS                                                                         \
    "[ID...] [--user NAME] [--client-id ID] [--address ADDRESS] [--topic TOPIC] [--group GROUP] " \
    "[--listener NAME] [--broker ID]"
#define OF_WHAT "[--topic NAME]... [--group NAME]... [--transaction ID]... [--cluster] [--prefix]"

#define MIRROR_SETTINGS                                                                               \
    "NAME [--source HOST:PORT] [--source-config FILE] [--topics REGEX] [--throttle BYTES] [--config " \
    "KEY=VALUE]... [--wait SECONDS]"

#define SCHEMA_FILE "SUBJECT FILE [--type TYPE] [--reference NAME=SUBJECT:VERSION]... [--normalize]"

const struct command commands[] = {
    {"server", NULL, "FILE [--override KEY=VALUE]...",
     "Run a broker, a controller or both, configured by the properties file FILE"},
    {"dev", cli_dev,
     "[--nodes N] [--racks N] [--port P] [--host H] [--dir DIR] [--tiered] [--demo] [--detach] [--stop] "
     "[--status]",
     "Run a local cluster for development; with --tiered, topics can use tiered storage in DIR/store;\n"
     "      --demo adds sample topics, light traffic, a healthy consumer group and a lagging one;\n"
     "      a higher --nodes adds voters to the cluster in DIR, and restarts its node if it had only one;\n"
     "      --port 0 picks free ports; --status and --stop find a running cluster from any directory"},
    {"drill watch", cli_drill_watch, "",
     "Produce and consume while you inject faults; Enter shows the longest gaps, Ctrl-D counts lost records"},
    {"drill", cli_drill, "FAULT... [--times N] [--dir DIR]",
     "Inject faults into a `cairn dev` cluster under load and count lost records;\n"
     "      FAULT is kill-leader, kill-controller, kill-rack, pause, pause-rack or roll"},
    {"ready", cli_ready, "[--wait SECONDS] [--brokers N] [--self] [--server-config FILE]",
     "Exit with status 0 if all brokers are ready; --self checks only the broker that it connects to"},
    {"doctor", cli_doctor, "",
     "Check the cluster for problems and suggest fixes; exits with status 1 if it finds any"},
    {"set-aside list", cli_set_aside_list, "LOG_DIR...",
     "List the records that replicas have set aside in a broker's log directories, instead of erasing them"},
    {"set-aside remove", cli_set_aside_remove, "PATH...",
     "Delete such directories of records, on the broker's machine"},
    {"produce", cli_produce,
     "TOPIC [--partition N] [--key-separator TEXT] [--header NAME=VALUE]... [--acks WHICH] [--compression "
     "CODEC] "
     "[--timestamp TIME] [--timeout SECONDS] [--raw] [--input FORMAT] [--repartition] [--value-subject "
     "SUBJECT] "
     "[--value-version N] "
     "[--value-message NAME] [--key-subject SUBJECT] [--key-version N] [--key-message NAME]",
     "Produce each line of standard input as a record; TEXT may have escapes, as in `consume --format`;\n"
     "      TIME (+10m, 2026-01-31T12:30) schedules the records for share groups with a delay;\n"
     "      --raw keeps the CR of a CRLF, a byte order mark and UTF-16 as they are;\n"
     "      --input json reads the lines of `consume -o json`, and keeps keys, headers, timestamps and\n"
     "      partitions; with --repartition, the keys choose the partitions;\n"
     "      with a SUBJECT, the value or key is JSON, and is encoded by its latest schema or by version N"},
    {"consume", cli_consume,
     "TOPIC... [--group GROUP] [--from WHERE] [--partition N]... [--count N] [--until-end] [--format TEXT] "
     "[--contains TEXT] [--isolation LEVEL] [--decode]",
     "Print records from the beginning or from WHERE (latest, OFFSET, -100, -15m, 2026-01-31T12:30),\n"
     "      and wait for more; --group joins a consumer group and resumes at its committed offsets;\n"
     "      --contains prints only records with TEXT in the key, the value or a header;\n"
     "      --decode shows Avro, Protobuf and JSON Schema records as JSON, which --contains then searches;\n"
     "      LEVEL is read_committed (the default) or read_uncommitted, which also shows aborted and open "
     "transactions"},
    {"topic create", cli_topic_create,
     "NAME... [--partitions N] [--replication-factor N] [--config KEY=VALUE]...", "Create topics"},
    {"topic list", cli_topic_list, "[--deleted]", "List topics, or those that can be undeleted"},
    {"topic describe", cli_topic_describe, "[TOPIC...]", "Show partitions, leaders and replicas"},
    {"topic add-partitions", cli_topic_add, "TOPIC... [--count N]",
     "Add one partition, or N; this can change the partition that a key maps to"},
    {"topic set-replication", cli_topic_set_replication, "TOPIC N",
     "Change a topic's replication factor to N, and wait until all its partitions have N replicas"},
    {"topic elect-leaders", cli_topic_elect, "[TOPIC...] [--partition N]... [--unclean] [--all]",
     "Run a preferred leader election, by default for all partitions; --unclean accepts data loss\n"
     "      in the offline partitions of these topics, or with --all of every topic: it elects the best\n"
     "      log that is online, and prints what is lost"},
    {"topic offsets", cli_topic_offsets, "TOPIC... [--time WHERE]",
     "Show each partition's earliest and latest offset, and its offset at a time (-15m, 2026-01-31T12:30)"},
    {"topic delete", cli_topic_delete, "TOPIC... [--permanent] [--id ID]",
     "Delete topics; they can be undeleted for deleted.topic.retention.ms"},
    {"topic undelete", cli_topic_undelete, "NAME [--as NEW] [--id ID] [--replace] [--config KEY=VALUE]...",
     "Bring a deleted topic back with its records, configs and group offsets"},
    {"table list", cli_table_list, "", "List the Iceberg tables, with their rows, lag and gaps"},
    {"table describe", cli_table_describe, "TOPIC [--id ID]",
     "Show a table's columns, gaps and deadline of erasure, and the lines for DuckDB, PyIceberg and Spark"},
    {"table drop", cli_table_drop, "TOPIC [--id ID] [--keep-files] [--yes]",
     "Delete the files of a table that is no longer written"},
    {"schema list", cli_schema_list, "[SUBJECT]",
     "List the schema registry's subjects with their latest version, or all versions of SUBJECT"},
    {"schema get", cli_schema_get, "[SUBJECT] [--version N] [--id ID]",
     "Print the latest schema of SUBJECT, or one of its versions, or the schema with this ID"},
    {"schema register", cli_schema_register, SCHEMA_FILE,
     "Register the schema in FILE as the next version of SUBJECT, unless the subject has it;\n"
     "      TYPE is avro, protobuf or json; the default is by .avsc or .proto, or the subject's type"},
    {"schema check", cli_schema_check, SCHEMA_FILE " [--allow-new]",
     "Exit with status 0 if the schema in FILE is compatible with SUBJECT, or print why it is not;\n"
     "      a subject that does not exist is an error, except with --allow-new"},
    {"schema delete", cli_schema_delete, "SUBJECT [--version N] [--permanent]",
     "Soft-delete a subject or one version, whose ids still resolve; --permanent then removes them"},
    {"config list", cli_config_list, WHOSE_SETTINGS " [--defaults]",
     "List the configs that are set, and their sources; --defaults includes default values"},
    {"config get", cli_config_get, "SETTING... " WHOSE_SETTINGS,
     "Show the current value and the source of configs"},
    {"config set", cli_config_set, "SETTING=VALUE... " WHOSE_SETTINGS " [--yes]",
     "Set dynamic configs, without a restart"},
    {"config unset", cli_config_unset, "SETTING... " WHOSE_SETTINGS " [--yes]",
     "Delete dynamic configs, so that the static or default values apply"},
    {"config explain", cli_config_explain, "[SETTING...]",
     "Show the description, default, valid values and scope of the named configs, or of all configs"},
    {"user add", cli_user_add, "NAME [--mechanism M] [--force]",
     "Create or update a user's SCRAM credentials; the password is the first line of standard input"},
    {"user list", cli_user_list, "", "List users that have SCRAM credentials"},
    {"user remove", cli_user_remove, "NAME [--mechanism M] [--force]",
     "Delete a user's SCRAM credentials, and close its connections"},
    {"quota set", cli_quota_set, "KEY=VALUE... " WHOSE_QUOTA,
     "Set quotas of a user, a client id, both, or an address"},
    {"quota list", cli_quota_list, "", "List the quotas, each with its present use on all brokers"},
    {"quota delete", cli_quota_delete, "[KEY...] " WHOSE_QUOTA,
     "Delete the named quotas of a user, a client id, both, or an address, or all of them"},
    {"token create", cli_token_create, "[--owner USER] [--renewer USER]... [--lifetime TIME]",
     "Create a delegation token; clients log in by SCRAM with its id and password, and tokenauth=true"},
    {"token list", cli_token_list, "[USER...]", "List delegation tokens and their expiry times"},
    {"token renew", cli_token_renew, "TOKEN... [--for TIME]",
     "Renew delegation tokens for the default period, or for TIME (90s, 15m, 12h, 7d)"},
    {"token expire", cli_token_expire, "TOKEN... [--in TIME]",
     "Expire delegation tokens immediately, or after TIME"},
    {"group list", cli_group_list, "", "List consumer groups"},
    {"group describe", cli_group_describe, "GROUP... [--rebalances]",
     "Show a group's assignments, committed offsets and lag, in records and in seconds;\n"
     "      for a share group also the records that wait, and when the next is due"},
    {"group reset-offsets", cli_group_reset, "GROUP [--topic TOPIC]... [--to WHERE] [--execute]",
     "Reset the offsets of an inactive group to WHERE (earliest, latest, OFFSET, -100, -15m, 2026-01-31);\n"
     "      without --execute, only show the new offsets"},
    {"group send-back", cli_group_send_back, "GROUP [--topic TOPIC] [--unverified] [--skip] [--execute]",
     "Write a share group's dead letters to their source topics again, each once;\n"
     "      without --execute, only show what would be sent"},
    {"group delete", cli_group_delete, "GROUP...", "Delete inactive groups and their committed offsets"},
    {"acl list", cli_acl_list, "[USER...] " OF_WHAT,
     "List ACLs; for a topic, group or transactional id, all ACLs that match it"},
    {"acl add", cli_acl_add, "USER OPERATION... " OF_WHAT " [--host ADDRESS]... [--deny]",
     "Allow or --deny operations (read, write, create, delete, alter, describe, ..., all) for a user,\n"
     "      Group:NAME, or all users with '*'; --prefix matches every resource whose name starts with NAME"},
    {"acl remove", cli_acl_remove, "USER [OPERATION...] " OF_WHAT " [--host ADDRESS]... [--deny]",
     "Delete and print the ACLs that match the arguments of `acl add`; an omitted argument matches any "
     "value,\n      but only --deny deletes those that deny"},
    {"connection list", cli_connection_list,
     WHICH_CONNECTIONS " [--by FIELD] [--closed] [--nodes] [--long] [--limit N]",
     "List the connections of clients with their topics and traffic, the busiest first"},
    {"connection close", cli_connection_close, WHICH_CONNECTIONS " [--yes]",
     "Close the connections that have these ids and match all filters"},
    {"clients", cli_clients, "",
     "Show the metrics that clients push (KIP-714): lag, latency and errors; -o json shows all metrics"},
    {"txn list", cli_txn_list, "", "List transactional ids"},
    {"txn describe", cli_txn_describe, "TOPIC", "Show a topic's producers and their open transactions"},
    {"txn abort", cli_txn_abort, "TOPIC [--partition N] [--producer ID] [--epoch N] [--coordinator-epoch N]",
     "Abort a hanging transaction in a partition"},
    {"rebalance", cli_rebalance,
     "[--dry-run|--execute|--cancel|--status|--resume] [--exclude-broker ID]... [--repair-only] "
     "[--max-moves N] [--throttle BYTES]",
     "Plan a partition reassignment that balances the brokers; --execute runs it, N moves at a time for\n"
     "      each broker (default 5); --throttle limits its replication in bytes per second;\n"
     "      --exclude-broker cordons and empties a broker; --repair-only moves only the replicas of brokers\n"
     "      that are down or excluded; --status shows what moves, why, and what stalls it; --cancel cancels\n"
     "      all moves, removals and replication changes, and pauses the balancer until --resume"},
    {"broker remove", cli_broker_remove, "ID [--cancel]",
     "Cordon and drain a broker, and exit with status 0 when it is safe to stop; it is unregistered once\n"
     "      it has stopped; the removal continues if the command is interrupted, until --cancel"},
    {"broker maintenance", cli_broker_maintenance, "[ID] [--rack RACK] [--for DURATION] [--force] [--end]",
     "Prepare a broker or rack for a restart: move its leaders away, and hold its repairs for DURATION "
     "(default "
     "1h);\n"
     "      fails if stopping it would take a partition below min.insync.replicas or cost the quorum, "
     "unless\n"
     "      --force is given; the leaders return after the restart, or with --end"},
    {"broker release", cli_broker_release, "ID",
     "Forget the processes that were refused because this node.id was in use, and an unfinished\n"
     "      replacement of this voter; a running node keeps its id"},
    {"mirror create", cli_mirror_create, MIRROR_SETTINGS,
     "Copy topics, configs, ACLs and group offsets from the Kafka or Cairn cluster at --source, at the same\n"
     "      offsets; FILE is a client.properties for it; --throttle limits each broker in bytes per second"},
    {"mirror alter", cli_mirror_alter, MIRROR_SETTINGS " [--unset KEY]...",
     "Change a mirror's settings, or --unset them; FILE replaces all its security settings"},
    {"mirror explain", cli_mirror_explain, "[SETTING...]",
     "Show the description, default and valid values of the settings that a mirror can have"},
    {"mirror list", cli_mirror_list, "", "List mirrors with their state and total lag"},
    {"mirror describe", cli_mirror_describe, "[NAME]",
     "Show a mirror's settings and problems, and each partition's lag in records and in seconds"},
    {"mirror pause", cli_mirror_pause, "NAME", "Stop copying; the topics stay read-only"},
    {"mirror resume", cli_mirror_resume, "NAME", "Continue a paused mirror, and retry its failed partitions"},
    {"mirror verify", cli_mirror_verify, "NAME [TOPIC...] [--timeout SECONDS]",
     "Compare all mirrored batches and offsets with the source; exits with status 1 if any differ"},
    {"mirror promote", cli_mirror_promote, "NAME [TOPIC...] [--force] [--deny-writes] [--timeout SECONDS]",
     "Copy up to the source's end, then open the topics for producers; --force does not wait for the "
     "source;\n"
     "      --deny-writes first adds an ACL at the source that stops its producers"},
    {"mirror delete", cli_mirror_delete, "NAME [--force] [--timeout SECONDS]",
     "Delete a mirror and keep its promoted topics; --force first promotes the others by force"},
    {"cluster describe", cli_cluster_describe, "", "Show the brokers and the version that each one runs"},
    {"cluster racks", cli_cluster_racks, "", "Show the racks, and what the loss of each one would cost"},
    {"cluster confirm-recovery", cli_cluster_confirm_recovery, "",
     "Accept the loss of records that `cairn doctor` reports after all replicas of a partition have failed"},
    {"cluster confirm-store", cli_cluster_confirm_store, "[--yes]",
     "Free deleted records and dropped tables in the store at once; after all brokers have rebooted or\n"
     "      moved, they otherwise stay for a day, in case this cluster is a copy of another one's disks"},
    {"quorum describe", cli_quorum_describe, "",
     "Show the voters and observers of the metadata quorum, and their lag"},
    {"quorum add", cli_quorum_add, "ID@HOST:PORT",
     "Add a controller that is an observer of the metadata quorum as a voter"},
    {"quorum update", cli_quorum_update, "ID@HOST:PORT",
     "Update the address of a voter whose own config has no host name; connects to the controller listeners"},
    {"quorum remove", cli_quorum_remove, "ID", "Remove a voter from the metadata quorum"},
    {"quorum recover", cli_quorum_recover, "FILE [--dry-run] [--join] [--override KEY=VALUE]...",
     "Begin a new quorum from the metadata of a stopped node, whose server.properties is FILE, when a\n"
     "      majority of the voters or the only controller is lost for good. Run it on the node with the\n"
     "      newest metadata; it says what may be lost, and what to do next"},
    {"import", cli_import,
     "FILE [--to NEW_DIR] [--dry-run] [--plan DIR] [--log-dir OLD=NEW]... [--lost-controller ID]... "
     "[--override KEY=VALUE]...",
     "Import a stopped Apache Kafka node, whose server.properties is FILE, into NEW_DIR; Kafka's files stay\n"
     "      unchanged; in a cluster, first run it on each controller with --plan and without --to"},
    {"backup status", cli_backup_status, "",
     "Show the age of the newest restorable point, what holds it back, and the topics that are not backed\n"
     "      up; exits with status 1 unless the backup is current"},
    {"backup verify", cli_backup_verify,
     "FILE [--max-age DURATION] [--from GENERATION] [--ignore-topic TOPIC]... [--override KEY=VALUE]...",
     "Download and check all that a restore would need, from the remote store that a node's\n"
     "      server.properties FILE names; exits with status 1 unless all of it was read and is intact"},
    {"backup read", cli_backup_read,
     "FILE TOPIC [--at TIME] [--until-offset N] [--partition N]... [--id ID] [--format TEXT] [--from "
     "GENERATION] "
     "[--allow-incomplete] [--skip-object KEY]... [--override KEY=VALUE]...",
     "Print a topic's committed records from the remote store that a node's server.properties FILE names,\n"
     "      also of a deleted topic, or as it was at TIME (2026-01-31T12:30, -15m)"},
    {"restore", cli_restore,
     "FILE [--dry-run] [--at TIME] [--restore-access] "
     "[--from GENERATION] [--brokers IDS] [--new] [--once] [--after-gaps] [--latest-cut] "
     "[--keep-plan] [--drill] [--plan DIR] [--ignore-topic TOPIC]... [--topic-config TOPIC:KEY=VALUE]... "
     "[--allow-incomplete] [--skip-object KEY]... [--allow-weaker-security] [--override KEY=VALUE]...",
     "Rebuild a lost cluster from its remote store; run it on each node, whose server.properties is FILE,\n"
     "      while its directories are empty. With --at, as it was at TIME (2026-01-31T12:30, -15m)"},
    {"export", cli_export,
     "FILE [--to NEW_DIR] [--dry-run] [--plan DIR] [--log-dir OLD=NEW]... [--lost-controller ID]... "
     "[--override KEY=VALUE]...",
     "Export a stopped node, whose server.properties is FILE, into NEW_DIR for Apache Kafka; its files\n"
     "      stay unchanged; in a cluster, first run it on each controller with --plan and without --to"},
    {"certs dev", cli_certs_dev, "[--dir DIR] [--host HOST]... [--user NAME]...",
     "Generate keys, certificates and config files for testing TLS and SASL"},
    {"completion", cli_completion, "SHELL",
     "Print the completion script for bash, zsh or fish, as in: source <(cairn completion bash)"},
    {"version", cli_version, "",
     "Print the version, the compatible Kafka release, the commit and the data format version"},
    {"help", cli_help, "[COMMAND...] [--man]",
     "Show the main commands, `all` of them, or the help of a command or group; --man prints the man page"},
};
const size_t command_count = sizeof commands / sizeof commands[0];

/* Whoever names a cluster must not find that another one was meant. */
static const struct {
    const char *command, *options, *why;
} refusals[] = {
    {"dev", "--bootstrap-server --command-config",
     "it manages the local cluster given by --dir, --host and --port"},
    {"drill", "--bootstrap-server --command-config",
     "it kills processes of the local cluster in --dir; use `cairn drill watch` for other clusters"},
    {"certs dev", "--bootstrap-server --command-config",
     "it does not connect to a cluster; use --host to give the brokers' host names"},
    {"set-aside list", "--bootstrap-server --command-config",
     "it reads a broker's files; run it on that machine"},
    {"set-aside remove", "--bootstrap-server --command-config",
     "it deletes a broker's files; run it on that machine"},
    {"import", "--bootstrap-server --command-config",
     "it reads the files of a stopped node; use `cairn mirror` for a running cluster"},
    {"backup verify", "--bootstrap-server --command-config", "it reads the remote store that FILE names"},
    {"backup read", "--bootstrap-server --command-config", "it reads the remote store that FILE names"},
    {"restore", "--bootstrap-server --command-config", "it reads the remote store that FILE names"},
    {"quorum recover", "--bootstrap-server --command-config", "it changes the files of a stopped node"},
    {"export", "--bootstrap-server --command-config", "it reads the files of a stopped node"},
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
            fprintf(stderr, "cairn: `%s` does not accept %s: %s\n", command->name, common[i], why);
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
        cli_print_usage(stderr, "usage: cairn ", command);
        return 2;
    }
    arg_json(args); /* A wrong format ends the command before it has changed anything. */
    return command->run(args);
}

static int dispatch(int argc, char **argv)
{
    const struct tool *tool = kafka_tool(argv[0]);
    if (tool)
        return kafka_tool_run(tool, argc - 1, argv + 1);
    if (argc < 2) {
        cli_print_overview(stderr);
        return 2;
    }
    tool = kafka_tool(argv[1]);
    if (tool)
        return kafka_tool_run(tool, argc - 2, argv + 2);
    if (strcmp(argv[1], "--version") == 0)
        argv[1] = "version";
    int words;
    const struct command *command = cli_find(argc - 1, (const char *const *)argv + 1, &words);
    if (command && command->run == cli_dev && argc > 2 && near_miss_find_alias(argv[1], argv[2]))
        return cli_explain(argv[1], argv[2]);
    if (command)
        return run(command, &(struct args){command->usage, argc - 1 - words, argv + 1 + words});
    struct args args = {"", argc - 1, argv + 1};
    bool wants_help = args_want_help(&args) || (argc == 3 && strcmp(argv[2], "help") == 0);
    return wants_help ? cli_help(&args) : cli_explain(argv[1], argc > 2 ? argv[2] : NULL);
}

int main(int argc, char **argv)
{
    openssl_memory_install();
    return exit_status_note(dispatch(argc, argv));
}
