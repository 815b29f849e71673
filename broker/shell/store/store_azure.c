/* store_azure.c - a container on Azure as the object store: Put Blob, Get Blob, List Blobs, Delete Blob. */
#include "broker/shell/shell.h"
#include "broker/shell/store/azure.h"
#include "broker/shell/store/store.h"

#include <openssl/evp.h>

#define PUT_BYTES_MAX ((int64_t)5000 << 20) /* Of one Put Blob. A remote segment has at most 1 GiB. */
#define PAGE_ENTRIES "1000"                 /* Azure's 5,000 could exceed S3_XML_MAX. */

enum { REMOVERS = 8 };

struct azure_store {
    struct shell_store base; /* First. */
    struct azure_client client;
    EVP_MD *md5;
};

static struct azure_store *azure_of(struct store *store)
{
    return (struct azure_store *)(void *)store;
}

/* A web server or a captive portal may respond with 200 to anything. */
static enum err expect_status(struct s3_exchange *exchange, int status, struct buf *why)
{
    if (exchange->status == status)
        return OK;

    buf_printf(why, "the response has the status %d instead of Azure's %d; check the endpoint",
               exchange->status, status);
    exchange->is_final = true;
    return ERR_IO;
}

/* ---- put and get ---- */

static enum err accept_put(struct s3_call *call, struct s3_exchange *exchange, struct buf *why)
{
    (void)call;
    return expect_status(exchange, 201, why);
}

static enum err azure_put(struct store *store, const char *key, const struct store_body *body,
                          struct buf *why)
{
    struct azure_store *azure = azure_of(store);
    if (body->size > PUT_BYTES_MAX) {
        buf_printf(why, "%s%s has more than the 5000 MiB that Azure takes in one request", store->url, key);
        return ERR_UNSUPPORTED;
    }

    struct buf md5 = {0};
    store_before_upload(&azure->base);
    enum err err = s3_put_md5(&md5, azure->md5, body, why);
    struct s3_call call = {.action = "Put Blob",
                           .method = "PUT",
                           .key = key,
                           .md5 = s3_text(&md5),
                           .body = body,
                           .accept = accept_put};
    if (!err)
        err = azure_call_run(&azure->client, &call, why);

    buf_free(&md5);
    return err;
}

static enum err azure_get(struct store *store, const char *key, int64_t pos, const struct iovec *parts,
                          int count, struct buf *why)
{
    struct s3_download download;
    if (!s3_download_init(&download, key, pos, parts, count))
        return OK;

    download.call.action = "Get Blob";
    return azure_call_run(&azure_of(store)->client, &download.call, why);
}

/*
 * ---- list ----
 *
 * In this version of the API a list cannot begin after a key. So a prefix that `after` begins with is listed
 * with the delimiter '/', which folds each of its directories into one entry. Directories before `after` are
 * skipped, and the others are listed in turn. What is read in vain is thus only the earlier entries of the
 * directories that `after` is in, however many blobs the container has.
 */

struct level {
    struct s3_call call;
    struct azure_page page;
    const char *prefix;
    bool is_folded;
    struct buf greatest; /* Of the names so far. */
};

static enum err list_prefix(struct azure_client *client, struct s3_listing *listing, const char *prefix,
                            struct buf *why);

static enum err accept_page(struct s3_call *call, struct s3_exchange *exchange, struct buf *why)
{
    struct level *level = container_of(call, struct level, call);
    if (!exchange->too_long && azure_page_read(&exchange->text, &level->page))
        return OK;

    buf_printf(why, "the response is not a list of blobs; check the endpoint");
    return ERR_IO;
}

static enum err next_page(struct azure_client *client, struct level *level, struct buf *why)
{
    char *marker = mem_copy_str(str_of(level->page.marker));
    const struct s3_pair query[] = {{"comp", "list"},
                                    {"delimiter", level->is_folded ? "/" : NULL},
                                    {"marker", marker},
                                    {"maxresults", PAGE_ENTRIES},
                                    {"prefix", *level->prefix ? level->prefix : NULL},
                                    {"restype", "container"}};
    level->call = (struct s3_call){.action = "List Blobs",
                                   .method = "GET",
                                   .query = query,
                                   .query_count = countof(query),
                                   .accept = accept_page};

    enum err err = azure_call_run(client, &level->call, why);
    mem_free(marker);
    return err;
}

/* Only a directory directly below the prefix is entered, so the depth is at most that of `after`. */
static bool is_wanted_directory(const struct level *level, const char *name, const char *after)
{
    size_t prefix_size = strlen(level->prefix);
    if (!level->is_folded || strncmp(name, level->prefix, prefix_size) != 0)
        return false;

    const char *slash = strchr(name + prefix_size, '/');
    return slash && !slash[1] && strncmp(name, after, strlen(name)) >= 0;
}

static enum err take_entry(struct azure_client *client, struct s3_listing *listing, struct level *level,
                           const struct store_object *entry, struct buf *why)
{
    /* Azure may repeat a directory on the next page. A new name is progress, even if it is skipped. */
    int order = strcmp(entry->key, s3_text(&level->greatest));
    if (order > 0) {
        level->greatest.size = 0;
        buf_printf(&level->greatest, "%s", entry->key);
        listing->empty_pages = 0;
    }

    if (entry->size >= 0)
        return s3_listing_report(listing, entry, why);
    if (entry->size == AZURE_DIRECTORY || order == 0 ||
        !is_wanted_directory(level, entry->key, s3_text(&listing->after)))
        return OK;
    if (order > 0)
        return list_prefix(client, listing, entry->key, why);

    buf_printf(why, "%s does not list its directories in ascending order, which Cairn needs", listing->url);
    return ERR_IO;
}

