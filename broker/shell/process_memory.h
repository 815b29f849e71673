/* process_memory.h - how a node's process keeps and returns the memory of the C library and the loader. */
#ifndef BROKER_SHELL_PROCESS_MEMORY_H
#define BROKER_SHELL_PROCESS_MEMORY_H

/* ---- heap.c ---- */

/* Call once, at startup. Each malloc arena may then keep up to 8 MiB of freed memory resident. */
void heap_raise_thresholds(void);

/* ---- loader_tables.c ---- */

void loader_tables_release(void);

#endif
