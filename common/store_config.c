/* store_config.c - see store_config.h. */
#include "common/store_config.h"

#include "common/minmax.h"
#include "common/printable.h"

#include <ctype.h>
#include <stdio.h>

#define PACKAGE "io.aiven.kafka.tieredstorage."
#define MANAGER "remote.log.storage.manager.class.name"
#define BACKEND STORE_AIVEN "storage.backend.class"
#define BUCKET STORE_AIVEN "storage.s3.bucket.name"
#define ROOT STORE_AIVEN "storage.root"
#define KEY_PREFIX STORE_AIVEN "key.prefix"
#define ACCOUNT STORE_AIVEN_AZURE "account.name"
#define CONTAINER STORE_AIVEN_AZURE "container.name"
#define AZURE_FORM "azure://ACCOUNT/CONTAINER/PREFIX"
#define FORMS "s3://BUCKET/PREFIX, " AZURE_FORM " or file:///DIR"

/* Aiven's reference lists the keys for Azure without "storage.", so both spellings are taken. */
#define SHORT_AZURE STORE_AIVEN "azure."
/* clang-format off */
#define AZURE_ALIASES(own, name) \
    {own, STORE_AIVEN_AZURE name}, {own, SHORT_AZURE name}, {STORE_AIVEN_AZURE name, SHORT_AZURE name}
/* clang-format on */

enum kind { KIND_DIR, KIND_S3, KIND_AZURE, KINDS };
enum { AZURE_NAME_MIN = 3, CONTAINER_BYTES_MAX = 63 };

static const struct alias {
    const char *own, *aiven;
} aliases[] = {
    {STORE_URL, BACKEND},
    {STORE_URL, BUCKET},
    {STORE_URL, ROOT},
    {STORE_URL, KEY_PREFIX},
    {STORE_S3 "endpoint", STORE_AIVEN "storage.s3.endpoint.url"},
    {STORE_S3 "region", STORE_AIVEN "storage.s3.region"},
    {STORE_S3 "path.style.access", STORE_AIVEN "storage.s3.path.style.access.enabled"},
    {STORE_S3 "storage.class", STORE_AIVEN "storage.s3.storage.class"},
    {STORE_S3 "access.key.id", STORE_AIVEN "storage.aws.access.key.id"},
    {STORE_S3 "secret.access.key", STORE_AIVEN "storage.aws.secret.access.key"},
    AZURE_ALIASES(STORE_URL, "account.name"),
    AZURE_ALIASES(STORE_URL, "container.name"),
    AZURE_ALIASES(STORE_AZURE "endpoint", "endpoint.url"),
    AZURE_ALIASES(STORE_AZURE "account.key", "account.key"),
    AZURE_ALIASES(STORE_AZURE "sas.token", "sas.token"),
    AZURE_ALIASES(STORE_AZURE "connection.string", "connection.string"),
};

const char *store_config_key(const struct config *config, const char *name)
{
    for (size_t i = 0; i < countof(aliases) && !config_given(config, name); i++)
        if (strcmp(name, aliases[i].own) == 0 && config_given(config, aliases[i].aiven))
            return aliases[i].aiven;
    return name;
}

const char *store_config_text(const struct config *config, const char *name)
{
    return config_text(config, store_config_key(config, name));
}

/* ---- the location ---- */

static enum err invalid(const char *key, const char *problem, struct buf *why)
{
    buf_printf(why, "%s: %s", key, problem);
    return ERR_INVALID;
}

static bool is_printable(struct str text)
{
    for (int32_t size; text.size > 0; text = (struct str){text.data + size, text.size - size})
        if (!(size = printable_size(text)))
            return false;
    return true;
}

/* Without slashes at the start, and with one at the end. HTTP servers and proxies rewrite "//" and "/../". */
static enum err take_prefix(const char *key, const char *text, char prefix[STORE_PREFIX_MAX], struct buf *why)
{
    text += strspn(text, "/");
    size_t size = strlen(text);
    while (size && text[size - 1] == '/')
        size--;
    if (size + 2 > STORE_PREFIX_MAX || !is_printable(str_of(text)))
        return invalid(key, "the prefix must be printable text of at most 398 bytes", why);
    text_join(prefix, STORE_PREFIX_MAX, (struct str){text, (int32_t)size}, size ? "/" : "");
    for (const char *part = prefix; *part; part = strchr(part, '/') + 1)
        if (text_starts_with(part, "/") || text_starts_with(part, "./") || text_starts_with(part, "../"))
            return invalid(key, "no part of the prefix may be empty, . or ..", why);
    return OK;
}

