/* sasl_test.c - proofs by password: the numbers of the RFCs, and what liars try. */
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/sasl.h"

#include <criterion/criterion.h>

/* RFC 7677, section 3. */
#define CLIENT_NONCE "rOprNGfwEbeRWgbNEkqO"
#define SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define FIRST "n,,n=user,r=" CLIENT_NONCE
#define ANSWER "r=" CLIENT_NONCE SERVER_NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
#define LAST "c=biws,r=" CLIENT_NONCE SERVER_NONCE ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
#define VERDICT "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="

static bool says(struct buf *buf, const char *text)
{
    bool same = str_is((struct str){(char *)buf->data, (int32_t)buf->size}, text);
    buf->size = 0;
    return same;
}

static void make_credential(enum digest digest, struct str password, struct scram_credential *credential)
{
    uint8_t salted[DIGEST_MAX];
    *credential = (struct scram_credential){.rounds = 4096};
    cr_assert(base64_read(STR("W22ZaJ0SNY7soEsUEjb6gQ=="), credential->salt, SCRAM_SALT_MAX,
                          &credential->salt_size));
    digest_slowly(digest, password, credential->salt, credential->salt_size, credential->rounds, salted);
    scram_derive(digest, salted, digest_size(digest), credential);
}

Test(scram, client_and_broker_say_what_the_rfc_says)
{
    struct scram client = {0}, broker = {0};
    struct scram_memory memory = {0};
    struct buf said = {0};
    scram_say_first(&client, STR("user"), STR(CLIENT_NONCE), &said);
    cr_expect(says(&said, FIRST));
    cr_expect(scram_hear_first(&broker, STR(FIRST), &said) && says(&said, "user"));
    make_credential(DIGEST_SHA256, STR("pencil"), &broker.credential);
    scram_answer_first(&broker, STR(SERVER_NONCE), &said);
    cr_expect(says(&said, ANSWER));
    cr_expect(scram_say_last(&client, STR("pencil"), &memory, STR(ANSWER), &said) && says(&said, LAST));
    cr_expect(scram_hear_last(&broker, STR(LAST), &said) && says(&said, VERDICT));
    cr_expect(scram_is_genuine(&client, STR(VERDICT)));
    cr_expect(!scram_is_genuine(&client, STR("v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")));
    scram_free(&client);
    scram_free(&broker);
    buf_free(&said);
}

/* A broker with one user by each mechanism. */
static bool find(const struct sasl_door *door, struct str user, enum sasl_mechanism mechanism,
                 struct scram_credential *credential)
{
    (void)door;
    make_credential(sasl_digest(mechanism), STR("secret"), credential);
    return str_is(user, "a,b=c");
}

/* And a token, whose password is that of the user. */
static bool find_token(const struct sasl_door *door, struct str id, enum sasl_mechanism mechanism,
                       struct sasl_token *token)
{
    static struct scram_credential credential;
    if (!str_is(id, "token") || !find(door, STR("a,b=c"), mechanism, &credential))
        return false;
    *token = (struct sasl_token){&credential, STR("owner"), 500};
    return true;
}

static struct str secret(const struct sasl_door *door)
{
    (void)door;
    return STR("a secret");
}

static struct sasl_door open_door(void)
{
    struct sasl_door door = {.has = {true, false, true}, .find = find, .secret = secret};
    map_put_str(&door.passwords, STR("a"), (void *)(uintptr_t) "secret");
    return door;
}

/* true: he got in. `answer` has what the broker said last. */
static bool talk(struct sasl *sasl, struct str user, struct str password, struct buf *answer)
{
    struct scram client = {.digest = DIGEST_SHA512};
    struct scram_memory memory = {0};
    struct buf said = {0};
    scram_say_first(&client, user, STR("here"), &said);
    bool good = !sasl_hear(sasl, (struct str){(char *)said.data, (int32_t)said.size}, STR("there"), answer);
    cr_assert(good, "whoever comes is heard to the end");
    said.size = 0;
    cr_assert(scram_say_last(&client, password, &memory,
                             (struct str){(char *)answer->data, (int32_t)answer->size}, &said));
    answer->size = 0;
    good = !sasl_hear(sasl, (struct str){(char *)said.data, (int32_t)said.size}, STR("?"), answer);
    cr_expect_eq(good, sasl->state == SASL_KNOWN);
    cr_expect(!good || scram_is_genuine(&client, (struct str){(char *)answer->data, (int32_t)answer->size}));
    scram_free(&client);
    buf_free(&said);
    return good;
}

