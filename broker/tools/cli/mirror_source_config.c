/* mirror_source_config.c - see mirror_source_config.h. */
#include "broker/tools/cli/mirror_source_config.h"

#include "broker/base/metadata/mirror_settings.h"
#include "broker/shell/lookup.h"
#include "broker/shell/tls_pem.h"
#include "broker/tools/client/librdkafka.h"
#include "broker/tools/client/secure.h"
#include "common/properties.h"

#include <stdio.h>
#include <stdlib.h>

void mirror_changes_set(struct mirror_changes *changes, struct str name, struct str value)
{
    size_t i = 0;
    while (i < changes->list.count && !str_eq(changes->list.items[i].name, name))
        i++;
    if (i == changes->list.count)
        vec_add(&changes->list)->name = arena_str(&changes->arena, name);
    changes->list.items[i].value = arena_str(&changes->arena, value);
}

struct str mirror_changes_get(const struct mirror_changes *changes, const char *name)
{
    for (size_t i = 0; i < changes->list.count; i++)
        if (str_is(changes->list.items[i].name, name))
            return changes->list.items[i].value;
    return STR_NULL;
}

void mirror_changes_free(struct mirror_changes *changes)
{
    arena_free(&changes->arena);
    vec_free(&changes->list);
}

/* ---- the file ---- */

struct source_file {
    const char *path;
    struct mirror_changes *changes;
    struct config stores; /* ssl.* and sasl.jaas.config, as the readers of stores take them. */
    struct librdkafka_keys librdkafka;
    struct buf why;
};

static _Noreturn void fail(const struct source_file *file)
{
    fprintf(stderr, "cairn: %s (--source-config): %.*s\n", file->path, (int)file->why.size,
            (char *)file->why.data);
    exit(1);
}

static bool is_security_key(const char *name)
{
    return text_starts_with(name, "ssl.") || text_starts_with(name, "sasl.") ||
           text_starts_with(name, "security.") || librdkafka_knows(name);
}

static bool is_store_key(const char *name)
{
    return (text_starts_with(name, "ssl.keystore.") || text_starts_with(name, "ssl.truststore.") ||
            strcmp(name, "ssl.key.password") == 0) &&
           secure_knows(name);
}

static bool is_used(const char *name)
{
    return mirror_option(str_of(name)) || is_store_key(name) ||
           (librdkafka_knows(name) && !librdkafka_oauth_knows(name)) || secure_is_provider_key(name);
}

/* Files that were generated often spell out Kafka's defaults, which a mirror has too. */
static bool is_harmless(const char *name, struct str value)
{
    static const struct {
        const char *name, *value;
    } defaults[] = {{"ssl.protocol", "TLS"},
                    {"ssl.protocol", "TLSv1.2"},
                    {"ssl.protocol", "TLSv1.3"},
                    {"ssl.enabled.protocols", "TLSv1.2"},
                    {"ssl.enabled.protocols", "TLSv1.2,TLSv1.3"},
                    {"ssl.enabled.protocols", "TLSv1.3,TLSv1.2"},
                    {"ssl.enabled.protocols", "TLSv1.2,TLSv1.1,TLSv1"},
                    {"ssl.keymanager.algorithm", "SunX509"},
                    {"ssl.trustmanager.algorithm", "PKIX"}};
    for (size_t i = 0; i < countof(defaults); i++)
        if (strcmp(name, defaults[i].name) == 0 && str_is_any_case(value, defaults[i].value))
            return true;
    /* These matter only to mechanisms that are refused. */
    return value.size == 0 || text_starts_with(name, "sasl.kerberos.") ||
           text_starts_with(name, "sasl.login.refresh.");
}

