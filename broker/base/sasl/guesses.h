/*
 * guesses.h - how many wrong passwords an address may try.
 *
 * WHY. To answer a failure late slows down one connection, and who guesses opens a thousand. So an address
 * has a rate of failures, and beyond it nothing that it says is looked at, be it right or wrong. Who has
 * many addresses, as with IPv6, has that rate for each.
 *
 * PURE. OWNER: struct sasl_door, so that what happens at one listener keeps nobody from another.
 */
#ifndef BROKER_SASL_GUESSES_H
#define BROKER_SASL_GUESSES_H

#include "common/map.h"

enum { GUESSERS_MAX = 4096 }; /* Beyond that, he is forgotten whose last failure is the oldest. */
enum { GUESSES_SAVED_S = 10, GUESSES_BUCKETS = 256 };

struct guesses {                              /* All zeros is how it begins. */
    struct map rates;                         /* Address -> struct rate. */
    int64_t failed_until_ms[GUESSES_BUCKETS]; /* By a hash of the address: see guesses_mark(). Atomic. */
};

bool guesses_allow(struct guesses *guesses, struct str ip, int64_t now_ms);
/* One was wrong. `per_second` is 1 or more. */
void guesses_note(struct guesses *guesses, struct str ip, double per_second, int64_t now_ms);
/*
 * Only the control loop uses the rates. Any loop marks an address that has failed, for longer than its debt
 * can last. An address without a mark has no debt, so any loop may check its passwords.
 */
void guesses_mark(struct guesses *guesses, struct str ip, int64_t now_ms);
bool guesses_is_marked(const struct guesses *guesses, struct str ip, int64_t now_ms);
void guesses_free(struct guesses *guesses);

#endif
