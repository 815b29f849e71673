/* heap.c - keeps the C library from returning the buffers of large requests to the kernel after each use. */
#include "broker/shell/process_memory.h"

#include "common/mem.h"

/*
 * glibc trims a heap whose free top exceeds twice the largest mapped block that was ever freed. A broker with
 * a few 1 MB requests and fetch responses in flight crosses that limit all the time, and takes a page fault
 * for each 4 KiB that it then receives. Freeing one larger block raises the limit. mallopt() could too, but
 * it would stop glibc from raising it further for larger requests. The block's pages are never touched.
 */
void heap_raise_thresholds(void)
{
    enum { BLOCK_BYTES = 4 << 20 };
    void *volatile block = mem_try_realloc(NULL, BLOCK_BYTES); /* Or LTO would remove both calls. */
    mem_free(block);
}
