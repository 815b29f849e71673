/* server.h - the command that runs a node. */
#ifndef BROKER_SERVER_SERVER_H
#define BROKER_SERVER_SERVER_H

#include "common/buf.h"
#include "common/config.h"
#include "common/env.h"

int cli_server(int argc, char **argv); /* Reads its own arguments. */

/* ---- startup_check.c ---- */

/* The JAAS file of KAFKA_OPTS counts. The caller must have no other threads. false: `why` has the reason. */
bool startup_check(struct config *config, struct buf *why);

/* ---- config_report.c ---- */

struct logger;

/* ERR_INVALID: the node must not start. `why` gets a line for each key that is the cause. */
NODISCARD enum err config_report_rejected(const struct config *config, struct buf *why);
/* Logs the roles and listeners, and each key that is not in force as written. */
void config_report_log(const struct config *config, const struct logger *logger);
/* For a start that fails before there is a log: prints the ignored keys to stderr, as one may be the cause.
 */
void config_report_print(const struct config *config);

/* ---- file_identity.c ---- */

uint32_t file_identity(struct disk *disk, const char *path);

#endif
