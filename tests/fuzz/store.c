/* store.c - what names an object store, and what S3 responds with; see fuzz.h. */
#include "broker/shell/s3.h"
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

void fuzz_store(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct str text = arena_str(&arena, (struct str){(const char *)data, (int32_t)size});
    try_location(text.data);
    try_url(text.data, &arena);
    try_profile(text, &arena);
    try_error(data, size);
    arena_free(&arena);
}
