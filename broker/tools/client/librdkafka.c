/* librdkafka.c - see librdkafka.h. */
#include "broker/tools/client/librdkafka.h"

#include "broker/base/sasl/jaas.h"
#include "broker/shell/lookup.h"

#include <dirent.h>

#define VERIFICATION "enable.ssl.certificate.verification"

bool librdkafka_knows(const char *name)
{
    static const char *const names[] = {
        "ssl.ca.location",     "ssl.ca.pem",           "ssl.certificate.location",
        "ssl.certificate.pem", "ssl.key.location",     "ssl.key.pem",
        "sasl.username",       "sasl.password",        "sasl.mechanisms",
        VERIFICATION,          "sasl.kerberos.keytab", "sasl.kerberos.principal"};
    for (size_t i = 0; i < countof(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return librdkafka_oauth_knows(name);
}

void librdkafka_take(struct librdkafka_keys *keys, const char *name, const char *value)
{
    mem_free(map_put_str(&keys->values, str_of(name), mem_copy_str(str_of(value))));
}

/* NULL: it is not set, or empty. */
static const char *value_of(const struct librdkafka_keys *keys, const char *name)
{
    const char *value = map_get_str(&keys->values, str_of(name));
    return value && *value ? value : NULL;
}

/* Appends the file if it holds PEM, and returns whether it does. */
static bool put_pem_file(const char *path, struct buf *out, struct buf *why)
{
    struct buf text = {0};
    bool good = lookup_world.read(path, &text, why);
    buf_put_u8(&text, 0);
    if (good && !strstr((char *)text.data, "-----BEGIN ")) {
        buf_printf(why, "%s: the file is not in PEM format", path);
        good = false;
    }
    if (good)
        buf_printf(out, "%s\n", (char *)text.data);
    buf_free(&text);
    return good;
}

static bool put_pem_directory(const char *path, DIR *dir, struct buf *out, struct buf *why)
{
    struct buf ignored = {0};
    struct arena arena = {0};
    for (const struct dirent *entry; (entry = readdir(dir));)
        put_pem_file(arena_printf(&arena, "%s/%s", path, entry->d_name).data, out, &ignored);
    arena_free(&arena);
    buf_free(&ignored);
    if (out->size == 0)
        buf_printf(why, "%s: no file in this directory is in PEM format", path);
    return out->size > 0;
}

struct pem_keys {
    const char *location, *text; /* librdkafka's */
    const char *java;
    bool may_be_directory;
};

static enum err apply_pem(const struct librdkafka_keys *keys, struct pem_keys names, struct config *config,
                          struct buf *why)
{
    const char *path = value_of(keys, names.location), *text = value_of(keys, names.text);
    if (text)
        return config_set(config, str_of(names.java), str_of(text), why);
    if (!path || (names.may_be_directory && strcmp(path, "probe") == 0)) /* The system's trust store. */
        return OK;
    struct buf pem = {0};
    DIR *dir = names.may_be_directory ? opendir(path) : NULL;
    enum err err = ERR_INVALID;
    if (dir ? put_pem_directory(path, dir, &pem, why) : put_pem_file(path, &pem, why))
        err = config_set(config, str_of(names.java), (struct str){(char *)pem.data, (int32_t)pem.size}, why);
    else
        buf_printf(why, " (%s)", names.location);
    if (dir)
        closedir(dir);
    buf_free(&pem);
    return err;
}

enum err librdkafka_apply_tls(const struct librdkafka_keys *keys, struct config *config, struct buf *why)
{
    enum err err = OK;
    if (!config_given(config, "ssl.truststore.location") &&
        !config_given(config, "ssl.truststore.certificates"))
        err = apply_pem(
            keys, (struct pem_keys){"ssl.ca.location", "ssl.ca.pem", "ssl.truststore.certificates", true},
            config, why);
    if (err || config_given(config, "ssl.keystore.location") || config_given(config, "ssl.keystore.key"))
        return err;
    const struct pem_keys key = {"ssl.key.location", "ssl.key.pem", "ssl.keystore.key", false};
    const struct pem_keys chain = {"ssl.certificate.location", "ssl.certificate.pem",
                                   "ssl.keystore.certificate.chain", false};
    bool has_key = value_of(keys, key.location) || value_of(keys, key.text);
    bool has_chain = value_of(keys, chain.location) || value_of(keys, chain.text);
    if (has_key != has_chain) {
        buf_printf(why, "%s is missing: a client certificate needs both %s and %s",
                   has_key ? chain.location : key.location, chain.location, key.location);
        return ERR_INVALID;
    }
    err = apply_pem(keys, key, config, why);
    return err ? err : apply_pem(keys, chain, config, why);
}

bool librdkafka_trusts_all(const struct librdkafka_keys *keys)
{
    struct str value = str_of(value_of(keys, VERIFICATION));
    return str_is_any_case(value, "false") || str_is_any_case(value, "f") || str_is(value, "0");
}

enum err librdkafka_apply_sasl(const struct librdkafka_keys *keys, struct config *config, struct buf *why)
{
    const char *user = value_of(keys, "sasl.username"), *password = value_of(keys, "sasl.password");
    if (config_given(config, "sasl.jaas.config") || (!user && !password))
        return OK;
    if (!user || !password) {
        buf_printf(why, "%s is missing: SASL authentication needs both sasl.username and sasl.password",
                   user ? "sasl.password" : "sasl.username");
        return ERR_INVALID;
    }
    struct buf line = {0};
    buf_printf(&line, JAAS_PLAIN_MODULE " required");
    jaas_put_option(&line, STR("username"), str_of(user));
    jaas_put_option(&line, STR("password"), str_of(password));
    buf_put_u8(&line, ';');
    enum err err =
        config_set(config, STR("sasl.jaas.config"), (struct str){(char *)line.data, (int32_t)line.size}, why);
    buf_free(&line);
    return err;
}

enum err librdkafka_apply_kerberos(const struct librdkafka_keys *keys, struct config *config, struct buf *why)
{
    const char *keytab = value_of(keys, "sasl.kerberos.keytab");
    const char *principal = value_of(keys, "sasl.kerberos.principal");
    const char *service = config_given(config, "sasl.kerberos.service.name");
    if (config_given(config, "sasl.jaas.config") || (!keytab && !principal && !service))
        return OK;
    struct buf line = {0};
    buf_printf(&line, JAAS_KERBEROS_MODULE " required %s=true", keytab ? "useKeyTab" : "useTicketCache");
    if (keytab)
        jaas_put_option(&line, STR("keyTab"), str_of(keytab));
    /* "kafkaclient" and "kafka" are librdkafka's defaults. */
    if (keytab || principal)
        jaas_put_option(&line, STR("principal"), str_of(principal ? principal : "kafkaclient"));
    if (!service)
        jaas_put_option(&line, STR("serviceName"), STR("kafka"));
    buf_put_u8(&line, ';');
    enum err err =
        config_set(config, STR("sasl.jaas.config"), (struct str){(char *)line.data, (int32_t)line.size}, why);
    buf_free(&line);
    return err;
}

const char *librdkafka_mechanism(const struct librdkafka_keys *keys)
{
    return value_of(keys, "sasl.mechanisms");
}

void librdkafka_free(struct librdkafka_keys *keys)
{
    map_free_with_values(&keys->values);
}
