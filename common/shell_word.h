/* shell_word.h - names and paths in a command that a message suggests, so that it runs as it is printed. */
#ifndef COMMON_SHELL_WORD_H
#define COMMON_SHELL_WORD_H

#include "common/arena.h"

/* One word for a shell, quoted only if it needs that. It has no unprintable character (printable.h). */
const char *shell_word(struct arena *arena, struct str text);
/* The same for the last argument of a command. One that looks like an option gets "--" before it. */
const char *shell_operand(struct arena *arena, struct str text);

#endif
