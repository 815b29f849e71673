/*
 * completion_shells.h - the completion scripts for zsh and fish, and the parts that they share with the
 * script for bash. Everything is derived from the command table and printed on stdout.
 */
#ifndef BROKER_MAIN_COMPLETION_SHELLS_H
#define BROKER_MAIN_COMPLETION_SHELLS_H

#include "broker/tools/cli/cli.h"
#include "common/str.h"

void completion_print_options(const struct command *command); /* Separated by spaces. */
void completion_print_configs(void); /* The names of all configs, separated by spaces. */
/* The kind of the command's first operand ("TOPIC", "FILE", ...); empty if it has none. */
struct str completion_operand(const struct command *command);

void completion_print_zsh(void);
void completion_print_fish(void);

#endif
