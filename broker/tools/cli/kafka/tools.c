/* tools.c - see tools.h. */
#include "broker/tools/cli/kafka/tools.h"

#include "broker/tools/client/terminal.h"

static const struct tool *const tools[] = {&kafka_topics,           &kafka_console_producer,
                                           &kafka_console_consumer, &kafka_consumer_groups,
                                           &kafka_configs,          &kafka_get_offsets,
                                           &kafka_delete_records,   &kafka_leader_election,
                                           &kafka_log_dirs,         &kafka_reassign_partitions,
                                           &kafka_metadata_quorum,  &kafka_broker_api_versions,
                                           &kafka_cluster,          &kafka_features,
                                           &kafka_transactions,     &kafka_producer_perf,
                                           &kafka_consumer_perf,    &kafka_dump_log,
                                           &kafka_storage,          &kafka_acls,
                                           &kafka_share_groups,     &kafka_console_share_consumer,
                                           &kafka_client_metrics,   &kafka_groups,
                                           &kafka_e2e_latency,      &kafka_delegation_tokens,
                                           &kafka_server_start,     &kafka_replica_verification};

const struct tool *kafka_tool(const char *name)
{
    const char *slash = strrchr(name, '/');
    name = slash ? slash + 1 : name;
    size_t size = strlen(name) - (text_ends_with(name, ".sh") ? 3 : 0);
    for (size_t i = 0; i < countof(tools); i++)
        if (strlen(tools[i]->name) == size && memcmp(tools[i]->name, name, size) == 0)
            return tools[i];
    return NULL;
}

int kafka_tool_run(const struct tool *tool, int argc, char **argv)
{
    struct opts opts;
    if (tool->run_as_is)
        return tool->run_as_is(argc, argv);
    terminal_protect(TERMINAL_IF_TTY);
    opts_read(&opts, tool, argc, argv);
    int status = tool->run(&opts);
    opts_free(&opts);
    return status;
}

void kafka_tools_print(FILE *to, const char *between)
{
    for (size_t i = 0; i < countof(tools); i++)
        fprintf(to, "%s%s", i ? between : "", tools[i]->name);
    fputc('\n', to);
}

const struct tool *kafka_tool_at(size_t index)
{
    return index < countof(tools) ? tools[index] : NULL;
}
