/* help.c - `cairn help`, -h and --help, and `cairn version`. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/main/help_details.h"
#include "broker/tools/main/wrap.h"

#include <stdio.h>
#include <unistd.h>

enum { SUMMARY_INDENT = 6, USAGE_INDENT = 8, OPTION_INDENT = 26 };

static const char overview[] = "Get started:\n"
                               "  dev         Run a local cluster; --demo adds traffic, --stop ends it\n"
                               "  produce     Write each line of standard input to a topic\n"
                               "  consume     Print a topic's records\n"
                               "\n"
                               "Work with topics and applications:\n"
                               "  topic       Create, list, describe, grow and delete topics\n"
                               "  group       Show consumer groups and their lag; reset offsets\n"
                               "  schema      Register, check and read schemas\n"
                               "  table       Show and drop topics' Iceberg tables\n"
                               "  config      Read, change and explain configs\n"
                               "  txn         Find and abort hanging transactions\n"
                               "  connection  Show who is connected; close connections\n"
                               "  clients     Show the metrics that clients push\n"
                               "\n"
                               "Run a cluster:\n"
                               "  server      Run a node from a properties file\n"
                               "  doctor      Find problems, and suggest fixes\n"
                               "  ready       Check that the brokers serve, or wait for it\n"
                               "  cluster     Show the brokers\n"
                               "  broker      Prepare a broker for a restart, or remove it\n"
                               "  quorum      Show and change the controllers\n"
                               "  rebalance   Move replicas to balance the brokers\n"
                               "  drill       Inject faults, and count lost records\n"
                               "\n"
                               "Secure it:\n"
                               "  user        Manage SCRAM users\n"
                               "  acl         Allow and deny operations\n"
                               "  quota       Limit what clients may use, and see what they use\n"
                               "  token       Manage delegation tokens\n"
                               "  certs       Generate certificates for testing\n"
                               "\n"
                               "Move and protect data:\n"
                               "  mirror      Copy from a running Kafka or Cairn cluster\n"
                               "  import      Take over a stopped Kafka node\n"
                               "  export      Turn a stopped node into a Kafka node\n"
                               "  backup      Show and verify the continuous backup\n"
                               "  restore     Rebuild a lost cluster from its remote store\n"
                               "  set-aside   List and remove records that replicas have set aside\n"
                               "\n"
                               "Commands connect to --bootstrap-server, CAIRN_BOOTSTRAP or localhost:9092.\n"
                               "`cairn help COMMAND` shows a command's options and an example.\n"
                               "`cairn help all` also lists version, completion and Kafka's own tools.\n";

#define TITLE "cairn " CAIRN_VERSION " - a Kafka-compatible cluster in one small binary\n\n"

void cli_print_overview(FILE *to)
{
    fprintf(to, TITLE "%s", overview);
}

void cli_print_usage(FILE *to, const char *prefix, const struct command *command)
{
    int column = fprintf(to, "%s%s%s", prefix, command->name, *command->usage ? " " : "");
    wrap_print(to, (struct wrap_place){column, USAGE_INDENT}, str_of(command->usage));
}

static void print_paragraph(int indent, const char *text)
{
    printf("%*s", indent, "");
    wrap_print(stdout, (struct wrap_place){indent, indent}, str_of(text));
}

/* Programs read a command's usage from one line, so only a terminal gets it wrapped. */
static void print_all(void)
{
    printf(TITLE);
    for (size_t i = 0; i < command_count; i++) {
        if (!isatty(STDOUT_FILENO)) {
            printf("  %s %s\n      %s\n", commands[i].name, commands[i].usage, commands[i].summary);
            continue;
        }
        cli_print_usage(stdout, "  ", &commands[i]);
        print_paragraph(SUMMARY_INDENT, commands[i].summary);
    }

    putchar('\n');
    print_paragraph(
        0, "Every command except server, completion and help accepts -o json. Commands that connect to a "
           "cluster accept --bootstrap-server HOST:PORT[,...] (default: CAIRN_BOOTSTRAP, or "
           "localhost:9092) and --command-config FILE (default: CAIRN_CONFIG) with the client configs "
           "security.protocol, ssl.* and sasl.*.");
    putchar('\n');
    print_paragraph(
        0, "When run through a link with one of these names, or with the name as its first argument, cairn "
           "acts as the Kafka tool of that name:");
    printf("  ");
    kafka_tools_print(stdout, "\n  ");
}