/* Wider than AWS's rule: other stores allow capitals and '_'. The name is not shown, as it may hold a key. */
static enum err take_bucket(const char *key, struct str name, struct store_location *location,
                            struct buf *why)
{
    bool good = name.size > 0 && name.size < STORE_BUCKET_MAX && isalnum((uint8_t)name.data[0]);
    for (int32_t i = 0; good && i < name.size; i++)
        good = isalnum((uint8_t)name.data[i]) || strchr(".-_", name.data[i]);
    if (!good)
        return invalid(key,
                       "a bucket's name has only letters, digits, '.', '-' and '_'. A host and port belong "
                       "in " STORE_S3 "endpoint, and keys in " STORE_S3
                       "access.key.id and .secret.access.key",
                       why);
    text_join(location->bucket, sizeof location->bucket, name, "");
    return OK;
}

static bool is_azure_name(struct str name, int32_t size_max, bool takes_hyphens)
{
    for (int32_t i = 0; i < name.size; i++) {
        char c = name.data[i];
        bool is_inner_hyphen = c == '-' && i > 0 && i < name.size - 1 && name.data[i - 1] != '-';
        if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') && !(takes_hyphens && is_inner_hyphen))
            return false;
    }
    return name.size >= AZURE_NAME_MIN && name.size <= size_max;
}

bool store_config_is_account(struct str name)
{
    return is_azure_name(name, STORE_ACCOUNT_MAX - 1, false);
}

static enum err take_account(const char *key, struct str name, struct store_location *location,
                             struct buf *why)
{
    if (!store_config_is_account(name))
        return invalid(key,
                       "a storage account's name has 3 to 24 lower-case letters and digits. A host belongs "
                       "in " STORE_AZURE "endpoint, and a key in " STORE_AZURE "account.key",
                       why);

    text_join(location->account, sizeof location->account, name, "");
    return OK;
}

static enum err take_container(const char *key, struct str name, struct store_location *location,
                               struct buf *why)
{
    if (!is_azure_name(name, CONTAINER_BYTES_MAX, true))
        return invalid(key,
                       "needs a container, whose name has 3 to 63 lower-case letters and digits, with single "
                       "hyphens between them",
                       why);

    text_join(location->bucket, sizeof location->bucket, name, "");
    location->is_azure = true;
    return OK;
}

static enum err take_azure_url(const char *key, const char *rest, struct store_location *location,
                               struct buf *why)
{
    if (strpbrk(rest, "?#"))
        return invalid(key, "takes no parameters; a SAS token belongs in " STORE_AZURE "sas.token", why);

    struct str account = {rest, (int32_t)strcspn(rest, "/")};
    rest += account.size + (rest[account.size] == '/');
    struct str container = {rest, (int32_t)strcspn(rest, "/")};

    enum err err = take_account(key, account, location, why);
    if (!err)
        err = take_container(key, container, location, why);
    return err ? err : take_prefix(key, rest + container.size, location->prefix, why);
}

static enum err take_dir(const char *key, const char *path, struct store_location *location, struct buf *why)
{
    if (*path != '/')
        return invalid(key, "the directory must be an absolute path", why);
    if (snprintf(location->dir, sizeof location->dir, "%s%s%s", path,
                 *location->prefix && !text_ends_with(path, "/") ? "/" : "",
                 location->prefix) >= STORE_DIR_MAX ||
        !is_printable(str_of(path)))
        return invalid(key, "the directory must be printable text of at most 2047 bytes", why);
    *location->prefix = '\0';
    return OK;
}

