/* azure_page.c - one response of List Blobs; see azure.h. */
#include "broker/shell/store/azure.h"

#include <stdlib.h>

#define ROOT "EnumerationResults"
#define BLOB ROOT "/Blobs/Blob"
#define BLOB_PREFIX ROOT "/Blobs/BlobPrefix"

struct reading {
    struct azure_page *page;
    const char *name; /* Of the entry that is being read, like the next two. */
    int64_t size;     /* Negative: it has none. */
    bool is_directory;
    bool has_blobs, is_malformed;
};

static void add_entry(struct reading *reading, int64_t size)
{
    if (reading->name)
        vec_push(&reading->page->entries, ((struct store_object){reading->name, size}));
    else
        reading->is_malformed = true;

    reading->name = NULL;
    reading->size = -1;
    reading->is_directory = false;
}

static void take_field(void *context, const char *path, const char *text)
{
    struct reading *reading = context;
    struct azure_page *page = reading->page;
    char *end;

    if (strcmp(path, BLOB "/Name") == 0 || strcmp(path, BLOB_PREFIX "/Name") == 0) {
        reading->name = arena_str(&page->arena, str_of(text)).data;
    } else if (strcmp(path, BLOB "/Properties/Content-Length") == 0) {
        reading->size = strtoll(text, &end, 10);
        reading->is_malformed |= *end || end == text;
    } else if (strcmp(path, BLOB "/Properties/ResourceType") == 0) {
        reading->is_directory = strcmp(text, "directory") == 0;
    } else if (strcmp(path, BLOB) == 0) {
        reading->is_malformed |= reading->size < 0 && !reading->is_directory;
        add_entry(reading, reading->is_directory ? AZURE_DIRECTORY : reading->size);
    } else if (strcmp(path, BLOB_PREFIX) == 0) {
        add_entry(reading, AZURE_BLOB_PREFIX);
    } else if (strcmp(path, ROOT "/Blobs") == 0) {
        reading->has_blobs = true;
    } else if (strcmp(path, ROOT "/NextMarker") == 0 && *text) {
        page->marker = arena_str(&page->arena, str_of(text)).data;
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct store_object *)a)->key, ((const struct store_object *)b)->key);
}

bool azure_page_read(const struct buf *xml, struct azure_page *page)
{
    struct reading reading = {.page = page, .size = -1};
    azure_page_free(page);
    if (!s3_xml_read(xml, take_field, &reading) || !reading.has_blobs || reading.is_malformed)
        return false;

    /* Azurite lists a page's prefixes before its blobs, and a hierarchical namespace sorts '/' first. */
    if (page->entries.count > 1)
        qsort(page->entries.items, page->entries.count, sizeof page->entries.items[0], by_name);
    return true;
}

void azure_page_free(struct azure_page *page)
{
    vec_free(&page->entries);
    arena_free(&page->arena);
    *page = (struct azure_page){0};
}
