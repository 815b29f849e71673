/* help_details.h - what `cairn help COMMAND` says beyond the command table: options, formats and an example.
 */
#ifndef BROKER_MAIN_HELP_DETAILS_H
#define BROKER_MAIN_HELP_DETAILS_H

#include "broker/tools/cli/args.h"

struct help_details {
    const char *command;
    const char *about; /* NULL: the summary in the command table. */
    /* A line for each option or value: its name, a tab, and what it means. A line without a tab is a heading.
     */
    const char *options;
    const char *examples; /* A command line each. */
};

const struct help_details *help_details_of(const char *command); /* Every command has them. */

/* ---- man.c ---- */

/* Prints it on stdout and returns the exit status. It has a date only if SOURCE_DATE_EPOCH is set. */
int man_print(const struct args *args);

#endif
