/*
 * tabbed.h - tables as some of Kafka's commands print them: columns of one width, each with a tab behind it.
 */
#ifndef BROKER_CLI_KAFKA_TABBED_H
#define BROKER_CLI_KAFKA_TABBED_H

#include "common/arena.h"
#include "common/vec.h"

struct tabbed {
    const char *columns; /* Separated by spaces. */
    struct arena arena;
    VEC(struct str) cells;
};

void tabbed_put(struct tabbed *table, const char *format, ...) PRINTF(2, 3); /* The next cell. */
void tabbed_print(struct tabbed *table);                                     /* And frees it. */

#endif