static void pass_over(struct source_file *file, const struct draft_line *line)
{
    const char *shown = secure_key_to_show(line->name.data, line->value.data);
    if (is_security_key(line->name.data) && !is_harmless(line->name.data, properties_trim(line->value))) {
        buf_printf(&file->why,
                   "line %d: a mirror cannot apply the security config %s. It connects by TLS 1.2 or 1.3 and "
                   "logs in by PLAIN or SCRAM; remove the line if that is enough",
                   line->number, shown);
        fail(file);
    }
    fprintf(stderr, "cairn: %s: line %d: the config %s has no effect on a mirror and is ignored\n",
            file->path, line->number, shown);
}

static void take(struct source_file *file, const char *name, struct str value)
{
    if (librdkafka_knows(name)) {
        librdkafka_take(&file->librdkafka, name, arena_str(&file->changes->arena, value).data);
    } else if (is_store_key(name) || strcmp(name, "sasl.jaas.config") == 0) {
        if (config_set(&file->stores, str_of(name), value, &file->why))
            fail(file);
    } else if (!secure_is_provider_key(name)) {
        if (strcmp(name, "ssl.endpoint.identification.algorithm") == 0 && str_is_any_case(value, "none"))
            value = STR(""); /* librdkafka's word for it. */
        mirror_changes_set(file->changes, str_of(name), value);
    }
}

static void read_lines(struct source_file *file)
{
    struct draft all = {0}, used = {0};
    if (lookup_draft_file(&all, file->path, &file->why)) {
        fprintf(stderr, "cairn: %.*s\n", (int)file->why.size, (char *)file->why.data);
        exit(1);
    }
    for (size_t i = 0; i < all.lines.count; i++)
        if (is_used(all.lines.items[i].name.data))
            draft_add(&used, all.lines.items[i]);
        else
            pass_over(file, &all.lines.items[i]);
    secure_expand(&used);
    for (size_t i = 0; i < used.lines.count; i++)
        if (used.lines.items[i].value.data)
            take(file, used.lines.items[i].name.data, properties_trim(used.lines.items[i].value));
    draft_free(&all);
    draft_free(&used);
}

static void set_pem(struct source_file *file, const char *name, const struct buf *pem)
{
    if (pem->size)
        mirror_changes_set(file->changes, str_of(name), (struct str){(char *)pem->data, (int32_t)pem->size});
}

static void convert_stores(struct source_file *file)
{
    struct tls_pem pem = {0};
    if (librdkafka_trusts_all(&file->librdkafka)) {
        buf_printf(&file->why, "enable.ssl.certificate.verification: a mirror always verifies the source's "
                               "certificate; remove the line and give the CA in ssl.ca.location");
        fail(file);
    }
    if (librdkafka_apply_tls(&file->librdkafka, &file->stores, &file->why) ||
        tls_pem_read(&file->stores, &pem, &file->why))
        fail(file);
    set_pem(file, "ssl.truststore.certificates", &pem.trusted);
    set_pem(file, "ssl.keystore.certificate.chain", &pem.chain);
    set_pem(file, "ssl.keystore.key", &pem.key);
    tls_pem_free(&pem);
}

static void convert_login(struct source_file *file)
{
    if (librdkafka_apply_sasl(&file->librdkafka, &file->stores, &file->why))
        fail(file);
    mirror_changes_set(file->changes, STR("sasl.jaas.config"),
                       str_of(config_given(&file->stores, "sasl.jaas.config")));
    if (mirror_changes_get(file->changes, "sasl.mechanism").size < 0)
        mirror_changes_set(file->changes, STR("sasl.mechanism"),
                           str_of(librdkafka_mechanism(&file->librdkafka)));
}

void mirror_read_source_config(const char *path, struct mirror_changes *changes)
{
    struct source_file file = {.path = path, .changes = changes};
    for (size_t i = 0; i < mirror_option_count; i++)
        if (is_security_key(mirror_options[i].name))
            mirror_changes_set(changes, str_of(mirror_options[i].name), STR_NULL);
    read_lines(&file);
    /* The controller refuses keys and passwords that security.protocol would leave unused. */
    convert_stores(&file);
    convert_login(&file);
    config_free(&file.stores);
    librdkafka_free(&file.librdkafka);
}
