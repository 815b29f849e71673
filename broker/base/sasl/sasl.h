/*
 * sasl.h - who comes by a listener that asks for a password: PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512.
 * OAUTHBEARER and GSSAPI pass the same states, with the steps of provider.h.
 *
 *     NEW --SaslHandshake--> TALKING --tokens--> KNOWN --SaslHandshake--> TALKING ... (KIP-368)
 *
 * Whoever fails on the way has to go. PURE: passwords, credentials and random bytes come from the owner.
 */
#ifndef BROKER_SASL_SASL_H
#define BROKER_SASL_SASL_H

#include "broker/base/sasl/guesses.h"
#include "broker/base/sasl/scram.h"
#include "common/map.h"
#include "common/user_groups.h"

struct request;
struct sasl_exchange;
struct sasl_provider;

enum sasl_mechanism {
    SASL_PLAIN,
    SASL_SCRAM_256,
    SASL_SCRAM_512,
    SASL_OAUTHBEARER,
    SASL_GSSAPI,
    SASL_MECHANISMS
};
extern const char *const sasl_names[SASL_MECHANISMS];
int sasl_find(struct str name);          /* -1: there is none of this name here. */
int sasl_find_any_case(struct str name); /* The same, for a name in a config. */

#define SASL_NAMES_TEXT "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI"

static inline bool sasl_is_scram(int mechanism)
{
    return mechanism == SASL_SCRAM_256 || mechanism == SASL_SCRAM_512;
}

static inline bool sasl_has_provider(int mechanism)
{
    return mechanism == SASL_OAUTHBEARER || mechanism == SASL_GSSAPI;
}

static inline enum digest sasl_digest(enum sasl_mechanism mechanism)
{
    return mechanism == SASL_SCRAM_512 ? DIGEST_SHA512 : DIGEST_SHA256;
}

/* What a delegation token is good for (KIP-48). */
struct sasl_token {
    const struct scram_credential *credential;
    struct str owner; /* As whom he comes who has it... */
    int64_t left_ms;  /* ...and for how long. */
};

/* As whom the cluster's own nodes come. */
struct sasl_node {
    char *user, *password;
    struct scram_credential credential; /* For the salt that he was told last; all zero: nobody has asked. */
    bool warned;                        /* The log has reported that this user has no stored credential. */
};

/* What a listener asks of everybody who comes by it. */
struct sasl_door {
    bool has[SASL_MECHANISMS];
    int64_t session_ms[SASL_MECHANISMS];      /* connections.max.reauth.ms; 0: as long as the connection. */
    struct map passwords;                     /* Of PLAIN: user -> char *. */
    struct sasl_node *nodes[SASL_MECHANISMS]; /* Of SCRAM; NULL: it is not said. */
    uint8_t own_secret[32];                   /* Until there is one for the whole cluster. */
    struct sasl_provider *providers[SASL_MECHANISMS]; /* Of those that it has with sasl_has_provider(). */
    struct guesses guesses;
    void *owner;
    /* Makes up the salt of users that nobody has heard of. If brokers had different ones, he who asks two of
     * them would know. */
    struct str (*secret)(const struct sasl_door *door);
    /* false: there is none of this name, and `credential` is that of anybody else, so that one can be made up
     * which looks like it; all zero: there is nobody. */
    bool (*find)(const struct sasl_door *door, struct str user, enum sasl_mechanism mechanism,
                 struct scram_credential *credential);
    /* NULL: there are no tokens. */
    bool (*find_token)(const struct sasl_door *door, struct str id, enum sasl_mechanism mechanism,
                       struct sasl_token *token);
};

/*
 * What cannot be told from the credential of a real user, but for the proof: always the same salt for the
 * same name, of the kind that others have, and as many rounds. `credential` is that of somebody else, or all
 * zero.
 */
void sasl_make_up(struct str secret, struct str user, enum sasl_mechanism mechanism, bool by_token,
                  struct scram_credential *credential);

enum sasl_state { SASL_NEW, SASL_TALKING, SASL_KNOWN };

/* One connection. */
struct sasl {
    const struct sasl_door *door;
    enum sasl_state state;
    enum sasl_mechanism mechanism;
    bool known_once; /* He proves again who he is, and has to be the same. */
    bool bare;       /* Tokens come without a request around them: SaslHandshake was of version 0. */
    int steps;       /* Requests for which he has got more time. */
    struct scram *scram;
    struct sasl_exchange *exchange; /* With a provider, from the first token to the last. */
    struct request *waiting;        /* For a step of the exchange. */
    char *refusal;                  /* The error message that follows an error challenge. */
    struct buf user;                /* Whom he claims to be. */
    struct user_groups groups;      /* Owned. A provider has named them, and the login has yet to end. */
    bool by_token;                  /* He proves it by a delegation token. */
    int64_t session_ms;             /* How long this proof holds; 0: as long as the connection. */
    int64_t begun_ms;               /* When he said whom he claims to be. A token's time runs from then. */
    int64_t end_ms;                 /* Of his session; INT64_MAX: it has none. */
};

/* false: this listener does not have the mechanism, or he used another one before. */
bool sasl_begin(struct sasl *sasl, enum sasl_mechanism mechanism);
/*
 * Hears a token and appends the answer to it. NULL: good, and `state` tells whether he is known now.
 * Otherwise it is over, and this is what he may hear about it: never whether there is such a user.
 */
const char *sasl_hear(struct sasl *sasl, struct str token, struct str nonce, struct buf *answer);
void sasl_end_exchange(struct sasl *sasl); /* If there is one. */
void sasl_free(struct sasl *sasl);

#endif
