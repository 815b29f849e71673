/* deleted_topics.h - `cairn topic undelete`, `cairn topic list --deleted` and `cairn topic delete
 * --permanent`. */
#ifndef BROKER_CLI_DELETED_TOPICS_H
#define BROKER_CLI_DELETED_TOPICS_H

#include "broker/tools/cli/args.h"

bool cli_cluster_keeps_topics(const struct args *args); /* It supports that, whatever its configs. */

int cli_topic_undelete(const struct args *args);
int cli_topic_list_deleted(const struct args *args);
int cli_topic_delete_permanently(const struct args *args);

#endif
