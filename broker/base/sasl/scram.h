/*
 * scram.h - proving that one knows a password without telling it (RFC 5802, RFC 7677), both sides of it.
 *
 * The broker keeps a credential, from which the password does not follow. Names that nobody has get as far as
 * others, and are refused at the same place.
 *
 * PURE: random bytes come from the caller.
 */
#ifndef BROKER_SASL_SCRAM_H
#define BROKER_SASL_SCRAM_H

#include "common/crypto.h"

enum {
    SCRAM_SALT_MAX = 128,
    SCRAM_SALT = 24,      /* Of those that are made here. */
    SCRAM_USER_MAX = 250, /* Characters of a name. */
    SCRAM_ROUNDS_MIN = 4096,
    SCRAM_ROUNDS_MAX = 16384,
};

struct scram_credential {
    uint8_t salt[SCRAM_SALT_MAX];
    size_t salt_size;
    int32_t rounds;
    uint8_t stored_key[DIGEST_MAX], server_key[DIGEST_MAX];
};

/* From what PBKDF2 makes of a password; salt and rounds are the caller's to fill in. */
void scram_derive(enum digest digest, const void *salted_password, size_t size,
                  struct scram_credential *credential);
/* "salt=...,stored_key=...,server_key=...,iterations=4096", as the metadata has it. */
void scram_print(enum digest digest, const struct scram_credential *credential, struct buf *out);
bool scram_parse(enum digest digest, struct str text, struct scram_credential *credential);

/* One conversation, on either side. Everything that was said in it counts in the end. */
struct scram {
    enum digest digest;
    struct scram_credential credential; /* The broker's. */
    struct buf said;                    /* Up to the last message, without the first one's head. */
    struct buf head;                    /* That head, in base64. */
    struct buf nonce;
    bool by_token; /* The name is the id of a delegation token (KIP-48). On the client's side set it first. */
    uint8_t signature[DIGEST_MAX]; /* What the client expects the broker to know... */
    bool proved;                   /* ...now that he has said his last. */
};

void scram_free(struct scram *scram);

/* A `nonce` is what makes this conversation unlike all others: printable, and without a comma. */

/* ---- the broker's side. false: the client is mistaken or lies; nothing is to follow. ---- */

/* Appends the user's name. */
bool scram_hear_first(struct scram *scram, struct str message, struct buf *user);
/* For the credential in `scram`. */
void scram_answer_first(struct scram *scram, struct str nonce, struct buf *answer);
bool scram_hear_last(struct scram *scram, struct str message, struct buf *answer);

/* ---- the client's side. false: the broker is not the one that knows this user, or makes no sense. ---- */

/* What PBKDF2 yielded the last time: it is meant to be slow. */
struct scram_memory {
    uint8_t salt[SCRAM_SALT_MAX];
    size_t salt_size;
    int32_t rounds;
    uint8_t salted_password[DIGEST_MAX];
};

void scram_say_first(struct scram *scram, struct str user, struct str nonce, struct buf *message);
bool scram_say_last(struct scram *scram, struct str password, struct scram_memory *memory, struct str answer,
                    struct buf *message);
bool scram_is_genuine(const struct scram *scram, struct str answer);

#endif
