/*
 * users.h - which SCRAM credentials a change of a user touches, and its requests.
 *
 * WHY. A user has a credential for each mechanism, and any of them logs in. So a change that names no
 * mechanism must leave none with the old password. One request may name a user only once, so each mechanism
 * takes a request of its own.
 *
 * The nodes may log in to each other as a user. Before a change that is not forced, a front end sends
 * users_lockout_request() to each live broker, and refuses if users_locks_out() holds for any response.
 *
 * PURE. Salts come from the caller.
 */
#ifndef BROKER_OPERATIONS_USERS_H
#define BROKER_OPERATIONS_USERS_H

#include "broker/base/sasl/sasl.h"
#include "messages.h"

enum { USER_MECHANISMS = 2, USER_PASSWORD_MAX = 4096 };

struct user_credential {
    enum sasl_mechanism mechanism;
    int32_t iterations; /* With 0, the credential is deleted. */
    uint8_t salt[SCRAM_SALT], salted[DIGEST_MAX];
};

#define USERS_LOCKOUT                                                                                \
    "the nodes log in to each other as this user, and the change would lock them out, also after a " \
    "restart; first give them another user, or force the change"

struct user_plan {
    int count;
    struct user_credential credentials[USER_MECHANISMS];
    struct user_credential probe; /* Lets a broker compare a new password with its own. Salt it like those. */
};

/* Converts the number that Kafka's requests have for a mechanism. */
enum sasl_mechanism users_mechanism_of(int8_t number);
/* Returns why a password cannot be stored, or NULL. */
const char *users_check_password(struct str password);

/* Plans a change of the named credential, or of all if the name is null. Returns false for an unknown name.
 */
bool users_plan(struct user_plan *plan, struct str mechanism, int32_t iterations);
/* A null user asks for all. */
const struct describe_user_scram_credentials_request *users_describe_request(struct arena *arena,
                                                                             struct str user);
/* Whether the response to that request leaves it possible that the user has such a credential. */
bool users_may_have(const struct describe_user_scram_credentials_response *response,
                    enum sasl_mechanism mechanism);

/* The request borrows the name and the plan. */
const struct describe_user_scram_credentials_request *
users_lockout_request(struct arena *arena, struct str user, const struct user_plan *plan);
/* The response may be NULL. */
bool users_locks_out(const struct describe_user_scram_credentials_response *response,
                     const struct user_plan *plan);

/* Takes milliseconds. The credential has its salt, and the password has passed the check. */
void users_salt(struct user_credential *credential, struct str password);
/* The request borrows the name and the credentials. */
const struct alter_user_scram_credentials_request *
users_request(struct arena *arena, struct str user, const struct user_credential *credentials, int count);

/*
 * Returns the index of the one among the errors of a plan's requests that stands for the whole change. A
 * credential that was not found is an error only if none was.
 */
int users_deciding_result(const int16_t *errors, int count);

#endif
