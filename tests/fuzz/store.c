/* store.c - what names an object store, and what S3 and Azure respond with; see fuzz.h. */
#include "broker/shell/store/azure.h"
#include "tests/fuzz/fuzz.h"

static void try_location(const char *url)
{
    struct config config = {0};
    struct store_location location;
    struct buf why = {0};
    verify(config_set(&config, STR(STORE_URL), str_of(url), &why) == OK);
    enum err err = store_config_locate(&config, &location, &why);
    verify((err != OK) == (why.size > 0));
    if (!err) {
        verify((*location.dir == '/') != (*location.bucket != '\0'));
        verify(!*location.prefix || text_ends_with(location.prefix, "/"));
        verify(*location.prefix != '/' && !strstr(location.prefix, "//") && !strstr(location.prefix, "/../"));
        verify(location.is_azure == store_config_is_account(str_of(location.account)));
    }
    buf_free(&why);
    config_free(&config);
}

static void try_url(const char *text, struct arena *arena)
{
    struct s3_url url, again;
    if (!s3_url_parse(text, &url))
        return;
    verify(s3_url_parse(s3_url_print(&url, arena), &again));
    verify(url.tls == again.tls && strcmp(url.authority, again.authority) == 0);
    verify(strcmp(url.path, again.path) == 0 && !strpbrk(url.authority, "@/ \r\n"));
}

static void try_profile(struct str text, struct arena *arena)
{
    for (int is_config = 0; is_config < 2; is_config++) {
        struct s3_profile profile = {.name = is_config ? "a" : "default"};
        s3_profile_parse(text, is_config, arena, &profile);
        verify(implies(profile.id || profile.secret, profile.found));
        verify(!profile.secret || !strchr(profile.secret, '\n'));
    }
}

static void try_error(const uint8_t *data, size_t size)
{
    struct buf xml = {0}, why = {0};
    struct s3_error error;
    verify(s3_xml_load(&why) == OK);
    buf_put(&xml, data, size);
    s3_error_read(&xml, &error);
    for (const char *at = error.message; *at; at++)
        verify(*at >= ' ' && *at <= '~' && *at != '"');
    buf_free(&xml);
}

static void try_azure_config(const char *key, const char *text, const struct store_location *location)
{
    struct config config = {0};
    struct azure_settings settings;
    struct s3_url url;
    struct buf why = {0};
    verify(config_set(&config, str_of(key), str_of(text), &why) == OK);

    enum err err = azure_settings_read(&config, location, &settings, &why);
    verify((err != OK) == (why.size > 0));
    if (!err) {
        verify(s3_url_parse(settings.origin, &url) && !*url.path);
        verify(*settings.container_path == '/' && !strpbrk(settings.container_path, "?# \r\n"));
        verify(implies(settings.auth == AZURE_SHARED_KEY, store_config_is_account(str_of(settings.account))));
        verify(settings.auth != AZURE_SAS || !strpbrk(settings.sas, "?# \r\n"));
    }

    azure_settings_free(&settings);
    buf_free(&why);
    config_free(&config);
}

static void try_azure_page(const uint8_t *data, size_t size)
{
    struct buf xml = {0};
    struct azure_page page = {0};
    buf_put(&xml, data, size);

    bool is_page = azure_page_read(&xml, &page);
    for (size_t i = 0; is_page && i < page.entries.count; i++) {
        verify(page.entries.items[i].size >= AZURE_DIRECTORY);
        verify(i == 0 || strcmp(page.entries.items[i - 1].key, page.entries.items[i].key) <= 0);
    }
    verify(!page.marker || *page.marker);

    azure_page_free(&page);
    buf_free(&xml);
}

void fuzz_store(const uint8_t *data, size_t size)
{
    static const struct store_location unnamed = {.bucket = "tier"},
                                       named = {.bucket = "tier", .account = "acme"};
    struct arena arena = {0};
    struct str text = arena_str(&arena, (struct str){(const char *)data, (int32_t)size});
    try_location(text.data);
    try_url(text.data, &arena);
    try_profile(text, &arena);
    try_error(data, size);
    try_azure_config(STORE_AZURE "connection.string", text.data, &unnamed);
    try_azure_config(STORE_AZURE "sas.token", text.data, &named);
    try_azure_config(STORE_AZURE "endpoint", text.data, &named);
    try_azure_page(data, size);
    arena_free(&arena);
}
