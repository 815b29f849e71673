/*
 * heap.c - malloc() for the simulator, where one thread lives for a moment.
 *
 * WHY. A seventh of a seed's time went into the C library's, which is made for many threads and long lives.
 * Here each size has a list of free pieces and slabs from which new ones are cut; large pieces still come
 * from there. The linker puts these functions in the place of the real ones (Makefile), except where a
 * sanitizer watches.
 *
 * Contexts of zstd are kept as well: to make new ones for writers and checkers took a tenth of the time.
 *
 * A piece that is freed twice ends the process, as it does with the C library.
 */
#include "common/check.h"

#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <zstd.h>

enum { STEP = 16, SIZES = 128, SLAB = 32 * 1024, SLABS = 64 * 1024 };

struct piece { /* A free one. */
    struct piece *next;
    uintptr_t mark; /* Its address, changed: it is free indeed. */
};

static struct {
    struct piece *free;
    char *at, *end; /* What is left of its latest slab. */
} sizes[SIZES + 1]; /* In steps. */
static char *slabs;
static size_t slab_count;
static uint8_t slab_sizes[SLABS];

void *__real_malloc(size_t size);
void *__real_realloc(void *old, size_t size);
void *__real_calloc(size_t count, size_t size);
void __real_free(void *memory);
void *__wrap_malloc(size_t size);
void *__wrap_realloc(void *old, size_t size);
void *__wrap_calloc(size_t count, size_t size);
void __wrap_free(void *memory);

static uintptr_t mark_of(const struct piece *piece)
{
    return (uintptr_t)piece ^ 0xf4eedf4eedf4eedULL;
}

static bool is_ours(const void *memory)
{
    return (uintptr_t)memory - (uintptr_t)slabs < slab_count * SLAB;
}

static size_t steps_of(const void *memory)
{
    return slab_sizes[(size_t)((const char *)memory - slabs) / SLAB];
}

static void *cut(size_t steps)
{
    if (sizes[steps].at == sizes[steps].end) {
        if (!slabs) {
            slabs = mmap(NULL, (size_t)SLABS * SLAB, PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
            verify(slabs != MAP_FAILED);
            madvise(slabs, (size_t)SLABS * SLAB,
                    MADV_HUGEPAGE); /* Or each seed meets its memory page by page. */
        }
        if (slab_count == SLABS)
            return __real_malloc(steps * STEP);
        slab_sizes[slab_count] = (uint8_t)steps;
        sizes[steps].at = slabs + slab_count++ * SLAB;
        sizes[steps].end = sizes[steps].at + SLAB / (steps * STEP) * (steps * STEP);
    }
    char *memory = sizes[steps].at;
    sizes[steps].at += steps * STEP;
    return memory;
}

void *__wrap_malloc(size_t size)
{
    if (size > SIZES * STEP)
        return __real_malloc(size);
    size_t steps = size ? (size + STEP - 1) / STEP : 1;
    struct piece *piece = sizes[steps].free;
    if (!piece)
        return cut(steps);
    sizes[steps].free = piece->next;
    piece->mark = 0;
    return piece;
}

void __wrap_free(void *memory)
{
    if (!is_ours(memory)) {
        __real_free(memory);
        return;
    }
    struct piece *piece = memory;
    size_t steps = steps_of(memory);
    verify(piece->mark != mark_of(piece));
    piece->mark = mark_of(piece);
    piece->next = sizes[steps].free;
    sizes[steps].free = piece;
}

void *__wrap_calloc(size_t count, size_t size)
{
    if (size && count > SIZES * STEP / size)
        return __real_calloc(count, size);
    return memset(__wrap_malloc(count * size), 0, count * size);
}

void *__wrap_realloc(void *old, size_t size)
{
    if (old && !is_ours(old))
        return __real_realloc(old, size);
    size_t had = old ? steps_of(old) * STEP : 0;
    if (old && size <= had)
        return old;
    void *memory = __wrap_malloc(size);
    if (memory && had)
        memcpy(memory, old, had);
    __wrap_free(old);
    return memory;
}

/* ---- zstd ---- */

ZSTD_DStream *__real_ZSTD_createDStream(void);
size_t __real_ZSTD_freeDStream(ZSTD_DStream *stream);
ZSTD_DStream *__wrap_ZSTD_createDStream(void);
size_t __wrap_ZSTD_freeDStream(ZSTD_DStream *stream);
size_t __wrap_ZSTD_compress(void *out, size_t cap, const void *data, size_t size, int level);

static ZSTD_DStream *spare_stream;

ZSTD_DStream *__wrap_ZSTD_createDStream(void)
{
    ZSTD_DStream *stream = spare_stream;
    spare_stream = NULL;
    return stream ? stream : __real_ZSTD_createDStream();
}

size_t __wrap_ZSTD_freeDStream(ZSTD_DStream *stream)
{
    if (spare_stream || !stream)
        return __real_ZSTD_freeDStream(stream);
    spare_stream = stream;
    return ZSTD_DCtx_reset(stream, ZSTD_reset_session_only);
}

size_t __wrap_ZSTD_compress(void *out, size_t cap, const void *data, size_t size, int level)
{
    static ZSTD_CCtx *context;
    context = context ? context : ZSTD_createCCtx();
    return ZSTD_compressCCtx(context, out, cap, data, size, level);
}
