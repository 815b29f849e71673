/*
 * keystore.h - private keys and certificates from the bytes of a JKS, PKCS12 or PEM store.
 *
 * WHY. JKS is Kafka's default store type, and keytool has written PKCS12 into files named *.jks since Java 9.
 * Java opens either format under either type name, so the content decides how a store is read.
 *
 * No I/O. Error texts name the config to check, and never a password.
 */
#ifndef BROKER_SHELL_KEYSTORE_H
#define BROKER_SHELL_KEYSTORE_H

#include "common/buf.h"
#include "common/err.h"
#include "common/vec.h"

#include <openssl/x509.h>

enum keystore_format { KEYSTORE_UNKNOWN, KEYSTORE_JKS, KEYSTORE_JCEKS, KEYSTORE_PKCS12, KEYSTORE_PEM };

struct keystore_source {
    struct bytes data;
    bool trust;               /* A truststore: its private keys are not decrypted. */
    const char *password;     /* ssl.keystore.password or ssl.truststore.password. NULL: not set. */
    const char *key_password; /* ssl.key.password. NULL: not set. */
};

struct keystore_entry {
    EVP_PKEY *key;
    STACK_OF(X509) * chain; /* The key's certificate, then its issuers. Never empty. */
};

/* All zero at first. Free it also when a reader fails. */
struct keystore {
    VEC(struct keystore_entry) entries; /* In the order of the file. */
    VEC(X509 *) certificates;           /* What the store trusts when it is a truststore. */
    bool is_empty_in_java; /* A PKCS12 truststore has certificates, and Java would skip them all. */
};

enum keystore_format keystore_format_of(struct bytes data);
void keystore_free(struct keystore *store);

/* ERR_INVALID: `why` gets the cause and the cure, without the file's name. */
NODISCARD enum err keystore_read_jks(const struct keystore_source *source, struct keystore *store,
                                     struct buf *why);
NODISCARD enum err keystore_read_pkcs12(const struct keystore_source *source, struct keystore *store,
                                        struct buf *why);
/* A keystore's entry is the first key of `source`, with the certificates of `chain` in their order. */
NODISCARD enum err keystore_read_pem(const struct keystore_source *source, struct bytes chain,
                                     struct keystore *store, struct buf *why);

/* ---- for the readers ---- */

/* "keystore" or "truststore", as in the names of configs. */
const char *keystore_kind(const struct keystore_source *source);
/* Takes `key` over; `chain` starts empty. */
struct keystore_entry *keystore_add_entry_take(struct keystore *store, EVP_PKEY *key);
void keystore_extend_chain(struct keystore_entry *entry, X509 *certificate);
/* Enables RC2 and DES, with which Java 8 and OpenSSL 1 encrypt stores. false: OpenSSL lacks them. */
bool keystore_load_legacy_ciphers(void);
/* Decrypts a PKCS#8 key. NULL: the password is wrong. */
EVP_PKEY *keystore_decrypt_key(const X509_SIG *encrypted, const char *password);

#endif
