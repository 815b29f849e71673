/*
 * log_output.h - the log of the process, with a bounded queue for the lines that stdout does not take.
 *
 * WHY. A loop must not wait for the reader of the log, and an audit line must not be lost when it pauses.
 *
 * While the queue is empty, the caller writes its line itself. Otherwise a writer thread does, which exists
 * only while it has work. It also reports dropped lines, and once a second copies the queued audit lines to
 * the file `audit.pending`, so that the next start can write what this process could not.
 *
 * THREAD: any. SPEC: docs/secure/audit.md.
 */
#ifndef BROKER_SHELL_LOG_OUTPUT_H
#define BROKER_SHELL_LOG_OUTPUT_H

#include "common/audit_output.h"
#include "common/logger.h"

extern const struct audit_ops log_output_audit;

void log_output_write(const char *line, size_t size); /* An ordinary line, without its newline. */

/* Sets the format of reports and the directory of `audit.pending`, and queues the lines of that file. */
void log_output_attach(const struct logger *logger, const char *directory);

/* Waits until all is written, for `ms` at most. true: audit lines are left, and waiting longer may help. */
bool log_output_flush(int64_t ms);

/* Before the process exits: saves and reports the audit lines that are left. Later lines are ignored. */
void log_output_close(void);

#endif
