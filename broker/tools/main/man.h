/* man.h - `cairn help --man`: the man page cairn(1) in roff, generated from the command table. */
#ifndef BROKER_MAIN_MAN_H
#define BROKER_MAIN_MAN_H

#include "broker/tools/cli/args.h"

/* Prints it on stdout and returns the exit status. It has a date only if SOURCE_DATE_EPOCH is set. */
int man_print(const struct args *args);

#endif
