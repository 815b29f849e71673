/*
 * import_findings.h - what stops an import, and what will differ after it.
 *
 * WHY. The cluster is down while its operator reads these, so one run reports all of them.
 */
#ifndef BROKER_CLUSTER_IMPORT_FINDINGS_H
#define BROKER_CLUSTER_IMPORT_FINDINGS_H

#include "common/buf.h"
#include "common/vec.h"

typedef VEC(char *) finding_list;

struct findings { /* All zero at first. No text contains a secret. */
    finding_list refusals, differences, not_examined;
};

void findings_refuse(struct findings *findings, const char *format, ...) PRINTF(2, 3);
void findings_differ(struct findings *findings, const char *format, ...) PRINTF(2, 3);
void findings_skip(struct findings *findings, const char *format, ...) PRINTF(2, 3); /* Not examined. */
void findings_free(struct findings *findings);

/* For "%.*s". */
#define BUF_ARG(buf) (int)(buf).size, (buf).size ? (const char *)(buf).data : ""

#endif
