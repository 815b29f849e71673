/*
 * dream.h - any message of the protocol out of any bytes: well formed, and mostly nonsense.
 *
 * Random bytes are hardly ever a request, and what stands behind the decoder would never be reached. So here
 * the bytes only choose: which value a field has, how many items an array. What a node said is remembered,
 * since the ids that it gives away are what later requests are about.
 */
#ifndef TESTS_FUZZ_DREAM_H
#define TESTS_FUZZ_DREAM_H

#include "protocol/wire.h"

enum { DREAM_WORDS = 32, DREAM_IDS = 8, DREAM_NUMBERS = 8 };

struct dream {
    struct cursor in; /* What chooses. Once it has ended, all is zero, empty or null. */
    struct arena memory;
    int items; /* Of all arrays of this message, so that it does not grow for ever. */
    struct str words[DREAM_WORDS];
    struct uuid ids[DREAM_IDS];
    int64_t numbers[DREAM_NUMBERS];
    int word_count, id_count, number_count; /* That were heard; the last ones are kept. */
    struct arena heard;
};

/* Lives until dream_free(). */
const void *dream_message(struct dream *dream, const struct wire_message *message, int16_t version);
/* The same as bytes, after the version that `choice` picks. */
struct bytes dream_versioned(struct dream *dream, const struct wire_message *message, uint8_t choice);
int64_t dream_number(struct dream *dream);
struct str dream_text(struct dream *dream, bool null_ok);
/* Remembers what is said in it. */
void dream_hear(struct dream *dream, const struct wire_message *message, int16_t version, const void *body);
void dream_free(struct dream *dream);

#endif
