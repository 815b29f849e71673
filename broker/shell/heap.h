/* heap.h - keeps the C library from returning the buffers of large requests to the kernel after each use. */
#ifndef BROKER_SHELL_HEAP_H
#define BROKER_SHELL_HEAP_H

/* Call once, at startup. Each malloc arena may then keep up to 8 MiB of freed memory resident. */
void heap_raise_thresholds(void);

#endif