/* ---- one command ---- */

static bool is_in_group(const struct command *command, const char *group)
{
    size_t size = strlen(group);
    return strncmp(command->name, group, size) == 0 && command->name[size] == ' ';
}

/* Prints the commands of two words that begin with `group`. Returns false if there is none. */
static bool print_group(const char *group)
{
    bool found = false;
    for (size_t i = 0; i < command_count; i++) {
        if (!is_in_group(&commands[i], group))
            continue;

        const char *about = help_details_of(commands[i].name)->about;
        cli_print_usage(stdout, "cairn ", &commands[i]);
        print_paragraph(4, about ? about : commands[i].summary);
        found = true;
    }
    return found;
}

static void print_option(struct str line)
{
    const char *tab = memchr(line.data, '\t', (size_t)line.size);
    if (!tab) {
        putchar('\n');
        wrap_print(stdout, (struct wrap_place){0}, line);
        return;
    }

    int column = printf("  %.*s", (int)(tab - line.data), line.data);
    if (column >= OPTION_INDENT) {
        putchar('\n');
        column = 0;
    }
    printf("%*s", OPTION_INDENT - column, "");
    wrap_print(stdout, (struct wrap_place){OPTION_INDENT, OPTION_INDENT},
               (struct str){tab, line.size - (int32_t)(tab - line.data)});
}

/* Returns what is left from the first heading on, if `stops_at_heading` is set. */
static const char *print_options(const char *lines, bool stops_at_heading)
{
    for (size_t size; *lines; lines += size + 1) {
        size = strcspn(lines, "\n");
        if (stops_at_heading && !memchr(lines, '\t', size))
            break;
        print_option((struct str){lines, (int32_t)size});
    }
    return lines;
}

static void print_common_options(const struct command *command)
{
    if (command->run && !cli_refusal(command, "--bootstrap-server"))
        print_options(
            "--bootstrap-server HOST:PORT[,...]\tThe cluster (default: CAIRN_BOOTSTRAP, or localhost:9092)\n"
            "--command-config FILE\tClient configs for TLS and SASL (default: CAIRN_CONFIG)\n",
            false);
    if (command->run && !cli_refusal(command, "-o"))
        print_options("-o json\tPrint JSON\n", false);
    print_options("-h, --help\tPrint this help\n", false);
}

void cli_print_help(const struct command *command)
{
    const struct help_details *details = help_details_of(command->name);
    cli_print_usage(stdout, "cairn ", command);
    print_paragraph(4, details->about ? details->about : command->summary);
    print_group(command->name);

    printf("\nOptions:\n");
    const char *formats = print_options(details->options, true);
    print_common_options(command);
    print_options(formats, false);

    printf("\nExample:\n");
    for (const char *line = details->examples; *line; line += strcspn(line, "\n") + 1)
        printf("  %.*s\n", (int)strcspn(line, "\n"), line);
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
        cli_print_overview(stdout);
        return 0;
    }
    if (strcmp(words[0], "all") == 0) {
        print_all();
        return 0;
    }
    const struct tool *tool = kafka_tool(words[0]);
    const struct command *command = cli_find(count, words, &at);
    if (tool)
        opts_print_help(tool);
    else if (command)
        cli_print_help(command);
    else if (print_group(words[0]))
        printf("\n`cairn help %s SUBCOMMAND` shows its options and an example.\n", words[0]);
    else
        return cli_explain(words[0], count > 1 ? words[1] : NULL);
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
