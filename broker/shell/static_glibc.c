/*
 * static_glibc.c - functions of glibc 2.35 and 2.36 that Debian's static libraries call.
 *
 * WHY. The self-contained binary runs on glibc 2.34. Only it links this file, and the linker sends the calls
 * here (--wrap in deploy/dist/dist.mk).
 */
#define _GNU_SOURCE
#include "common/minmax.h"

#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

/* For libevent and libstdc++. Like glibc's, it cannot return an error. */
void __wrap_arc4random_buf(void *out, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t got = getrandom((char *)out + done, size - done, 0);
        if (got < 0 && errno != EINTR) {
            perror("cairn: cannot get random bytes from the kernel");
            abort();
        }
        done += got > 0 ? (size_t)got : 0;
    }
}

uint32_t __wrap_arc4random(void)
{
    uint32_t value;
    __wrap_arc4random_buf(&value, sizeof value);
    return value;
}

#ifdef DLFO_EH_SEGMENT_TYPE /* A libgcc that was built for an older C library does not call it. */

struct search {
    uintptr_t address;
    struct dl_find_object *result;
};

static int search_object(struct dl_phdr_info *object, size_t size, void *context)
{
    (void)size;
    const struct search *search = context;
    uintptr_t start = UINTPTR_MAX, end = 0, eh_frame = 0;
    bool found = false;
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        uintptr_t from = object->dlpi_addr + segment->p_vaddr, to = from + segment->p_memsz;
        if (segment->p_type == DLFO_EH_SEGMENT_TYPE)
            eh_frame = from;
        if (segment->p_type != PT_LOAD)
            continue;
        found |= from <= search->address && search->address < to;
        start = min_of(from, start);
        end = max_of(to, end);
    }
    if (found)
        *search->result = (struct dl_find_object){
            .dlfo_map_start = (void *)start, .dlfo_map_end = (void *)end, .dlfo_eh_frame = (void *)eh_frame};
    return found;
}

/* For libgcc's unwinder, which Snappy's C++ needs. It does not read dlfo_link_map, which stays NULL. */
int __wrap__dl_find_object(void *address, struct dl_find_object *result)
{
    return dl_iterate_phdr(search_object, &(struct search){(uintptr_t)address, result}) ? 0 : -1;
}

#endif