/* File managers and Java write a space as %20. Another '%' stands for itself. */
static enum err take_file_url(const char *key, const char *rest, struct store_location *location,
                              struct buf *why)
{
    char path[STORE_DIR_MAX + 1];
    size_t size = 0;
    rest += text_starts_with(rest, "//localhost/") ? strlen("//localhost")
            : text_starts_with(rest, "//")         ? 2
                                                   : 0;
    if (*rest != '/')
        return invalid(key, "write a directory as file:///DIR, with three slashes and an absolute path", why);
    for (; *rest && size < STORE_DIR_MAX; size++) {
        bool escaped = *rest == '%' && isxdigit((uint8_t)rest[1]) && isxdigit((uint8_t)rest[2]) &&
                       !text_starts_with(rest, "%00");
        path[size] = (char)(escaped ? hex_digit_value(rest[1]) * 16 + hex_digit_value(rest[2]) : *rest);
        rest += escaped ? 3 : 1;
    }
    path[size] = '\0';
    return take_dir(key, path, location, why);
}

static enum err take_url(const char *key, const char *url, struct store_location *location, struct buf *why)
{
    if (strncasecmp(url, "file:", strlen("file:")) == 0)
        return take_file_url(key, url + strlen("file:"), location, why);
    if (strncasecmp(url, "azure://", strlen("azure://")) == 0)
        return take_azure_url(key, url + strlen("azure://"), location, why);
    if (strncasecmp(url, "s3", strlen("s3")) != 0 && strstr(url, ".core.windows.net"))
        return invalid(key, "write a container on Azure as " AZURE_FORM, why);
    if (strncasecmp(url, "http", strlen("http")) == 0 || strncasecmp(url, "gs:", strlen("gs:")) == 0)
        return invalid(key, "write s3://BUCKET/PREFIX, and the server's URL in " STORE_S3 "endpoint", why);
    if (strncasecmp(url, "s3://", strlen("s3://")) != 0 && strncasecmp(url, "s3a://", strlen("s3a://")) != 0)
        return invalid(key, "must be " FORMS, why);
    if (strpbrk(url, "?#"))
        return invalid(key, "takes no parameters; use " STORE_S3 "region and " STORE_S3 "endpoint", why);
    const char *bucket = strchr(url, '/') + 2;
    size_t size = strcspn(bucket, "/");
    enum err err = take_bucket(key, (struct str){bucket, (int32_t)size}, location, why);
    return err ? err : take_prefix(key, bucket + size, location->prefix, why);
}

/* The plug-in's backends, each with the key that it cannot do without. */
static const struct backend {
    const char *class_name, *key;
} backends[KINDS] = {
    [KIND_DIR] = {PACKAGE "storage.filesystem.FileSystemStorage", ROOT},
    [KIND_S3] = {PACKAGE "storage.s3.S3Storage", BUCKET},
    [KIND_AZURE] = {PACKAGE "storage.azure.AzureBlobStorage", CONTAINER},
};

/* By its class, or else by its key. KINDS: there is none. */
static enum kind find_backend(const struct config *config)
{
    static const enum kind order[KINDS] = {KIND_S3, KIND_DIR, KIND_AZURE};
    const char *class_name = config_text(config, BACKEND);

    for (size_t i = 0; i < KINDS; i++) {
        const struct backend *backend = &backends[order[i]];
        if (class_name ? strcmp(class_name, backend->class_name) == 0
                       : store_config_text(config, backend->key) != NULL)
            return order[i];
    }
    return KINDS;
}

static enum err take_aiven(const struct config *config, struct store_location *location, struct buf *why)
{
    enum kind kind = find_backend(config);
    if (kind == KINDS && config_text(config, BACKEND))
        return invalid(BACKEND,
                       "only S3Storage, AzureBlobStorage and FileSystemStorage of " PACKAGE
                       "storage are built in. For another store with an S3 API, set " STORE_URL
                       " and " STORE_S3 "endpoint",
                       why);
    if (kind == KINDS) {
        buf_printf(why, STORE_URL ": is not set; set it to " FORMS);
        return ERR_MISSING;
    }

    const char *key = store_config_key(config, backends[kind].key), *value = config_text(config, key);
    const char *prefix = config_text(config, KEY_PREFIX), *account = store_config_text(config, ACCOUNT);
    if (!value)
        return invalid(key, "is not set, and " BACKEND " needs it", why);
    enum err err = take_prefix(KEY_PREFIX, prefix ? prefix : "", location->prefix, why);
    if (err)
        return err;

