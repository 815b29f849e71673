/* tls_pem.h - a client's keystore and truststore, of any type, as PEM text. */
#ifndef BROKER_SHELL_TLS_PEM_H
#define BROKER_SHELL_TLS_PEM_H

#include "common/config.h"

struct tls_pem { /* All zero at first. What the configs do not name stays empty. */
    struct buf trusted, chain;
    struct buf key; /* PKCS#8, not encrypted. */
};

/* On an error `why` says which config is wrong and what to do. */
NODISCARD enum err tls_pem_read(const struct config *config, struct tls_pem *pem, struct buf *why);
void tls_pem_free(struct tls_pem *pem);

#endif
