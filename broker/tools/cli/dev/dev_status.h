/* dev_status.h - `cairn dev --status`, and what the other forms of `cairn dev` print about a cluster. */
#ifndef BROKER_CLI_DEV_STATUS_H
#define BROKER_CLI_DEV_STATUS_H

#include "broker/tools/cli/dev/dev_running.h"
#include "broker/tools/cli/table.h"

#include <stdio.h>

#define DEV_NODE_COLUMNS "node pid started address console directory schema_registry"

struct dev_node_row {
    int id;
    pid_t pid;
    bool is_started; /* By this command. */
};

int dev_status(const struct args *args); /* Yields the exit status: 1 if no cluster is running. */
/* The running clusters that fit --dir, --host and --port. The caller frees the vector. */
dev_clusters dev_clusters_matching(const struct args *args);

void dev_add_node_row(struct table *table, const char *dir, struct dev_node_row row);
void dev_print_urls(const char *dir, int nodes); /* The lines for the console and the schema registry. */
void dev_put_stop_command(struct buf *out, const char *dir);
void dev_print_stop_command(FILE *to, const char *dir);
void dev_mention_running(void); /* Says on stderr if clusters run in other directories. */

#endif
