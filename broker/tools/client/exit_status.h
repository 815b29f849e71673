/* exit_status.h - tells the libraries that may have to end the process what main() returns. */
#ifndef BROKER_CLIENT_EXIT_STATUS_H
#define BROKER_CLIENT_EXIT_STATUS_H

#include "broker/shell/kerberos.h"

static inline int exit_status_note(int status)
{
    shell_kerberos_note_exit(status, NULL);
    return status;
}

#endif
