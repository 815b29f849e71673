/* kerberos.h - MIT Kerberos behind common/kerberos.h. The library is loaded when the first identity is
 * opened. */
#ifndef BROKER_SHELL_KERBEROS_H
#define BROKER_SHELL_KERBEROS_H

#include "common/kerberos.h"

extern const struct kerberos_ops shell_kerberos;

/* Makes the library read this krb5.conf; NULL changes nothing. Call it before there are other threads. */
void shell_kerberos_use_config(const char *path);

/* Waits up to a second for calls that are under way. false: one still runs, perhaps until a KDC responds. */
bool shell_kerberos_drain(void);
/* The status with which the process ends if a call is still running. Only glibc reports that of exit(). */
void shell_kerberos_note_exit(int status, void *unused);

#endif