/* A page may be short or empty and still have a marker. */
static enum err list_prefix(struct azure_client *client, struct s3_listing *listing, const char *prefix,
                            struct buf *why)
{
    size_t size = strlen(prefix);
    int order = strncmp(prefix, s3_text(&listing->after), size);
    struct level level = {.prefix = prefix, .is_folded = order == 0 && listing->after.size > size};
    if (order < 0)
        return OK;

    enum err err;
    do {
        err = next_page(client, &level, why);
        for (size_t i = 0; !err && !listing->ended && i < level.page.entries.count; i++)
            err = take_entry(client, listing, &level, &level.page.entries.items[i], why);
        if (!err && !listing->ended && level.page.marker)
            err = s3_listing_continue(listing, why);
    } while (!err && !listing->ended && level.page.marker);

    azure_page_free(&level.page);
    buf_free(&level.greatest);
    return err;
}

static enum err azure_list(struct store *store, const char *prefix, const char *after,
                           bool (*each)(void *context, const struct store_object *object), void *context,
                           struct buf *why)
{
    struct azure_client *client = &azure_of(store)->client;
    const char *root = client->settings.prefix;
    struct s3_listing listing = {
        .url = store->url, .root_size = strlen(root), .each = each, .context = context};
    buf_printf(&listing.prefix, "%s%s", root, prefix);
    buf_printf(&listing.after, "%s%s", root, after);

    enum err err = list_prefix(client, &listing, s3_text(&listing.prefix), why);
    s3_listing_free(&listing);
    return err;
}

/*
 * ---- remove ----
 *
 * Each key is one request, and several threads send them. Unlike Blob Batch, that works alike for every kind
 * of account and credential, and a key that is throttled is retried alone.
 */

struct removal {
    struct azure_client *client;
    const char *const *keys;
    size_t count;
    size_t next;  /* The index of the key to take next. Atomic. */
    bool stopped; /* A key has failed. Atomic. */
};

struct remover {
    struct removal *removal;
    pthread_t thread;
    enum err err;
    struct buf why;
};

static enum err accept_deletion(struct s3_call *call, struct s3_exchange *exchange, struct buf *why)
{
    (void)call;
    return expect_status(exchange, 202, why);
}

static void *remove_keys(void *context)
{
    struct remover *remover = context;
    struct removal *removal = remover->removal;

    while (!__atomic_load_n(&removal->stopped, __ATOMIC_RELAXED)) {
        size_t index = __atomic_fetch_add(&removal->next, 1, __ATOMIC_RELAXED);
        if (index >= removal->count)
            break;

        struct s3_call call = {.action = "Delete Blob",
                               .method = "DELETE",
                               .key = removal->keys[index],
                               .accept = accept_deletion};
        remover->why.size = 0;
        enum err err = azure_call_run(removal->client, &call, &remover->why);
        if (err && err != ERR_MISSING) {
            remover->err = err;
            __atomic_store_n(&removal->stopped, true, __ATOMIC_RELAXED);
        }
    }
    return NULL;
}

static enum err azure_remove(struct store *store, const char *const *keys, size_t count, struct buf *why)
{
    enum { KEYS_PER_THREAD = 4 }; /* For fewer, a new connection costs more than it saves. */
    struct removal removal = {.client = &azure_of(store)->client, .keys = keys, .count = count};
    struct remover removers[REMOVERS] = {{.removal = &removal}};
    verify(count <= STORE_REMOVE_MAX);

    /* The calling thread is the first remover, and does the share of any that cannot be started. */
    size_t started = 1;
    for (; started < REMOVERS && started * KEYS_PER_THREAD < count; started++) {
        removers[started].removal = &removal;
        if (!shell_start_thread(&removers[started].thread, remove_keys, &removers[started]))
            break;
    }
    remove_keys(&removers[0]);

    enum err err = OK;
    for (size_t i = 0; i < started; i++) {
        if (i > 0)
            pthread_join(removers[i].thread, NULL);
        if (!err && removers[i].err) {
            err = removers[i].err;
            buf_put(why, removers[i].why.data, removers[i].why.size);
        }
        buf_free(&removers[i].why);
    }
    return err;
}

/* ---- the whole ---- */

static void azure_close(struct shell_store *store)
{
    struct azure_store *azure = azure_of(&store->store);
    if (azure->client.http) {
        s3_credentials_free(&azure->client.credentials);
        s3_http_close(azure->client.http);
    }

    azure_settings_free(&azure->client.settings);
    EVP_MD_free(azure->md5);
    mem_free(azure);
}

enum err store_azure_open(const struct store_opening *opening, struct shell_store **store, struct buf *why)
{
    static const struct store_ops ops = {azure_put, azure_get, azure_list, azure_remove, NULL};
    struct azure_store *azure = mem_zalloc(sizeof *azure);
    struct azure_settings *settings = &azure->client.settings;

    enum err err = azure_settings_read(opening->config, opening->location, settings, why);
    settings->retry =
        (struct s3_retry_policy){settings->timeout_ms, STORE_AZURE "timeout.ms", opening->for_node};
    if (!err)
        err = s3_md5_load(&azure->md5, why);
    if (!err)
        err = s3_xml_load(why);
    if (!err)
        err = s3_http_open(settings->ca_file, &azure->client.http, why);
    if (err) {
        azure_close(&azure->base);
        return err;
    }

    azure_identity_init(&azure->client);
    azure->base = (struct shell_store){.store = {&ops, settings->url}, .close = azure_close};
    *store = &azure->base;
    return OK;
}
