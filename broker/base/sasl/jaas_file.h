/*
 * jaas_file.h - a JAAS login configuration file, as -Djava.security.auth.login.config names one:
 *
 *     KafkaServer {
 *         org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
 *     };
 *
 * PURE. Errors name a line and never repeat a value. SPEC: javax.security.auth.login.Configuration.
 */
#ifndef BROKER_SASL_JAAS_FILE_H
#define BROKER_SASL_JAAS_FILE_H

#include "common/arena.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/map.h"
#include "common/vec.h"

struct jaas_module {
    const char *entry, *class;
    struct map options; /* Name -> const char *. */
};

struct jaas_file { /* All zero at first. */
    struct arena arena;
    VEC(struct jaas_module) modules; /* In the file's order. */
};

/* ERR_INVALID: `why` gets "line N: " and the fault. The file has to be freed in any case. */
NODISCARD enum err jaas_file_parse(struct str text, struct jaas_file *file, struct buf *why);
bool jaas_file_has(const struct jaas_file *file, const char *entry); /* With at least one module. */
void jaas_file_free(struct jaas_file *file);

#endif
