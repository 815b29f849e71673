/* sasl.c - see sasl.h. */
#include "broker/base/sasl/sasl.h"

#include "broker/base/sasl/provider.h"

const char *const sasl_names[SASL_MECHANISMS] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER",
                                                 "GSSAPI"};

int sasl_find(struct str name)
{
    for (int i = 0; i < SASL_MECHANISMS; i++)
        if (str_is(name, sasl_names[i]))
            return i;
    return -1;
}

int sasl_find_any_case(struct str name)
{
    for (int i = 0; i < SASL_MECHANISMS; i++)
        if (str_is_any_case(name, sasl_names[i]))
            return i;
    return -1;
}

void sasl_end_exchange(struct sasl *sasl)
{
    struct sasl_exchange *exchange = sasl->exchange;
    sasl->exchange = NULL;
    if (exchange)
        exchange->close(exchange);
}

static void end_talk(struct sasl *sasl)
{
    sasl_end_exchange(sasl);
    if (sasl->scram)
        scram_free(sasl->scram);
    mem_free(sasl->scram);
    sasl->scram = NULL;
}

bool sasl_begin(struct sasl *sasl, enum sasl_mechanism mechanism)
{
    if (!sasl->door->has[mechanism] || (sasl->known_once && mechanism != sasl->mechanism))
        return false;
    end_talk(sasl);
    sasl->mechanism = mechanism;
    sasl->state = SASL_TALKING;
    sasl->user.size = 0;
    sasl->by_token = false;
    sasl->session_ms = sasl->door->session_ms[mechanism];
    return true;
}

/* "For whom NUL user NUL password" (RFC 4616). */
static const char *hear_plain(struct sasl *sasl, struct str token)
{
    struct str parts[3];
    int count = 0;
    for (int32_t at = 0; at <= token.size; count++) {
        const char *begin = token.data + at, *end = memchr(begin, '\0', (size_t)(token.size - at));
        int32_t size = end ? (int32_t)(end - begin) : token.size - at;
        if (count < 3)
            parts[count] = (struct str){begin, size};
        at += size + 1;
    }
    if (count != 3)
        return "Invalid SASL/PLAIN response: expected 3 tokens";
    if (parts[1].size == 0 || parts[2].size == 0)
        return parts[1].size == 0 ? "Authentication failed: username not specified"
                                  : "Authentication failed: password not specified";
    buf_put(&sasl->user, parts[1].data, (size_t)parts[1].size); /* For the log, if it fails. */
    const char *password = map_get_str(&sasl->door->passwords, parts[1]);
    if (!secret_is(parts[2], password ? password : "") || !password)
        return "Authentication failed: Invalid username or password";
    if (parts[0].size > 0 && !str_eq(parts[0], parts[1]))
        return "Authentication failed: Client requested an authorization id that is different from username";
    sasl->state = SASL_KNOWN;
    return NULL;
}

/* Kafka's tools make salts of small letters and digits, mostly 25 of them and often 26; ours of any bytes. */
static const char letters[] = "0123456789abcdefghijklmnopqrstuvwxyz";
enum { LETTER_COUNT = sizeof letters - 1 };

static bool is_text(const struct scram_credential *credential)
{
    size_t i = 0;
    while (i < credential->salt_size && memchr(letters, credential->salt[i], LETTER_COUNT))
        i++;
    return credential->salt_size > 0 && i == credential->salt_size;
}

