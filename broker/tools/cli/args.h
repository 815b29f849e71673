/*
 * args.h - a command's arguments, read by its usage text.
 *
 * "NAME... [--partitions N] [--config KEY=VALUE]... [--force]": an option takes a value when a word in
 * capitals follows it, and may come again when dots follow that. Words that are not options are operands,
 * and so are all words after "--". A value is the next word, or follows the option's name after "=".
 */
#ifndef BROKER_CLI_ARGS_H
#define BROKER_CLI_ARGS_H

#include <stdbool.h>
#include <stdint.h>

struct args {
    const char *usage;
    int argc;
    char **argv;
};

/* Says on stderr what is wrong with them and yields false. */
bool args_check(const struct args *args);
/* -h or --help is among the options. The arguments need not have been checked. */
bool args_want_help(const struct args *args);

const char *arg_text(const struct args *args, const char *name, const char *otherwise);
bool arg_flag(const struct args *args, const char *name);
bool arg_json(const struct args *args); /* -o json; ends the process when -o is neither that nor text. */
/* Ends the process when it is not a number from `min` to `max`. */
int64_t arg_int(const struct args *args, const char *name, int64_t otherwise, int64_t min, int64_t max);
int64_t arg_number(const char *name, const char *text, int64_t min,
                   int64_t max); /* The same for one value of it. */
/* The values of an option that may come again: for (int at = 0; (v = arg_next(args, "--x", &at));) */
const char *arg_next(const struct args *args, const char *name, int *at);
/* The operands, the same way. */
const char *arg_operand(const struct args *args, int *at);

#endif
