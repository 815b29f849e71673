/* near_miss.h - the command that was meant by words that are none. */
#ifndef BROKER_MAIN_NEAR_MISS_H
#define BROKER_MAIN_NEAR_MISS_H

#include <stdbool.h>

/*
 * It knows plurals, typos, the order "list topics", and the words of other tools. `second` may be NULL.
 * Returns what follows `cairn`, or NULL.
 */
const char *near_miss_find(const char *first, const char *second);
/* Only by the words of other tools, for a command that exists and has got an operand too many. */
const char *near_miss_find_alias(const char *first, const char *second);
/* Whether `name` has two words, and `word` is the first one, its plural or that with one typo. */
bool near_miss_is_in_group(const char *name, const char *word);

#endif
