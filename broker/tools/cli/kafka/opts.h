/*
 * opts.h - options as Kafka's commands take them: --name VALUE, --name=VALUE, -name, in any order.
 *
 * ONE TABLE for each command says what there is. Arguments are checked by it, and --help is printed from it.
 * Commands with actions (`kafka-cluster cluster-id`) name them in the table; their flags may stand anywhere.
 *
 * Whatever is wrong ends the process with status 1, with the words and on the stream that scripts know from
 * Kafka's command of the same name.
 */
#ifndef BROKER_CLI_KAFKA_OPTS_H
#define BROKER_CLI_KAFKA_OPTS_H

#include "common/check.h"
#include "common/str.h"
#include "common/vec.h"
#include "common/version.h"

#include <stdio.h>

struct flag {
    const char *name;  /* "id|i": also -i. */
    const char *value; /* What it takes, as help shows it; "[X]": perhaps; "X ...": several. NULL: nothing. */
    const char *help;  /* "!...": why it is not served here; "~...": why it has no effect here. */
};

struct opts;

struct tool {
    const char *name;
    int (*run)(struct opts *opts);           /* Yields the exit status. */
    int (*run_as_is)(int argc, char **argv); /* The same, of one that reads its arguments itself. */
    const char *help;
    const struct flag *flags; /* The last one has no name. */
    const char *actions;      /* "a b c": one of them has to be given; NULL: it has none. */
    bool long_way;        /* Its flags may be cut short, -h is no error, and the last of two values counts. */
    const char *failure;  /* What stands before the text of an error; NULL: nothing. */
    bool fails_on_stdout; /* Where scripts find it. */
    bool terse;           /* A flag that is not there is an error like any other. */
    bool names_errors;    /* A broker's error is printed with the name of its exception. */
    int failure_status;   /* 0: the usual one, 1; -1: none, since Kafka's command succeeds all the same. */
};

struct given {
    const struct flag *flag;
    const char *value; /* NULL: none. */
};

struct opts {
    const struct tool *tool;
    int argc; /* All the words, as they were given. */
    char **argv;
    const char *action; /* "" for commands without actions. */
    VEC(struct given) given;
    bool has_default_servers; /* `given` has CAIRN_BOOTSTRAP, since no option names the cluster. */
};

void opts_read(struct opts *opts, const struct tool *tool, int argc, char **argv);
void opts_free(struct opts *opts);
/* -h or --help is among the options, whatever is wrong with the others. */
bool opts_want_help(const struct tool *tool, int argc, char **argv);
void opts_print_help(const struct tool *tool); /* On stdout. */

/* The file of the client's configs: by this option, or CAIRN_CONFIG beside CAIRN_BOOTSTRAP. NULL: none. */
const char *opts_config_file(const struct opts *opts, const char *name);

bool opts_has(const struct opts *opts, const char *name);
/* NULL: not given, or without a value. Given twice is an error. */
const char *opts_text(const struct opts *opts, const char *name);
int64_t opts_int(const struct opts *opts, const char *name, int64_t otherwise);
int32_t opts_int32(const struct opts *opts, const char *name, int32_t otherwise);
/* A broker or partition id in the first `size` bytes of `text`. Anything else ends the command. */
int32_t opts_id(const struct opts *opts, const char *text, size_t size);
/* One after the other: for (int at = 0; (v = opts_next(opts, "config", &at));) */
const char *opts_next(const struct opts *opts, const char *name, int *at);

struct str opts_trim(const char *text);                               /* Without blanks around it. */
struct str opts_principal(const struct opts *opts, const char *text); /* "User:NAME", or the command ends. */

/* The one of two names that was given: the old one counts still, and a line that begins with `how` says so.
 */
const char *opts_renamed(const struct opts *opts, const char *name, const char *old, const char *how);

void opts_need(const struct opts *opts, const char *name);
/* `name` cannot stand beside any of `others`, which are separated by spaces. */
void opts_exclude(const struct opts *opts, const char *name, const char *others);
void opts_need_one(const struct opts *opts, const char *names);

/* A wrong command line: says so, and what would be right. */
_Noreturn void opts_usage(const struct opts *opts, const char *format, ...) PRINTF(2, 3);
/* The command could not do it. */
_Noreturn void opts_fail(const struct opts *opts, const char *format, ...) PRINTF(2, 3);
/* For a Kafka error: by its message, or by its name when there is none. */
_Noreturn void opts_refuse(const struct opts *opts, int16_t error, struct str message);

#endif
