/*
 * event_table.h - keeps the unused part of libevent's table of descriptors out of memory.
 *
 * WHY. Each event loop has a table with one pointer for every descriptor number up to the highest that it
 * watches, and libevent writes zeros to all of it. shell_prefer() hands out numbers beyond 65,536, so that
 * would be 1 MiB for each loop, of which a few pages are used.
 *
 * THREAD: the one that may use the event's base.
 */
#ifndef BROKER_SHELL_EVENT_TABLE_H
#define BROKER_SHELL_EVENT_TABLE_H

#include <event2/event.h>

/* The realloc() to give to event_set_mem_functions(). */
void *event_table_realloc(void *block, size_t size);

/* event_add() for a descriptor from shell_prefer(). If the table grows, its empty pages go to the kernel. */
void event_table_add(struct event *event, const struct timeval *timeout);

/* Makes room for `fd` in the same way, before libevent itself adds an event for it. */
void event_table_reserve(struct event_base *base, int fd);

#endif
