/* tls_pem.c - see tls_pem.h. The stores are loaded as for a connection, so the same key is chosen. */
#include "broker/shell/tls_pem.h"

#include "broker/shell/tls_parts.h"

#include <openssl/pem.h>

static void drain(BIO *text, struct buf *out)
{
    char *data;
    long size = BIO_get_mem_data(text, &data);
    if (size > 0)
        buf_put(out, data, (size_t)size);
    verify(BIO_reset(text) == 1);
}

static bool write_trusted(SSL_CTX *context, BIO *text)
{
    STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    bool written = true;
    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++)
        written &= PEM_write_bio_X509(text, X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i))) == 1;
    return written;
}

static bool write_chain(SSL_CTX *context, BIO *text)
{
    STACK_OF(X509) *issuers = NULL;
    bool written = PEM_write_bio_X509(text, SSL_CTX_get0_certificate(context)) == 1;
    SSL_CTX_get0_chain_certs(context, &issuers);
    for (int i = 0; i < sk_X509_num(issuers); i++)
        written &= PEM_write_bio_X509(text, sk_X509_value(issuers, i)) == 1;
    return written;
}

enum err tls_pem_read(const struct config *config, struct tls_pem *pem, struct buf *why)
{
    struct tls *tls;
    enum err err = tls_open(config, NULL, TLS_CLIENT, &(struct tls_owner){0}, &tls, why);
    if (err)
        return err;
    BIO *text = BIO_new(BIO_s_mem());
    bool written = true;
    verify(text != NULL);
    if (tls_setting(config, NULL, "ssl.truststore.location") ||
        tls_setting(config, NULL, "ssl.truststore.certificates")) {
        written &= write_trusted(tls->context, text);
        drain(text, &pem->trusted);
    }
    if (SSL_CTX_get0_certificate(tls->context)) {
        written &= write_chain(tls->context, text);
        drain(text, &pem->chain);
        written &= PEM_write_bio_PrivateKey(text, SSL_CTX_get0_privatekey(tls->context), NULL, NULL, 0, NULL,
                                            NULL) == 1;
        drain(text, &pem->key);
    }
    if (!written)
        buf_printf(why, "the keystore or truststore cannot be converted to PEM: %s", tls_reason());
    BIO_free(text);
    tls_free(tls);
    return written ? OK : ERR_INVALID;
}

void tls_pem_free(struct tls_pem *pem)
{
    buf_free(&pem->trusted);
    buf_free(&pem->chain);
    buf_free(&pem->key);
}