    if (kind == KIND_DIR)
        return take_dir(key, value, location, why);
    if (kind == KIND_S3)
        return take_bucket(key, str_of(value), location, why);
    if (account)
        err = take_account(store_config_key(config, ACCOUNT), str_of(account), location, why);
    return err ? err : take_container(key, str_of(value), location, why);
}

/* What Cairn would otherwise store less protected, or elsewhere, than the configs say. */
static enum err check_plugin(const struct config *config, struct buf *why)
{
    const char *manager = config_text(config, MANAGER);
    const char *prefix = config_text(config, "remote.log.storage.manager.impl.prefix");
    const char *encrypts = config_text(config, STORE_AIVEN "encryption.enabled");
    const char *format = config_text(config, STORE_AIVEN "segment.format");
    if (manager && strcmp(manager, PACKAGE "RemoteStorageManager") != 0)
        return invalid(MANAGER,
                       "Java classes cannot be loaded, and only the configs of " PACKAGE
                       "RemoteStorageManager are understood. Remove the key, and set " STORE_URL " to " FORMS,
                       why);
    if (strcmp(prefix, STORE_AIVEN) != 0)
        return invalid("remote.log.storage.manager.impl.prefix",
                       "remove the key, and begin the plug-in's keys with " STORE_AIVEN, why);
    if (strcasecmp(encrypts, "true") == 0)
        return invalid(STORE_AIVEN "encryption.enabled",
                       "Cairn does not encrypt segments before it uploads them. Turn on the bucket's "
                       "server-side encryption, and remove the key",
                       why);
    if (strcasecmp(format, "kafka") != 0)
        return invalid(STORE_AIVEN "segment.format",
                       "Cairn uploads only Kafka's record batches, and writes no tables; remove the key",
                       why);
    return OK;
}

enum err store_config_locate(const struct config *config, struct store_location *location, struct buf *why)
{
    const char *url = config_text(config, STORE_URL);
    *location = (struct store_location){0};
    enum err err = check_plugin(config, why);
    if (err)
        return err;
    return url ? take_url(STORE_URL, url, location, why) : take_aiven(config, location, why);
}

void store_location_put_url(const struct store_location *location, struct buf *out)
{
    if (*location->dir)
        buf_printf(out, "file://%s/", location->dir);
    else if (location->is_azure)
        buf_printf(out, "abfss://%s@%s.dfs.core.windows.net/%s", location->bucket, location->account,
                   location->prefix);
    else
        buf_printf(out, "s3://%s/%s", location->bucket, location->prefix);

    while (out->data[out->size - 2] == '/' && out->data[out->size - 3] != ':')
        out->size--;
}

enum err store_config_check_apart(const struct store_location *remote, const struct store_location *tables,
                                  struct buf *why)
{
    struct buf a = {0}, b = {0};
    store_location_put_url(remote, &a);
    store_location_put_url(tables, &b);
    bool overlaps = memcmp(a.data, b.data, min_of(a.size, b.size)) == 0;

    buf_free(&a);
    buf_free(&b);
    if (!overlaps)
        return OK;
    return invalid(TABLE_URL,
                   "must neither contain " STORE_URL " nor lie in it, because the readers of tables must not "
                   "see the credentials in its checkpoints. Choose another directory or prefix",
                   why);
}

enum err store_config_locate_tables(const struct config *config, struct store_location *location,
                                    struct buf *why)
{
    const char *url = config_text(config, TABLE_URL);
    struct store_location remote;
    struct buf ignored = {0};
    *location = (struct store_location){0};
    if (!url)
        return ERR_MISSING;

    enum err err = take_url(TABLE_URL, url, location, why);
    if (!err &&
        (strstr(location->dir, "//") || strstr(location->dir, "/./") || strstr(location->dir, "/../")))
        return invalid(TABLE_URL, "write the directory without //, /./ and /../", why);
    if (!err && strpbrk(location->dir, "#?"))
        return invalid(TABLE_URL, "choose a directory without # and ?, at which readers end a path", why);

    if (!err && !store_config_locate(config, &remote, &ignored))
        err = store_config_check_apart(&remote, location, why);
    buf_free(&ignored);
    return err;
}

/* ---- keys without effect ---- */