Test(sasl, lets_in_who_knows_the_password)
{
    const struct {
        struct str user, password;
        bool good;
    } cases[] = {{STR("a,b=c"), STR("secret"), true},
                 {STR("a,b=c"), STR("Secret"), false},
                 {STR("a,b=c"), STR(""), false},
                 {STR("nobody"), STR("secret"), false}};
    struct sasl_door door = open_door();
    for (size_t i = 0; i < countof(cases); i++) {
        struct sasl *sasl = mem_zalloc(sizeof *sasl);
        struct buf answer = {0};
        sasl->door = &door;
        cr_assert(sasl_begin(sasl, SASL_SCRAM_512));
        cr_expect_eq(talk(sasl, cases[i].user, cases[i].password, &answer), cases[i].good);
        cr_expect(!cases[i].good || says(&sasl->user, "a,b=c"));
        cr_expect(!sasl_begin(sasl, SASL_SCRAM_256), "a mechanism that is not open");
        buf_free(&answer);
        sasl_free(sasl);
    }
    map_free(&door.passwords);
}

/* What somebody hears who only gives a name, from the salt on. */
static struct str ask_for_salt(const struct sasl_door *door, const char *first, struct buf *answer)
{
    struct sasl *sasl = mem_zalloc(sizeof *sasl);
    sasl->door = door;
    answer->size = 0;
    cr_assert(sasl_begin(sasl, SASL_SCRAM_512));
    cr_assert_null(sasl_hear(sasl, str_of(first), STR("there"), answer));
    sasl_free(sasl);
    buf_put_u8(answer, 0);
    return str_of(strstr((char *)answer->data, ",s="));
}

Test(sasl, nobody_can_be_told_from_somebody)
{
    struct sasl_door door = open_door();
    struct buf real = {0}, nobody = {0}, again = {0};
    struct str salt = ask_for_salt(&door, "n,,n=a=2Cb=3Dc,r=x", &real);
    struct str made_up = ask_for_salt(&door, "n,,n=nobody,r=x", &nobody);
    cr_expect_eq(salt.size, made_up.size, "%s and %s", salt.data, made_up.data);
    cr_expect(text_ends_with(made_up.data, ",i=4096") && !str_eq(salt, made_up));
    cr_expect(str_eq(ask_for_salt(&door, "n,,n=nobody,r=x", &again), made_up));
    cr_expect(!str_eq(ask_for_salt(&door, "n,,n=nobody2,r=x", &again), made_up));
    cr_expect(!str_eq(ask_for_salt(&door, "n,,n=nobody,r=x,tokenauth=true", &again), made_up));
    buf_free(&real);
    buf_free(&nobody);
    buf_free(&again);
    map_free(&door.passwords);
}

static bool comes_by_token(struct sasl *sasl, const char *first)
{
    struct scram client = {.digest = DIGEST_SHA512};
    struct scram_memory memory = {0};
    struct buf said = {0}, answer = {0};
    cr_assert(sasl_begin(sasl, SASL_SCRAM_512));
    cr_assert_null(sasl_hear(sasl, str_of(first), STR("there"), &answer));
    buf_put(&client.said, first + 3, strlen(first) - 3);
    buf_put(&client.nonce, "here", 4);
    cr_assert(scram_say_last(&client, STR("secret"), &memory,
                             (struct str){(char *)answer.data, (int32_t)answer.size}, &said));
    bool good = !sasl_hear(sasl, (struct str){(char *)said.data, (int32_t)said.size}, STR("?"), &answer);
    scram_free(&client);
    buf_free(&said);
    buf_free(&answer);
    return good;
}

