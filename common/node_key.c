/* node_key.c - see node_key.h. */
#include "common/node_key.h"

enum { PUBLIC_POS = 4, SIGNATURE_POS = PUBLIC_POS + ED25519_KEY_SIZE };
enum { VERSION_POS = 6, VERSION_MASK = 0xf0, VERSION_8 = 0x80, HAS_KEY = 0x08 };

struct uuid incarnation_without_key(const uint8_t random[16])
{
    struct uuid id = uuid_make(random);
    id.bytes[VERSION_POS] = (uint8_t)((id.bytes[VERSION_POS] & ~(VERSION_MASK | HAS_KEY)) | VERSION_8);
    return id;
}

bool incarnation_predates_keys(struct uuid incarnation)
{
    return (incarnation.bytes[VERSION_POS] & VERSION_MASK) != VERSION_8;
}

bool incarnation_has_key(struct uuid incarnation)
{
    return !incarnation_predates_keys(incarnation) && (incarnation.bytes[VERSION_POS] & HAS_KEY);
}

static struct uuid incarnation_of(const uint8_t public_key[ED25519_KEY_SIZE])
{
    uint8_t digest[DIGEST_MAX];
    digest_of(DIGEST_SHA256, public_key, ED25519_KEY_SIZE, digest);

    struct uuid id = incarnation_without_key(digest);
    id.bytes[VERSION_POS] |= HAS_KEY;
    return id;
}

struct uuid node_key_init(struct node_key *key, int32_t node_id, const uint8_t random[16])
{
    uint8_t digest[DIGEST_MAX];
    digest_of(DIGEST_SHA256, random, 16, digest);
    memcpy(key->secret, digest, ED25519_KEY_SIZE);
    key->node_id = node_id;

    ed25519_public_key(key->secret, key->public_key);
    return incarnation_of(key->public_key);
}

void node_key_sign(const struct node_key *key, const struct buf *message, uint8_t proof[NODE_PROOF_SIZE])
{
    put_be32(proof, (uint32_t)key->node_id);
    memcpy(proof + PUBLIC_POS, key->public_key, ED25519_KEY_SIZE);
    ed25519_sign(key->secret, message, proof + SIGNATURE_POS);
}

struct node_signer node_proof_signer(const uint8_t proof[NODE_PROOF_SIZE])
{
    return (struct node_signer){(int32_t)get_be32(proof), incarnation_of(proof + PUBLIC_POS)};
}

bool node_proof_is_valid(const uint8_t proof[NODE_PROOF_SIZE], const struct buf *message)
{
    return ed25519_is_valid(proof + PUBLIC_POS, message, proof + SIGNATURE_POS);
}
