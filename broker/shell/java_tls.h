/*
 * java_tls.h - what the JVM options in this process's environment say about TLS.
 *
 * WHY. With the same KAFKA_OPTS, Cairn must trust no certificate that Kafka would reject. It applies the
 * default truststore, cipher suites and groups, and the limits on a chain. Another option that restricts
 * certificates is an error.
 *
 * SPEC: TrustStoreManager, PKIXValidator and EndEntityChecker of OpenJDK.
 */
#ifndef BROKER_SHELL_JAVA_TLS_H
#define BROKER_SHELL_JAVA_TLS_H

#include "broker/shell/tls_parts.h"

#define JAVA_TRUSTSTORE "javax.net.ssl.trustStore"

/* A system property, which lasts as long as the process. NULL: it is not set. */
const char *java_property(const char *name);

/* The verify mode of `tls` must be set. ERR_INVALID: an option cannot be applied, and must not be left out.
 */
NODISCARD enum err java_tls_apply_options(struct tls *tls, struct buf *why);
/* The default of ssl.cipher.suites. NULL: no option sets it. */
const char *java_tls_cipher_suites(enum tls_side side);

/* Java's further checks of a chain that OpenSSL has verified. Returns X509_V_OK or OpenSSL's error code. */
int java_tls_check_chain(X509_STORE_CTX *verified, enum tls_side side);

#endif