static const struct unused_key {
    const char *name, *reason;
} unused_keys[] = {
    {"upload.rate.limit.bytes.per.second", "set remote.log.manager.copy.max.bytes.per.second instead"},
    {"storage.aws.certificate.check.enabled",
     "the store's certificate is always verified; name a private CA in " STORE_S3 "ssl.ca.location"},
    {"storage.s3.api.call.timeout", "set " STORE_S3 "timeout.ms instead"},
    {"storage.s3.api.call.attempt.timeout", "set " STORE_S3 "timeout.ms instead"},
    {"compression.enabled", "batches are uploaded as they are; set the topic's compression.type instead"},
    {"key.prefix.mask", "the prefix is shown in logs and in DescribeConfigs"},
};

bool store_config_is_inert(const char *name)
{
    static const char *const tuning[] = {"azure.upload.block.size",
                                         "chunk.size",
                                         "compression.heuristic.enabled",
                                         "custom.metadata.",
                                         "fetch.",
                                         "metrics.",
                                         "storage.aws.checksum.check.enabled",
                                         "storage.azure.upload.block.size",
                                         "storage.overwrite.enabled",
                                         "storage.s3.legacy.md5.plugin.enabled",
                                         "storage.s3.multipart."};
    for (size_t i = 0; i < countof(tuning) && text_starts_with(name, STORE_AIVEN); i++)
        if (text_starts_with(name + strlen(STORE_AIVEN), tuning[i]))
            return true;
    return text_starts_with(name, "rlmm.config.");
}

static bool is_for_s3(const char *name)
{
    return text_starts_with(name, STORE_S3) || text_starts_with(name, STORE_AIVEN "storage.s3.") ||
           text_starts_with(name, STORE_AIVEN "storage.aws.");
}

static bool is_for_azure(const char *name)
{
    return text_starts_with(name, STORE_AZURE) || text_starts_with(name, STORE_AIVEN_AZURE) ||
           text_starts_with(name, SHORT_AZURE);
}

static bool is_for_other_store(const struct config *config, const char *name)
{
    struct store_location location;
    struct buf why = {0};
    bool located = store_config_locate(config, &location, &why) == OK;
    buf_free(&why);
    if (!located)
        return false;

    if (is_for_azure(name))
        return !location.is_azure;
    if (is_for_s3(name))
        return *location.dir || location.is_azure;
    return !*location.dir && strcmp(name, ROOT) == 0;
}

static bool is_for_table_store(const struct config *config, const char *name)
{
    struct store_location location;
    struct buf why = {0};
    bool is_bucket = !store_config_locate_tables(config, &location, &why) && !*location.dir;

    buf_free(&why);
    return is_bucket && text_starts_with(name, location.is_azure ? STORE_AZURE : STORE_S3);
}

bool store_config_ignores(const struct config *config, const char *name, struct buf *reason)
{
    size_t before = reason->size;
    if (is_for_table_store(config, name))
        return false;
    for (size_t i = 0; i < countof(unused_keys) && text_starts_with(name, STORE_AIVEN); i++)
        if (strcmp(name + strlen(STORE_AIVEN), unused_keys[i].name) == 0)
            buf_printf(reason, "%s", unused_keys[i].reason);
    if (!text_starts_with(name, STORE_AIVEN) && !text_starts_with(name, STORE_S3) && !is_for_azure(name) &&
        strcmp(name, STORE_URL) != 0)
        return false;
    if (!broker_option(str_of(name)) || !config_given(config, name))
        return reason->size > before;
    if (!config_bool(config, "remote.log.storage.system.enable")) {
        buf_printf(reason, "tiered storage is off; set remote.log.storage.system.enable=true on all nodes");
        return true;
    }
    for (size_t i = 0; i < countof(aliases); i++)
        if (strcmp(name, aliases[i].aiven) == 0 && config_given(config, aliases[i].own)) {
            buf_printf(reason, "%s is set, and takes its place", aliases[i].own);
            return true;
        }
    if (is_for_other_store(config, name))
        buf_printf(reason, "it is for another kind of store than the one that is configured");
    else if (text_ends_with(name, "azure.sas.token") && store_config_text(config, STORE_AZURE "account.key"))
        buf_printf(reason, "%s is set, and takes its place",
                   store_config_key(config, STORE_AZURE "account.key"));
    return reason->size > before;
}
