/* sasl.c - what is said by those who have not proved yet who they are, and lines of JAAS. */
#include "broker/base/sasl/sasl.h"
#include "broker/base/sasl/jaas.h"
#include "tests/fuzz/fuzz.h"

static bool find(const struct sasl_door *door, struct str user, enum sasl_mechanism mechanism,
                 struct scram_credential *credential)
{
    (void)door;
    (void)mechanism;
    *credential = (struct scram_credential){.salt_size = 1, .rounds = SCRAM_ROUNDS_MIN};
    return str_is(user, "user");
}

static bool find_token(const struct sasl_door *door, struct str id, enum sasl_mechanism mechanism,
                       struct sasl_token *token)
{
    static const struct scram_credential credential = {.salt_size = 1, .rounds = SCRAM_ROUNDS_MIN};
    (void)door;
    (void)mechanism;
    *token = (struct sasl_token){&credential, STR("owner"), 1};
    return str_is(id, "token");
}

static struct str secret(const struct sasl_door *door)
{
    (void)door;
    return STR("a secret");
}

/* Nobody gets in by chance. */
static void hear_client(const uint8_t *data, size_t size)
{
    struct sasl_door door = {
        .has = {true, true, true}, .find = find, .find_token = find_token, .secret = secret};
    struct sasl *sasl = mem_zalloc(sizeof *sasl);
    struct buf answer = {0};
    const char *fault = NULL;
    map_put_str(&door.passwords, STR("user"), (void *)(uintptr_t) "a password that is not in the corpus");
    sasl->door = &door;
    verify(sasl_begin(sasl, (enum sasl_mechanism)(size ? data[0] % (SASL_SCRAM_512 + 1) : 0)));
    for (size_t at = 1; at < size && !fault; at++) {
        const uint8_t *end = memchr(data + at, 0xff, size - at);
        size_t part = end ? (size_t)(end - data) - at : size - at;
        fault = sasl_hear(sasl, (struct str){(const char *)data + at, (int32_t)part}, STR("nonce"), &answer);
        verify(sasl->state == SASL_TALKING);
        verify(answer.size <= 2 * size + 1024);
        at += part;
    }
    buf_free(&answer);
    sasl_free(sasl);
    map_free(&door.passwords);
}

/* Nor is anybody taken for a broker who knows the password. The usual salt is known: another takes its time.
 */
static void hear_broker(const uint8_t *data, size_t size)
{
    struct scram scram = {.digest = data[0] & 1 ? DIGEST_SHA512 : DIGEST_SHA256, .by_token = data[0] & 2};
    struct scram_memory memory = {.salt = "salt", .salt_size = 4, .rounds = SCRAM_ROUNDS_MIN};
    struct buf said = {0};
    const char *first = (const char *)data + 1, *end = (const char *)data + size,
               *last = memchr(first, 0xff, size - 1);
    scram_say_first(&scram, STR("user"), STR("nonce"), &said);
    if (scram_say_last(&scram, STR("password"), &memory,
                       (struct str){first, (int32_t)((last ? last : end) - first)}, &said) &&
        last)
        verify(!scram_is_genuine(&scram, (struct str){last + 1, (int32_t)(end - last - 1)}));
    verify(said.size <= size + 1024);
    buf_free(&said);
    scram_free(&scram);
}

/* The first byte picks the mechanism; the bytes 0xff stand between the tokens, which both sides hear. */
void fuzz_sasl(const uint8_t *data, size_t size)
{
    hear_client(data, size);
    if (size)
        hear_broker(data, size);
}

void fuzz_jaas(const uint8_t *data, size_t size)
{
    struct jaas jaas;
    struct buf why = {0};
    if (jaas_parse((struct str){(const char *)data, (int32_t)size}, &jaas, &why)) {
        verify(why.size > 0);
    } else {
        verify(jaas.options.count <= size);
        jaas_free(&jaas);
    }
    buf_free(&why);
    /* A credential is read from the metadata, which somebody else may have written. */
    struct scram_credential credential, again;
    if (scram_parse(DIGEST_SHA256, (struct str){(const char *)data, (int32_t)size}, &credential)) {
        struct buf text = {0};
        scram_print(DIGEST_SHA256, &credential, &text);
        verify(scram_parse(DIGEST_SHA256, (struct str){(char *)text.data, (int32_t)text.size}, &again));
        buf_free(&text);
    }
}
