/*
 * certs.c - `cairn certs dev`: keys and certificates for trying TLS out.
 *
 * A certificate authority of one's own signs one certificate for the brokers and one for each user. All keys
 * lie side by side, readable by their owner: good enough on a developer's machine, and nowhere else.
 */
#include "broker/base/sasl/jaas.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/table.h"
#include "common/crypto.h"
#include "common/shell_word.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PLAIN_MODULE JAAS_PLAIN_MODULE " required "

enum { SECONDS_A_DAY = 86400, DAYS = 3650, NAME_SIZE = 200, FILE_PATH = PATH_MAX + NAME_SIZE + 16 };

struct pair {
    EVP_PKEY *key;
    X509 *certificate;
};

static void must(bool done, const char *what)
{
    if (done)
        return;
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    fprintf(stderr, "cairn: %s: %s\n", what, reason ? reason : strerror(errno));
    exit(1);
}

static void free_pair(struct pair *pair)
{
    EVP_PKEY_free(pair->key);
    X509_free(pair->certificate);
}

static void extend(X509 *certificate, X509 *issuer, int kind, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    must(extension && X509_add_ext(certificate, extension, -1) == 1, value);
    X509_EXTENSION_free(extension);
}

/* `signer` NULL: it signs itself, and others. `places`: what the certificate of a broker vouches for. */
static struct pair make_pair(const struct pair *signer, const char *name, const char *places)
{
    struct pair pair = {EVP_EC_gen("P-256"), X509_new()};
    X509 *certificate = pair.certificate;
    uint64_t number = 0;
    must(pair.key && certificate && RAND_bytes((unsigned char *)&number, sizeof number) == 1,
         "cannot generate a key");
    X509_set_version(certificate, X509_VERSION_3);
    ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), number >> 1);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -SECONDS_A_DAY); /* Clocks differ. */
    X509_gmtime_adj(X509_getm_notAfter(certificate), (long)SECONDS_A_DAY * DAYS);
    X509_NAME *subject = X509_get_subject_name(certificate);
    must(X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const unsigned char *)name, -1, -1, 0) ==
             1,
         name);
    X509 *issuer = signer ? signer->certificate : certificate;
    X509_set_issuer_name(certificate, X509_get_subject_name(issuer));
    X509_set_pubkey(certificate, pair.key);
    extend(certificate, issuer, NID_basic_constraints, signer ? "critical,CA:FALSE" : "critical,CA:TRUE");
    extend(certificate, issuer, NID_key_usage,
           signer ? "critical,digitalSignature" : "critical,keyCertSign,cRLSign");
    extend(certificate, issuer, NID_subject_key_identifier, "hash");
    extend(certificate, issuer, NID_authority_key_identifier, "keyid:always");
    if (places)
        extend(certificate, issuer, NID_subject_alt_name, places);
    must(X509_sign(certificate, signer ? signer->key : pair.key, EVP_sha256()) > 0,
         "cannot sign a certificate");
    return pair;
}

static void write_file(const char *path, mode_t mode, BIO *content)
{
    char *data;
    long size = BIO_get_mem_data(content, &data);
    unlink(path); /* It may have been readable for more people. */
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    must(fd >= 0 && write(fd, data, (size_t)size) == size && close(fd) == 0, path);
    BIO_free(content);
}

static void write_pair(const char *dir, const char *name, const struct pair *pair)
{
    char path[FILE_PATH];
    BIO *content = BIO_new(BIO_s_mem());
    must(PEM_write_bio_PKCS8PrivateKey(content, pair->key, NULL, NULL, 0, NULL, NULL) == 1 &&
             PEM_write_bio_X509(content, pair->certificate) == 1,
         name);
    snprintf(path, sizeof path, "%s/%s.pem", dir, name);
    write_file(path, 0600, content);
}

/* The authority stays when it is there: others trust it already. */
static struct pair find_authority(const char *dir)
{
    char path[FILE_PATH];
    struct buf text = {0}, why = {0};
    struct pair authority;
    snprintf(path, sizeof path, "%s/ca.pem", dir);
    if (!shell_read_text(path, &text, &why)) {
        BIO *bio = BIO_new_mem_buf(text.data, (int)text.size);
        authority.key = PEM_read_bio_PrivateKey(bio, NULL, NULL, (void *)(uintptr_t) "");
        authority.certificate = PEM_read_bio_X509(bio, NULL, NULL, NULL);
        must(authority.key && authority.certificate, path);
        BIO_free(bio);
        buf_free(&text);
        return authority;
    }
    buf_free(&why);
    authority = make_pair(NULL, "Cairn development", NULL);
    write_pair(dir, "ca", &authority);
    BIO *content = BIO_new(BIO_s_mem());
    must(PEM_write_bio_X509(content, authority.certificate) == 1, path);
    snprintf(path, sizeof path, "%s/ca.crt", dir);
    write_file(path, 0644, content);
    return authority;
}

/* Settings that are ready to use. */
static void write_settings(const char *dir, const char *name, struct buf *text)
{
    char path[FILE_PATH];
    snprintf(path, sizeof path, "%s/%s.properties", dir, name);
    BIO *content = BIO_new(BIO_s_mem());
    must(BIO_write(content, text->data, (int)text->size) == (int)text->size, path);
    write_file(path, 0600, content);
    buf_free(text);
}

