/* scram.c - see scram.h. */
#include "broker/base/sasl/scram.h"

#include "common/config.h"

#include <strings.h>

/* Takes "x=value" off the front, up to the next comma. Null: something else stands there. */
static struct str take(struct str *rest, const char *name)
{
    size_t size = strlen(name);
    if (rest->size < (int32_t)size || memcmp(rest->data, name, size) != 0)
        return STR_NULL;
    struct str value = {rest->data + size, rest->size - (int32_t)size};
    const char *comma = memchr(value.data, ',', (size_t)value.size);
    if (comma)
        value.size = (int32_t)(comma - value.data);
    int32_t used = (int32_t)size + value.size + (comma != NULL);
    *rest = (struct str){rest->data + used, rest->size - used};
    return value;
}

/* ---- credentials ---- */

void scram_derive(enum digest digest, const void *salted_password, size_t size,
                  struct scram_credential *credential)
{
    uint8_t client_key[DIGEST_MAX];
    digest_with(digest, salted_password, size, "Client Key", 10, client_key);
    digest_of(digest, client_key, digest_size(digest), credential->stored_key);
    digest_with(digest, salted_password, size, "Server Key", 10, credential->server_key);
}

void scram_print(enum digest digest, const struct scram_credential *credential, struct buf *out)
{
    buf_printf(out, "salt=");
    buf_put_base64(out, credential->salt, credential->salt_size);
    buf_printf(out, ",stored_key=");
    buf_put_base64(out, credential->stored_key, digest_size(digest));
    buf_printf(out, ",server_key=");
    buf_put_base64(out, credential->server_key, digest_size(digest));
    buf_printf(out, ",iterations=%d", credential->rounds);
}

bool scram_parse(enum digest digest, struct str text, struct scram_credential *credential)
{
    size_t wanted = digest_size(digest), stored, server;
    return base64_read(take(&text, "salt="), credential->salt, SCRAM_SALT_MAX, &credential->salt_size) &&
           base64_read(take(&text, "stored_key="), credential->stored_key, wanted, &stored) &&
           stored == wanted &&
           base64_read(take(&text, "server_key="), credential->server_key, wanted, &server) &&
           server == wanted && item_number(take(&text, "iterations="), &credential->rounds) &&
           credential->rounds > 0 && text.size == 0;
}

void scram_free(struct scram *scram)
{
    buf_free(&scram->said);
    buf_free(&scram->head);
    buf_free(&scram->nonce);
}

/* ---- names: a comma and an equals sign have a meaning of their own ---- */

static bool read_name(struct str text, struct buf *name)
{
    for (int32_t i = 0; i < text.size; i++) {
        bool comma = text.size - i >= 3 && memcmp(text.data + i, "=2C", 3) == 0;
        bool equals = text.size - i >= 3 && memcmp(text.data + i, "=3D", 3) == 0;
        if (text.data[i] == '\0' || (text.data[i] == '=' && !comma && !equals))
            return false;
        buf_put_u8(name, (uint8_t)(comma ? ',' : equals ? '=' : text.data[i]));
        i += comma || equals ? 2 : 0;
    }
    return text.size > 0;
}

static void put_name(struct buf *out, struct str name)
{
    for (int32_t i = 0; i < name.size; i++)
        if (name.data[i] == ',' || name.data[i] == '=')
            buf_printf(out, name.data[i] == ',' ? "=2C" : "=3D");
        else
            buf_put_u8(out, (uint8_t)name.data[i]);
}

/* ---- the broker's side ---- */

/* What may follow a nonce. Of all that there is, one thing means something here. */
static void read_extensions(struct scram *scram, struct str rest)
{
    while (rest.size > 0) {
        struct str value = take(&rest, "tokenauth=");
        if (value.size < 0)
            take(&rest, "");
        else
            scram->by_token = value.size == 4 && strncasecmp(value.data, "true", 4) == 0;
    }
}

bool scram_hear_first(struct scram *scram, struct str message, struct buf *user)
{
    /* "n,,": no keys of the connection below are part of the proof; "y": the client would have had some. */
    struct str rest = message, flag = take(&rest, ""), other = take(&rest, "");
    if ((!str_is(flag, "n") && !str_is(flag, "y")) || other.size < 0)
        return false;
    buf_put_base64(&scram->head, message.data, (size_t)(message.size - rest.size));
    buf_put_str(&scram->said, rest);
    struct str name = take(&rest, "n="), nonce = take(&rest, "r=");
    size_t begin = user->size;
    if (nonce.size <= 0 || !read_name(name, user))
        return false;
    buf_put_str(&scram->nonce, nonce);
    read_extensions(scram, rest);
    /* Who wants to act for somebody else has to be a better-known friend. */
    struct buf wanted = {0};
    bool same =
        other.size == 0 || (read_name(take(&other, "a="), &wanted) && wanted.size == user->size - begin &&
                            memcmp(wanted.data, user->data + begin, wanted.size) == 0);
    buf_free(&wanted);
    return same;
}

void scram_answer_first(struct scram *scram, struct str nonce, struct buf *answer)
{
    size_t begin = answer->size;
    buf_put_str(&scram->nonce, nonce);
    buf_printf(answer, "r=%.*s,s=", STR_ARG(buf_text(&scram->nonce)));
    buf_put_base64(answer, scram->credential.salt, scram->credential.salt_size);
    buf_printf(answer, ",i=%d", scram->credential.rounds);
    buf_put_u8(&scram->said, ',');
    buf_put(&scram->said, answer->data + begin, answer->size - begin);
    buf_put_u8(&scram->said, ',');
}

