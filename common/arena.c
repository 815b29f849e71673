/* arena.c - see arena.h. */
#include "common/arena.h"

#include "common/mem.h"

#include <stdalign.h>
#include <stdarg.h>
#include <stdio.h>

enum { ARENA_CHUNK = 1008 }; /* With its head just what the C library keeps at hand. */

struct arena_chunk {
    struct arena_chunk *next;
    alignas(16) uint8_t data[];
};

void arena_free(struct arena *arena)
{
    while (arena->chunks) {
        struct arena_chunk *next = arena->chunks->next;
        mem_free(arena->chunks);
        arena->chunks = next;
    }
    *arena = (struct arena){.limit = arena->limit};
}

static size_t aligned(size_t size)
{
    return size ? (size + 15) & ~(size_t)15 : 16; /* Nothing has an address as well. */
}

/* The size of the chunk that an aligned `size` needs; 0: the last one has room. */
static size_t chunk_for(const struct arena *arena, size_t size)
{
    return (size_t)(arena->end - arena->at) >= size ? 0 : size > ARENA_CHUNK / 2 ? size : ARENA_CHUNK;
}

void *arena_alloc(struct arena *arena, size_t size)
{
    size = aligned(size);
    size_t wanted = chunk_for(arena, size);
    if (wanted) {
        struct arena_chunk *chunk = mem_alloc(sizeof *chunk + wanted);
        arena->total += sizeof *chunk + wanted;
        chunk->next = arena->chunks;
        arena->chunks = chunk;
        if (wanted == size && size > ARENA_CHUNK / 2)
            return chunk->data; /* One of its own: what is left of the last one stays in use. */
        arena->at = chunk->data;
        arena->end = chunk->data + wanted;
    }
    void *memory = arena->at;
    arena->at += size;
    return memory;
}

void *arena_zalloc(struct arena *arena, size_t size)
{
    return memset(arena_alloc(arena, size), 0, size);
}

void *arena_try(struct arena *arena, size_t size)
{
    if (!arena->limit)
        return arena_alloc(arena, size);
    if (size > arena->limit)
        return NULL;
    size_t wanted = chunk_for(arena, aligned(size));
    size_t more = wanted ? sizeof(struct arena_chunk) + wanted : 0;
    return arena->total + more > arena->limit ? NULL : arena_alloc(arena, size);
}

struct str arena_str(struct arena *arena, struct str text)
{
    if (text.size < 0)
        return text;
    char *copy = arena_alloc(arena, (size_t)text.size + 1);
    if (text.size)
        memcpy(copy, text.data, (size_t)text.size);
    copy[text.size] = '\0';
    return (struct str){copy, text.size};
}

struct str arena_printf(struct arena *arena, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int size = vsnprintf(NULL, 0, format, args);
    va_end(args);
    verify(size >= 0);
    char *text = arena_alloc(arena, (size_t)size + 1);
    va_start(args, format);
    vsnprintf(text, (size_t)size + 1, format, args);
    va_end(args);
    return (struct str){text, size};
}