Test(sasl, tokens_speak_for_their_owners)
{
    struct sasl_door door = open_door();
    struct sasl *sasl = mem_zalloc(sizeof *sasl);
    sasl->door = &door;
    cr_expect_not(comes_by_token(sasl, "n,,n=token,r=here,tokenauth=true"), "there are no tokens");
    door.find_token = find_token;
    cr_expect(comes_by_token(sasl, "n,,n=token,r=here,x=y,tokenauth=TRUE,z=1"));
    cr_expect(sasl->by_token && says(&sasl->user, "owner"));
    cr_expect_eq(sasl->session_ms, 500, "as long as the token is good");
    door.session_ms[SASL_SCRAM_512] = 400;
    cr_expect(comes_by_token(sasl, "n,,n=token,r=here,tokenauth=true") && sasl->session_ms == 400);
    cr_expect_not(comes_by_token(sasl, "n,,n=token,r=here,tokenauth=false"), "it is no user");
    cr_expect_not(comes_by_token(sasl, "n,,n=a=2Cb=3Dc,r=here,tokenauth=true"), "nor is a user a token");
    cr_expect(comes_by_token(sasl, "n,,n=a=2Cb=3Dc,r=here") && !sasl->by_token);
    sasl_free(sasl);
    map_free(&door.passwords);
}

Test(sasl, plain_is_a_name_and_a_password)
{
    const struct {
        struct str token;
        bool good;
    } cases[] = {{STR("\0a\0secret"), true},    {STR("a\0a\0secret"), true}, {STR("b\0a\0secret"), false},
                 {STR("\0a\0secre"), false},    {STR("\0a\0"), false},       {STR("\0b\0secret"), false},
                 {STR("\0a\0secret\0"), false}, {STR("a\0secret"), false},   {STR(""), false},
                 {STR("\0\0secret"), false},    {{NULL, 0}, false}};
    struct sasl_door door = open_door();
    for (size_t i = 0; i < countof(cases); i++) {
        struct sasl *sasl = mem_zalloc(sizeof *sasl);
        struct buf answer = {0};
        sasl->door = &door;
        cr_assert(sasl_begin(sasl, SASL_PLAIN));
        cr_expect_eq(!sasl_hear(sasl, cases[i].token, STR("?"), &answer), cases[i].good, "case %zu", i);
        cr_expect_eq(sasl->state == SASL_KNOWN, cases[i].good);
        cr_expect_eq(answer.size, 0);
        sasl_free(sasl);
    }
    map_free(&door.passwords);
}

Test(scram, refuses_what_makes_no_sense)
{
    static const char *const first[] = {"",
                                        "n,,",
                                        "n,,n=,r=x",
                                        "n,,n=a",
                                        "n,,r=x,n=a",
                                        "p=tls,,n=a,r=x",
                                        "n,a=b,n=a,r=x",
                                        "n,,n=a=b,r=x",
                                        "n,,m=a,n=a,r=x",
                                        "n,b,n=a,r=x"};
    static const char *const last[] = {
        "",
        "c=biws,r=" CLIENT_NONCE SERVER_NONCE,
        "c=biws,r=" CLIENT_NONCE SERVER_NONCE ",p=",
        "c=biws,r=" CLIENT_NONCE ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
        "c=eSws,r=" CLIENT_NONCE SERVER_NONCE ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
        LAST ",x=y"};
    static const char *const answers[] = {"",
                                          "r=" CLIENT_NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
                                          "r=other" SERVER_NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
                                          "r=" CLIENT_NONCE SERVER_NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=1",
                                          "r=" CLIENT_NONCE SERVER_NONCE
                                          ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=999999999",
                                          "r=" CLIENT_NONCE SERVER_NONCE ",s=?,i=4096"};
    struct buf said = {0};
    for (size_t i = 0; i < countof(first); i++) {
        struct scram scram = {0};
        cr_expect(!scram_hear_first(&scram, str_of(first[i]), &said), "%s", first[i]);
        scram_free(&scram);
    }
    for (size_t i = 0; i < countof(last); i++) {
        struct scram scram = {0};
        cr_assert(scram_hear_first(&scram, STR(FIRST), &said));
        make_credential(DIGEST_SHA256, STR("pencil"), &scram.credential);
        scram_answer_first(&scram, STR(SERVER_NONCE), &said);
        cr_expect(!scram_hear_last(&scram, str_of(last[i]), &said), "%s", last[i]);
        scram_free(&scram);
    }
    for (size_t i = 0; i < countof(answers); i++) {
        struct scram scram = {0};
        struct scram_memory memory = {0};
        scram_say_first(&scram, STR("user"), STR(CLIENT_NONCE), &said);
        cr_expect(!scram_say_last(&scram, STR("pencil"), &memory, str_of(answers[i]), &said), "%s",
                  answers[i]);
        scram_free(&scram);
    }
    buf_free(&said);
}