/* The last message without its proof, which is the last thing in it. */
static struct str without_proof(struct str message, struct str *proof)
{
    int32_t at = message.size;
    while (at > 0 && message.data[at - 1] != ',')
        at--;
    struct str rest = {message.data + at, message.size - at};
    *proof = take(&rest, "p=");
    return (struct str){message.data, at > 0 ? at - 1 : 0};
}

/* Older versions of librdkafka repeat their part of it in front. */
static bool ends_with(struct str text, struct str end)
{
    return text.size >= end.size && memcmp(text.data + text.size - end.size, end.data, (size_t)end.size) == 0;
}

bool scram_hear_last(struct scram *scram, struct str message, struct buf *answer)
{
    size_t size = digest_size(scram->digest), got;
    uint8_t key[DIGEST_MAX], signature[DIGEST_MAX];
    struct str proof, rest = without_proof(message, &proof);
    buf_put_str(&scram->said, rest);
    if (!str_eq(take(&rest, "c="), buf_text(&scram->head)) ||
        !ends_with(take(&rest, "r="), buf_text(&scram->nonce)) || !base64_read(proof, key, size, &got) ||
        got != size)
        return false;
    digest_with(scram->digest, scram->credential.stored_key, size, scram->said.data, scram->said.size,
                signature);
    for (size_t i = 0; i < size; i++)
        key[i] ^= signature[i];
    digest_of(scram->digest, key, size, signature);
    if (!secret_eq(signature, scram->credential.stored_key, size))
        return false;
    digest_with(scram->digest, scram->credential.server_key, size, scram->said.data, scram->said.size,
                signature);
    buf_printf(answer, "v=");
    buf_put_base64(answer, signature, size);
    return true;
}

/* ---- the client's side ---- */

void scram_say_first(struct scram *scram, struct str user, struct str nonce, struct buf *message)
{
    buf_put_str(&scram->nonce, nonce);
    buf_printf(&scram->said, "n=");
    put_name(&scram->said, user);
    buf_printf(&scram->said, ",r=%.*s%s", STR_ARG(buf_text(&scram->nonce)),
               scram->by_token ? ",tokenauth=true" : "");
    buf_printf(message, "n,,%.*s", STR_ARG(buf_text(&scram->said)));
}

static const uint8_t *stretch(enum digest digest, struct str password, const struct scram_credential *asked,
                              struct scram_memory *memory)
{
    bool same = memory->rounds == asked->rounds && memory->salt_size == asked->salt_size &&
                memcmp(memory->salt, asked->salt, asked->salt_size) == 0;
    if (!same) {
        digest_slowly(digest, password, asked->salt, asked->salt_size, asked->rounds,
                      memory->salted_password);
        memcpy(memory->salt, asked->salt, asked->salt_size);
        memory->salt_size = asked->salt_size;
        memory->rounds = asked->rounds;
    }
    return memory->salted_password;
}

bool scram_say_last(struct scram *scram, struct str password, struct scram_memory *memory, struct str answer,
                    struct buf *message)
{
    size_t size = digest_size(scram->digest);
    struct str rest = answer, nonce = take(&rest, "r="), salt = take(&rest, "s=");
    struct scram_credential *credential = &scram->credential;
    uint8_t key[DIGEST_MAX], proof[DIGEST_MAX];
    /* A broker that asks for a million rounds only wants our time. */
    if (nonce.size <= (int32_t)scram->nonce.size ||
        memcmp(nonce.data, scram->nonce.data, scram->nonce.size) != 0 ||
        !base64_read(salt, credential->salt, SCRAM_SALT_MAX, &credential->salt_size) ||
        !item_number(take(&rest, "i="), &credential->rounds) || credential->rounds < SCRAM_ROUNDS_MIN ||
        credential->rounds > SCRAM_ROUNDS_MAX)
        return false;
    const uint8_t *salted = stretch(scram->digest, password, credential, memory);
    scram_derive(scram->digest, salted, size, credential);
    size_t begin = message->size;
    buf_printf(message, "c=biws,r=%.*s", STR_ARG(nonce));
    buf_printf(&scram->said, ",%.*s,", STR_ARG(answer));
    buf_put(&scram->said, message->data + begin, message->size - begin);
    digest_with(scram->digest, credential->stored_key, size, scram->said.data, scram->said.size, proof);
    digest_with(scram->digest, salted, size, "Client Key", 10, key);
    for (size_t i = 0; i < size; i++)
        proof[i] ^= key[i];
    digest_with(scram->digest, credential->server_key, size, scram->said.data, scram->said.size,
                scram->signature);
    scram->proved = true;
    buf_printf(message, ",p=");
    buf_put_base64(message, proof, size);
    return true;
}

bool scram_is_genuine(const struct scram *scram, struct str answer)
{
    size_t size = digest_size(scram->digest), got;
    uint8_t signature[DIGEST_MAX];
    return base64_read(take(&answer, "v="), signature, size, &got) && got == size &&
           secret_eq(signature, scram->signature, size);
}
