/*
 * node_key.h - the key by which a process proves that it is a node of the cluster.
 *
 * WHY. A principal does not tell a node from a client, and a secret that all nodes share would be on their
 * disks and in backups. So a process signs with an Ed25519 key that exists only in its memory. Its
 * incarnation id is a digest of the public key, so its registration tells every node which key to accept.
 *
 * An incarnation id is a UUID of version 8, with one bit that says whether there is a key. Older releases
 * have version 4. A proof is the node id, the public key and the signature.
 *
 * PURE.
 */
#ifndef COMMON_NODE_KEY_H
#define COMMON_NODE_KEY_H

#include "common/crypto.h"
#include "common/uuid.h"

enum { NODE_PROOF_SIZE = 4 + ED25519_KEY_SIZE + ED25519_SIGNATURE_SIZE };

struct node_key {
    int32_t node_id;
    uint8_t secret[ED25519_KEY_SIZE], public_key[ED25519_KEY_SIZE];
};

struct node_signer {
    int32_t node_id;
    struct uuid incarnation;
};

/* Returns the incarnation id. `random` must be used for nothing else. */
struct uuid node_key_init(struct node_key *key, int32_t node_id, const uint8_t random[16]);
struct uuid incarnation_without_key(const uint8_t random[16]);
bool incarnation_has_key(struct uuid incarnation);
bool incarnation_predates_keys(struct uuid incarnation);

/* A message begins with its purpose, so that a proof is of no use for another one. */
void node_key_sign(const struct node_key *key, const struct buf *message, uint8_t proof[NODE_PROOF_SIZE]);
/* Anybody can make a valid proof with a key of its own. The caller looks up the signer in the metadata. */
struct node_signer node_proof_signer(const uint8_t proof[NODE_PROOF_SIZE]);
bool node_proof_is_valid(const uint8_t proof[NODE_PROOF_SIZE], const struct buf *message);

#endif