void sasl_make_up(struct str secret, struct str user, enum sasl_mechanism mechanism, bool by_token,
                  struct scram_credential *credential)
{
    const struct scram_credential other = *credential;
    bool any = other.salt_size > 0, text = is_text(&other);
    uint8_t bytes[2][DIGEST_MAX];
    /* Not from the other one's keys, though all brokers have them: who sees the result could try passwords.
     */
    digest_with(DIGEST_SHA512, secret.data, (size_t)secret.size, user.data, (size_t)user.size, bytes[0]);
    const uint8_t use[] = {(uint8_t)mechanism, by_token}; /* Real salts of one name have nothing in common. */
    digest_with(DIGEST_SHA512, bytes[0], sizeof bytes[0], use, sizeof use, bytes[1]);
    *credential = (struct scram_credential){.salt_size = any ? other.salt_size : SCRAM_SALT,
                                            .rounds = any ? other.rounds : SCRAM_ROUNDS_MIN};
    if (text)
        credential->salt_size = 25 + (bytes[1][DIGEST_MAX - 1] > 148);
    for (size_t i = 0; i < credential->salt_size; i++) {
        uint8_t byte = bytes[1][i % DIGEST_MAX];
        credential->salt[i] = text ? (uint8_t)letters[byte % LETTER_COUNT] : byte;
    }
    memcpy(credential->stored_key, bytes[0], sizeof bytes[0]); /* Nobody can give a proof for it. */
}

static bool find_token(struct sasl *sasl, struct str id, struct scram_credential *credential)
{
    struct sasl_token token;
    if (!sasl->door->find_token || !sasl->door->find_token(sasl->door, id, sasl->mechanism, &token))
        return false;
    *credential = *token.credential;
    sasl->by_token = true;
    if (sasl->session_ms <= 0 || token.left_ms < sasl->session_ms)
        sasl->session_ms = token.left_ms;
    sasl->user.size = 0;
    buf_put(&sasl->user, token.owner.data, (size_t)token.owner.size);
    return true;
}

static bool hear_scram(struct sasl *sasl, struct str token, struct str nonce, struct buf *answer)
{
    enum { MESSAGE_MAX = 8192 }; /* It is kept until the next one comes. */
    if (token.size > MESSAGE_MAX)
        return false;
    if (sasl->scram) {
        if (!scram_hear_last(sasl->scram, token, answer))
            return false;
        sasl->state = SASL_KNOWN;
        return true;
    }
    sasl->scram = mem_zalloc(sizeof *sasl->scram);
    sasl->scram->digest = sasl_digest(sasl->mechanism);
    if (!scram_hear_first(sasl->scram, token, &sasl->user))
        return false;
    struct str user = {(char *)sasl->user.data, (int32_t)sasl->user.size};
    struct scram_credential *credential = &sasl->scram->credential;
    if (!(sasl->scram->by_token ? find_token(sasl, user, credential)
                                : sasl->door->find(sasl->door, user, sasl->mechanism, credential)))
        sasl_make_up(sasl->door->secret(sasl->door), user, sasl->mechanism, sasl->scram->by_token,
                     credential);
    scram_answer_first(sasl->scram, nonce, answer);
    return true;
}

const char *sasl_hear(struct sasl *sasl, struct str token, struct str nonce, struct buf *answer)
{
    verify(sasl->state == SASL_TALKING);
    verify(!sasl_has_provider(sasl->mechanism));
    const char *fault = NULL;
    if (str_empty(token)) /* There may be no text at all. */
        token = STR("");
    if (sasl->mechanism == SASL_PLAIN)
        fault = hear_plain(sasl, token);
    else if (!hear_scram(sasl, token, nonce, answer))
        fault = sasl->mechanism == SASL_SCRAM_256 ? "Authentication failed during authentication due to "
                                                    "invalid credentials with SASL mechanism "
                                                    "SCRAM-SHA-256"
                                                  : "Authentication failed during authentication due to "
                                                    "invalid credentials with SASL mechanism "
                                                    "SCRAM-SHA-512";
    if (fault || sasl->state == SASL_KNOWN)
        end_talk(sasl);
    return fault;
}

void sasl_free(struct sasl *sasl)
{
    if (!sasl)
        return;
    end_talk(sasl);
    buf_free(&sasl->user);
    user_groups_free(&sasl->groups);
    mem_free(sasl->refusal);
    mem_free(sasl);
}