Test(scram, credentials_survive_writing)
{
    struct scram_credential credential, again;
    struct buf text = {0};
    make_credential(DIGEST_SHA512, STR("x"), &credential);
    scram_print(DIGEST_SHA512, &credential, &text);
    struct str whole = {(char *)text.data, (int32_t)text.size};
    cr_assert(scram_parse(DIGEST_SHA512, whole, &again));
    cr_expect(again.rounds == 4096 && secret_eq(again.stored_key, credential.stored_key, 64) &&
              secret_eq(again.server_key, credential.server_key, 64));
    cr_expect(!scram_parse(DIGEST_SHA256, whole, &again));
    for (int32_t size = 0; size < whole.size - 4; size++)
        cr_expect(!scram_parse(DIGEST_SHA512, (struct str){whole.data, size}, &again), "%d", size);
    buf_free(&text);
}

Test(jaas, reads_one_module)
{
    static const char plain[] = "org.apache.kafka.common.security.plain.PlainLoginModule";
    static const struct {
        const char *rest, *name, *value; /* NULL: it is wrong. */
    } cases[] = {
        {" required username=\"a\" password=\"b c;\";", "password", "b c;"},
        {" REQUIRED\n  /* who */ user_x='\"' // he\n ; ", "user_x", "\""},
        {" required a=\"\\\"\\\\\\n\";", "a", "\"\\\n"},
        {" required a=b-c.d;", "a", "b-c.d"},
        {" required;", "a", NULL},
        {" required a=\"b\"", NULL, NULL},
        {" required a=\"b;", NULL, NULL},
        {" required a b;", NULL, NULL},
        {" needed a=b;", NULL, NULL},
        {"X required a=b;", NULL, NULL},
        {" required a=b; Other required;", NULL, NULL},
        {"", NULL, NULL},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct jaas jaas;
        struct buf text = {0}, why = {0};
        buf_printf(&text, "%s%s", plain, cases[i].rest);
        enum err err = jaas_parse((struct str){(char *)text.data, (int32_t)text.size}, &jaas, &why);
        cr_expect_eq(err == OK, cases[i].name != NULL, "%s", cases[i].rest);
        if (!err) {
            const char *value = jaas_option(&jaas, cases[i].name);
            cr_expect((!value && !cases[i].value) ||
                          (value && cases[i].value && strcmp(value, cases[i].value) == 0),
                      "%s", cases[i].rest);
            jaas_free(&jaas);
        }
        buf_free(&text);
        buf_free(&why);
    }
}

Test(sasl, many_guessers_do_not_fill_the_memory_or_free_one_who_goes_on)
{
    struct guesses guesses = {0};
    for (int32_t i = 0; i < 3 * GUESSERS_MAX; i++) {
        guesses_note(&guesses, (struct str){(const char *)&i, sizeof i}, 1, 0);
        if (i % 100 == 0)
            guesses_note(&guesses, STR("stubborn"), 1, 0);
        cr_assert_eq(guesses_allow(&guesses, STR("stubborn"), 0), i < 100 * GUESSES_SAVED_S);
    }
    cr_expect_eq(guesses.rates.count, GUESSERS_MAX);
    guesses_free(&guesses);
}
