/* server_start.c - `kafka-server-start FILE [--override NAME=VALUE]...`, as units and scripts call it. */
#include "broker/node/server/server.h"
#include "broker/tools/cli/kafka/tools.h"

static const struct flag flags[] = {{"override", "NAME=VALUE", "A config that takes precedence over FILE"},
                                    {0}};

static int start(int argc, char **argv)
{
    if (opts_want_help(&kafka_server_start, argc, argv)) {
        opts_print_help(&kafka_server_start);
        return 0;
    }
    if (argc > 0 && strcmp(argv[0], "-daemon") == 0) {
        fprintf(stderr,
                "kafka-server-start: there is no -daemon here; let systemd start it, or write & behind it\n");
        return 1;
    }
    if (argc > 0)
        return cli_server(argc, argv);
    fprintf(stderr, "USAGE: kafka-server-start server.properties [--override property=value]*\n");
    return 1;
}

const struct tool kafka_server_start = {.name = "kafka-server-start",
                                        .run_as_is = start,
                                        .help = "Run a node with the configs in FILE.",
                                        .flags = flags};
