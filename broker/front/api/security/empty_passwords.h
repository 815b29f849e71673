/*
 * empty_passwords.h - refuses a SCRAM login whose credential was made from an empty password.
 *
 * WHY. Clients salt a password themselves, so the controller stores such a credential like any other. Finding
 * out takes milliseconds. So it is done on a background thread, only after a correct proof, and once for each
 * credential and loop.
 *
 * INVARIANTS. A connection that waits for the result is not read, and is not authenticated.
 */
#ifndef BROKER_API_SECURITY_EMPTY_PASSWORDS_H
#define BROKER_API_SECURITY_EMPTY_PASSWORDS_H

#include "broker/front/api/security/sasl_steps.h"

/* The client has proved `credential`. Takes result->token, and ends with sasl_conclude(). */
void empty_passwords_check(struct request *request, const struct scram_credential *credential,
                           struct sasl_result *result);

#endif
