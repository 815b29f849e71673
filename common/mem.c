/* mem.c - see mem.h. */
#include "common/mem.h"

#include "common/check.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { AT_HAND = 1032 }; /* Bytes: freed pieces up to this size are found again without a search. */

/* No core: it would be as large as all memory. */
static _Noreturn void give_up(size_t size)
{
    char wanted[60] = "";
    if (size)
        snprintf(wanted, sizeof wanted, ": cannot allocate %zu bytes", size);
    fprintf(stderr, "cairn: out of memory%s\n", wanted);
    _Exit(1);
}

void mem_require(bool got)
{
    if (!got)
        give_up(0);
}

void *mem_alloc(size_t size)
{
    void *memory = malloc(size ? size : 1);
    if (!memory)
        give_up(size);
    return memory;
}

/* calloc() passes by what the C library keeps at hand, and is worth it only where it need not clear anything.
 */
void *mem_zalloc(size_t size)
{
    if (size <= AT_HAND)
        return memset(mem_alloc(size), 0, size);
    void *memory = calloc(1, size);
    if (!memory)
        give_up(size);
    return memory;
}

void *mem_realloc(void *old, size_t size)
{
    if (!old)
        return mem_alloc(size);
    void *memory = mem_try_realloc(old, size);
    if (!memory)
        give_up(size);
    return memory;
}

void *mem_try_realloc(void *old, size_t size)
{
    return realloc(old, size ? size : 1);
}

void *mem_copy(const void *from, size_t size)
{
    void *memory = mem_alloc(size);
    if (size)
        memcpy(memory, from, size);
    return memory;
}

char *mem_copy_text(const char *text, size_t size)
{
    char *copy = mem_alloc(size + 1);
    if (size)
        memcpy(copy, text, size);
    copy[size] = '\0';
    return copy;
}

void mem_free(void *memory)
{
    free(memory);
}

void *mem_grow(void *items, size_t *cap, size_t count, size_t item_size)
{
    if (count <= *cap)
        return items;
    size_t wanted = *cap ? *cap * 2 : 8;
    while (wanted < count)
        wanted *= 2;
    verify(wanted <= SIZE_MAX / item_size);
    *cap = wanted;
    return mem_realloc(items, wanted * item_size);
}

char *mem_copy_str(struct str text)
{
    return text.size < 0 ? NULL : mem_copy_text(text.data ? text.data : "", (size_t)text.size);
}
