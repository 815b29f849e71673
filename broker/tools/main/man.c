/* man.c - `cairn help --man`: the man page cairn(1) in roff, generated from the command table. */
#include "broker/tools/main/help_details.h"

#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/kafka/tools.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LAST_SECOND_OF_9999 253402300799

struct entry {
    const char *term, *text;
};

static const struct entry common_options[] = {
    {"--bootstrap-server HOST:PORT[,...]", "The brokers to connect to, for commands that connect to a "
                                           "cluster. The default is CAIRN_BOOTSTRAP, or localhost:9092."},
    {"--command-config FILE", "A properties file with the Kafka client configs security.protocol, ssl.* and "
                              "sasl.*. The default is CAIRN_CONFIG."},
    {"-o json", "Print JSON. Every command except server, completion and help accepts this option."},
    {"-h, --help", "Print the help of the command."},
    {0},
};

static const struct entry environment[] = {
    {"CAIRN_BOOTSTRAP", "The default of --bootstrap-server."},
    {"CAIRN_CONFIG", "The default of --command-config."},
    {"KAFKA_*",
     "Broker configs for cairn server, named as in the Apache Kafka image: KAFKA_LOG_DIRS sets log.dirs."},
    {0},
};

static const struct entry exit_statuses[] = {
    {"0", "The command succeeded."},
    {"1", "The command failed."},
    {"2", "The command line is invalid. The kafka-* commands use the exit statuses of Kafka's tools."},
    {0},
};

static const struct entry files[] = {
    {"/etc/cairn/server.properties",
     "The config file of the systemd service. `cairn config explain` describes every config."},
    {0},
};

static const struct entry examples[] = {
    {"cairn dev --detach", "Start a local cluster in the background."},
    {"cairn topic create orders --partitions 3", "Create a topic."},
    {"echo hello | cairn produce orders", "Produce a record."},
    {"cairn consume orders --until-end", "Print the records of the topic."},
    {0},
};

/* Prints one line of roff in which no character of `text` has a special meaning. Line breaks become spaces.
 */
static void print_text(const char *text)
{
    printf("\\&");
    for (const char *at = text; *at; at++) {
        switch (*at) {
        case '\\': printf("\\e"); break;
        case '-': printf("\\-"); break;
        case '\'': printf("\\(aq"); break;
        case '`': printf("\\(ga"); break;
        case '\n':
            putchar(' ');
            at += strspn(at + 1, " ");
            break;
        default: putchar(*at);
        }
    }
}

static void print_entry(const char *term, const char *arguments, const char *text)
{
    printf(".TP\n\\fB");
    print_text(term);
    printf("\\fR%s", *arguments ? " " : "");
    print_text(arguments);
    putchar('\n');
    print_text(text);
    putchar('\n');
}

static void print_section(const char *title, const struct entry *entries)
{
    printf(".SH %s\n", title);
    for (; entries->term; entries++)
        print_entry(entries->term, "", entries->text);
}

static void print_head(void)
{
    char date[16] = "";
    const char *epoch = getenv("SOURCE_DATE_EPOCH");
    if (epoch && *epoch) {
        time_t seconds = (time_t)arg_number("SOURCE_DATE_EPOCH", epoch, 0, LAST_SECOND_OF_9999);
        struct tm day;
        if (!gmtime_r(&seconds, &day) || !strftime(date, sizeof date, "%Y-%m-%d", &day))
            date[0] = '\0';
    }
    printf(".TH CAIRN 1 \"%s\" \"Cairn " CAIRN_VERSION "\" \"Cairn Manual\"\n", date);
    printf(".nh\n.ad l\n"
           ".SH NAME\n"
           "cairn \\- Kafka\\-compatible broker and command line tool\n"
           ".SH SYNOPSIS\n"
           ".B cairn\n"
           ".I COMMAND\n"
           ".RI [ ARGUMENT ...]\n"
           ".SH DESCRIPTION\n"
           "Cairn is a message broker that is compatible with Apache Kafka " KAFKA_RELEASE ".\n"
           "One binary runs the brokers and the KRaft controllers, administers a cluster, and produces and "
           "consumes records.\n");
}

static void print_kafka_tools(void)
{
    printf(
        ".SH KAFKA TOOLS\n"
        "When cairn is run through a link with one of these names (with or without .sh), or with the name as "
        "its first argument, it acts as the Kafka tool of that name.\n"
        ".B cairn help\n"
        ".I NAME\n"
        "lists the options of a tool.\n");
    for (size_t i = 0; kafka_tool_at(i); i++)
        print_entry(kafka_tool_at(i)->name, "", kafka_tool_at(i)->help);
}

int man_print(const struct args *args)
{
    if (arg_operand(args, &(int){0})) {
        fprintf(stderr, "cairn: --man prints one page with all commands; leave out COMMAND\n");
        return 2;
    }
    print_head();
    printf(".SH COMMANDS\n");
    for (size_t i = 0; i < command_count; i++)
        print_entry(commands[i].name, commands[i].usage, commands[i].summary);
    print_section("OPTIONS", common_options);
    print_kafka_tools();
    print_section("EXIT STATUS", exit_statuses);
    print_section("ENVIRONMENT", environment);
    print_section("FILES", files);
    print_section("EXAMPLES", examples);
    return fflush(stdout) != 0;
}
