/* loader_tables.c - see loader_tables.h. */
#define _GNU_SOURCE
#include "broker/shell/loader_tables.h"

#include <link.h>
#include <stdbool.h>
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

static int release_library(struct dl_phdr_info *library, size_t size, void *context)
{
    const program_header *tables = NULL;
    (void)size;
    (void)context;

    /* The program itself has no name. If it was packed, its pages have no file behind them. */
    if (!library->dlpi_name || !library->dlpi_name[0])
        return 0;

    for (int i = 0; i < library->dlpi_phnum; i++) {
        const program_header *segment = &library->dlpi_phdr[i];
        if (segment->p_type == PT_DYNAMIC && has_text_relocations(address_of(library, segment)))
            return 0;
        if (segment->p_type == PT_LOAD && segment->p_offset == 0 && segment->p_flags == PF_R)
            tables = segment;
    }

    size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
    if (tables)
        (void)madvise(address_of(library, tables), tables->p_filesz / page_size * page_size, MADV_DONTNEED);
    return 0;
}

void loader_tables_release(void)
{
    dl_iterate_phdr(release_library, NULL);
}
