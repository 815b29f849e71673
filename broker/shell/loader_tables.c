/*
 * loader_tables.c - takes what only the start has needed of the shared libraries out of the resident memory.
 *
 * WHY. The dynamic loader reads their symbol and relocation tables once, and runs their constructors. Those
 * pages stay mapped: 2 MB, most of it OpenSSL's. They are unchanged pages of files, so whatever is used later
 * is mapped again.
 */
#define _GNU_SOURCE
#include "broker/shell/process_memory.h"

#include <link.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

typedef ElfW(Phdr) program_header;
typedef ElfW(Dyn) dynamic_entry;

static void *address_of(const struct dl_phdr_info *library, const program_header *segment)
{
    return (void *)(library->dlpi_addr + segment->p_vaddr);
}

/* The loader writes into the read-only pages of such a library, so the file could not replace them. */
static bool has_text_relocations(const dynamic_entry *entry)
{
    for (; entry->d_tag != DT_NULL; entry++)
        if (entry->d_tag == DT_TEXTREL || (entry->d_tag == DT_FLAGS && (entry->d_un.d_val & DF_TEXTREL)))
            return true;
    return false;
}

/* A page at either end may be shared with a segment that is written. */
static void release_segment(const struct dl_phdr_info *library, const program_header *segment)
{
    size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
    size_t skipped = (page_size - segment->p_vaddr % page_size) % page_size;

    if (segment->p_filesz > skipped)
        (void)madvise((char *)address_of(library, segment) + skipped,
                      (segment->p_filesz - skipped) / page_size * page_size, MADV_DONTNEED);
}

static int release_library(struct dl_phdr_info *library, size_t size, void *context)
{
    const program_header *segments = library->dlpi_phdr;
    (void)size;
    (void)context;

    /* The kernel's library and the program itself have no path. A packed program's pages have no file. */
    if (!library->dlpi_name || !strchr(library->dlpi_name, '/'))
        return 0;

    for (int i = 0; i < library->dlpi_phnum; i++)
        if (segments[i].p_type == PT_DYNAMIC && has_text_relocations(address_of(library, &segments[i])))
            return 0;

    for (int i = 0; i < library->dlpi_phnum; i++)
        if (segments[i].p_type == PT_LOAD && !(segments[i].p_flags & PF_W))
            release_segment(library, &segments[i]);
    return 0;
}

void loader_tables_release(void)
{
    dl_iterate_phdr(release_library, NULL);
}