static void make_user(const char *dir, const struct pair *authority, const char *user)
{
    struct buf text = {0};
    must(*user && !strchr(user, '/') && strlen(user) < NAME_SIZE, "--user must be usable as a file name");
    struct pair pair = make_pair(authority, user, NULL);
    write_pair(dir, user, &pair);
    free_pair(&pair);
    buf_printf(&text,
               "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=%s/ca.crt\n"
               "ssl.keystore.type=PEM\nssl.keystore.location=%s/%s.pem\n",
               dir, dir, user);
    write_settings(dir, user, &text);
}

/* One node, with a listener of each kind, and somebody who can give others passwords. */
static void make_node(const char *dir)
{
    uint8_t random[18];
    struct buf password = {0}, text = {0};
    must(RAND_bytes(random, sizeof random) == 1, "cannot generate a password");
    buf_put_base64(&password, random, sizeof random);
    buf_put_u8(&password, 0);
    buf_printf(
        &text,
        "node.id=1\nlisteners=SSL://localhost:9094,SASL_SSL://localhost:9095,CONTROLLER://localhost:9093\n"
        "listener.security.protocol.map=SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:SSL\n"
        "controller.quorum.voters=1@localhost:9093\nsecurity.inter.broker.protocol=SSL\nlog.dirs=%s/data\n\n"
        "ssl.keystore.location=%s/server.pem\nssl.truststore.location=%s/"
        "ca.crt\nssl.client.auth=requested\n\n"
        "sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN\n"
        "listener.name.sasl_ssl.plain.sasl.jaas.config=" PLAIN_MODULE "user_admin=\"%s\";\n",
        dir, dir, dir, (char *)password.data);
    write_settings(dir, "server", &text);
    buf_printf(&text,
               "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=%s/ca.crt\n"
               "sasl.mechanism=PLAIN\nsasl.jaas.config=" PLAIN_MODULE "username=\"admin\" password=\"%s\";\n",
               dir, (char *)password.data);
    write_settings(dir, "admin", &text);
    buf_free(&password);
}

static void explain(const char *path, const char *user)
{
    struct arena arena = {0};
    const char *dir = shell_word(&arena, str_of(path));

    printf("Keys, certificates and config files are in %s.\n\n"
           "Try:\n"
           "  cairn server %s/server.properties &\n"
           "  cairn ready --wait 30 --bootstrap-server localhost:9094 --command-config %s/%s.properties\n"
           "  echo secret | cairn user add bob --bootstrap-server localhost:9095 --command-config "
           "%s/admin.properties\n"
           "  kcat -b localhost:9095 -X security.protocol=sasl_ssl -X ssl.ca.location=%s/ca.crt \\\n"
           "    -X sasl.mechanisms=SCRAM-SHA-512 -X sasl.username=bob -X sasl.password=secret -L\n",
           path, dir, dir, shell_word(&arena, str_of(user)), dir, dir);
    arena_free(&arena);
}

static void put_settings(struct table *table, const char *dir, const char *name)
{
    char path[PATH_MAX + NAME_SIZE + sizeof "/.properties"];
    snprintf(path, sizeof path, "%s/%s.properties", dir, name);
    table_text(table, str_of(name));
    table_text(table, str_of(path));
}

/* The files of settings name all the others. */
static void print_settings(const struct args *args, const char *dir, const char *first)
{
    struct table table = table_of(args, "name settings");
    const char *user;
    int at = 0;
    put_settings(&table, dir, "server");
    put_settings(&table, dir, "admin");
    put_settings(&table, dir, first);
    arg_next(args, "--user", &at);
    while ((user = arg_next(args, "--user", &at)))
        put_settings(&table, dir, user);
    table_print(&table);
}

int cli_certs_dev(const struct args *args)
{
    struct buf places = {0};
    const char *given = arg_text(args, "--dir", "cairn-certs"), *host, *user, *first = NULL;
    char dir[PATH_MAX];
    must((mkdir(given, 0777) == 0 || errno == EEXIST) && realpath(given, dir), given);
    buf_printf(&places, "DNS:localhost,IP:127.0.0.1,IP:::1");
    for (int at = 0; (host = arg_next(args, "--host", &at));)
        buf_printf(&places, ",%s:%s", host[strspn(host, "0123456789.")] && !strchr(host, ':') ? "DNS" : "IP",
                   host);
    buf_put_u8(&places, 0);
    struct pair authority = find_authority(dir), server = make_pair(&authority, "cairn", (char *)places.data);
    write_pair(dir, "server", &server);
    make_node(dir);
    for (int at = 0; (user = arg_next(args, "--user", &at)); first = first ? first : user)
        make_user(dir, &authority, user);
    if (!first)
        make_user(dir, &authority, first = "client");
    if (arg_json(args))
        print_settings(args, dir, first);
    else
        explain(given, first);
    free_pair(&server);
    free_pair(&authority);
    buf_free(&places);
    return 0;
}
