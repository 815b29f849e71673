/* storage_users.c - `kafka-storage format --add-scram`: users that a cluster has from its beginning. */
#include "broker/tools/cli/kafka/storage.h"

#include <sys/random.h>

enum part { NAME, PASSWORD, SALTED, SALT, ROUNDS, PARTS };

/* "KEY=VALUE,...". What is wrong is not repeated: after a comma too many it is a piece of a password. */
static void read_parts(const struct opts *opts, const char *text, struct str parts[PARTS])
{
    static const char *const keys[PARTS] = {"name=", "password=", "saltedpassword=", "salt=", "iterations="};
    for (int part = 0; part < PARTS; part++)
        parts[part] = STR_NULL;
    for (; *text; text += strcspn(text, ","), text += *text == ',') {
        int part = 0;
        while (part < PARTS && strncmp(text, keys[part], strlen(keys[part])) != 0)
            part++;
        if (part == PARTS)
            opts_fail(opts, "Unknown SCRAM configurations: there are only name, password, saltedpassword, "
                            "salt and iterations, and no value can hold a comma");
        text += strlen(keys[part]);
        int32_t size = (int32_t)strcspn(text, ",");
        bool quoted = size >= 2 && text[0] == '"' && text[size - 1] == '"';
        parts[part] = quoted ? (struct str){text + 1, size - 2} : (struct str){text, size};
    }
}

static int32_t read_rounds(const struct opts *opts, struct str text, enum digest digest)
{
    int32_t rounds = SCRAM_ROUNDS_MIN;
    if (text.size >= 0 && !item_number(text, &rounds))
        opts_fail(opts, "Failed to parse iterations count: %.*s", STR_ARG(text));
    bool few = rounds < SCRAM_ROUNDS_MIN;
    if (few || rounds > SCRAM_ROUNDS_MAX)
        opts_fail(opts, "The 'iterations' value must be %s %d for add-scram using SCRAM_SHA_%zu",
                  few ? ">=" : "<=", few ? SCRAM_ROUNDS_MIN : SCRAM_ROUNDS_MAX, digest_size(digest) * 8);
    return rounds;
}

static struct scram_credential derive(const struct opts *opts, const struct str parts[PARTS],
                                      enum digest digest)
{
    struct scram_credential made = {.salt_size = SCRAM_SALT,
                                    .rounds = read_rounds(opts, parts[ROUNDS], digest)};
    uint8_t salted[DIGEST_MAX];
    size_t size = digest_size(digest);
    if (parts[SALT].size < 0)
        verify(getrandom(made.salt, SCRAM_SALT, 0) == SCRAM_SALT);
    else if (!base64_read(parts[SALT], made.salt, SCRAM_SALT_MAX, &made.salt_size) || !made.salt_size)
        opts_fail(opts, "Failed to decode given salt: %.*s", STR_ARG(parts[SALT]));
    if (parts[PASSWORD].size > 0)
        digest_slowly(digest, parts[PASSWORD], made.salt, made.salt_size, made.rounds, salted);
    else if (parts[SALTED].size < 0)
        opts_fail(opts, "You must supply one of 'password' or 'saltedpassword' to add-scram");
    else if (parts[SALT].size < 0)
        opts_fail(opts, "You must supply 'salt' with 'saltedpassword' to add-scram");
    else if (!base64_read(parts[SALTED], salted, sizeof salted, &size) || size != digest_size(digest))
        opts_fail(opts, "Failed to decode given saltedPassword: it has to be %zu bytes in base64",
                  digest_size(digest));
    scram_derive(digest, salted, size, &made);
    return made;
}

struct first_user storage_read_user(struct storage *storage, const char *given)
{
    const struct opts *opts = storage->opts;
    struct str text = arena_str(&storage->arena, opts_trim(given)), parts[PARTS];
    struct str name = {text.data, (int32_t)strcspn(text.data, "=")};
    int mechanism = sasl_find(name);
    if (name.size == text.size)
        opts_fail(opts, "Failed to find equals sign in SCRAM argument '%s'", text.data);
    if (!sasl_is_scram(mechanism))
        opts_fail(opts, "The add-scram mechanism %.*s is not supported.", STR_ARG(name));
    if (text.data[name.size + 1] != '[')
        opts_fail(opts, "Expected configuration string to start with [");
    if (text.data[text.size - 1] != ']')
        opts_fail(opts, "Expected configuration string to end with ]");
    struct str inside = {text.data + name.size + 2, text.size - name.size - 3};
    read_parts(opts, arena_str(&storage->arena, inside).data, parts);
    if (parts[NAME].size <= 0)
        opts_fail(opts, "You must supply 'name' to add-scram");
    if (parts[NAME].size > SCRAM_USER_MAX)
        opts_fail(opts, "--add-scram: a name has at most %d bytes", SCRAM_USER_MAX);
    struct first_user user = {.name = parts[NAME], .mechanism = (enum sasl_mechanism)mechanism};
    user.credential = derive(opts, parts, sasl_digest(user.mechanism));
    return user;
}
