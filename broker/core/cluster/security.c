/* security.c - what listeners with SASL ask of whoever comes. */
#include "broker/core/cluster/security.h"

#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/providers.h"
#include "broker/base/sasl/strimzi.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/cluster/scram_fallback.h"

#include <stdio.h>
#include <stdlib.h>

/* Of the first user that has one; all zero: there is nobody. */
static void find_any(const struct sasl_door *door, enum sasl_mechanism mechanism,
                     struct scram_credential *credential)
{
    const struct listener_auth *auth = door->owner;
    const struct config_set *set;
    struct scram_credential found;
    *credential = (struct scram_credential){0};
    for (size_t at = 0; map_next(&scram_fallback_image(auth)->configs, &at, &set);) {
        const char *text =
            set->type == RESOURCE_SCRAM ? map_get_str(&set->values, str_of(sasl_names[mechanism])) : NULL;
        if (text && scram_parse(sasl_digest(mechanism), str_of(text), &found)) {
            *credential = found;
            return;
        }
    }
}

/* The controller has put it into the metadata: see quorum/quorum.c. */
static struct str find_secret(const struct sasl_door *door)
{
    const struct listener_auth *auth = door->owner;
    const char *secret = image_config(scram_fallback_image(auth), RESOURCE_SECRET, STR(""), SECRET_SALTS);
    return secret ? str_of(secret)
                  : (struct str){(const char *)door->own_secret, (int32_t)sizeof door->own_secret};
}

/* Nodes get the salt that anybody would get for this name: nobody shall see that it is the one to try. */
static void find_node(const struct sasl_door *door, enum sasl_mechanism mechanism,
                      struct scram_credential *credential)
{
    struct sasl_node *own = door->nodes[mechanism];
    enum digest digest = sasl_digest(mechanism);
    uint8_t salted[DIGEST_MAX];
    sasl_make_up(find_secret(door), str_of(own->user), mechanism, false, credential);
    if (own->credential.rounds != credential->rounds || own->credential.salt_size != credential->salt_size ||
        memcmp(own->credential.salt, credential->salt, credential->salt_size) != 0) {
        digest_slowly(digest, str_of(own->password), credential->salt, credential->salt_size,
                      credential->rounds, salted);
        scram_derive(digest, salted, digest_size(digest), credential);
        own->credential = *credential;
    }
    *credential = own->credential;
}

static bool find_credential(const struct sasl_door *door, struct str user, enum sasl_mechanism mechanism,
                            struct scram_credential *credential)
{
    const struct listener_auth *auth = door->owner;
    const char *text =
        user.size > 0 && user.size <= SCRAM_USER_MAX
            ? image_config(scram_fallback_image(auth), RESOURCE_SCRAM, user, sasl_names[mechanism])
            : NULL;
    if (text && scram_parse(sasl_digest(mechanism), str_of(text), credential))
        return true;
    find_any(door, mechanism, credential);
    if (!door->nodes[mechanism] || !str_is(user, door->nodes[mechanism]->user) ||
        !scram_fallback_admits(door, mechanism))
        return false;
    find_node(door, mechanism, credential);
    return true;
}

static bool find_token(const struct sasl_door *door, struct str id, enum sasl_mechanism mechanism,
                       struct sasl_token *found)
{
    const struct listener_auth *auth = door->owner;
    int64_t now_ms = env_login_wall(auth->runtime->env);
    struct token *token = image_token(auth->view->image, id);
    if (!token || token_is_over(&token->info, now_ms))
        return false;
    int64_t left_ms = token->info.expires_ms - now_ms;
    *found = (struct sasl_token){token_credential(token, tokens_key(auth->runtime->config), mechanism),
                                 token->info.owner, left_ms > 0 ? left_ms : 1};
    return true;
}

/* PLAIN: those that are listed as user_NAME="PASSWORD". */
static void read_passwords(struct sasl_door *door, const struct jaas *jaas)
{
    struct str name;
    char *value;
    for (size_t at = 0; jaas && map_next_key(&jaas->options, &at, &name, &value);)
        if (name.size > 5 && memcmp(name.data, "user_", 5) == 0)
            mem_free(map_put_str(&door->passwords, (struct str){name.data + 5, name.size - 5},
                                 mem_copy_text(value, strlen(value))));
}

static void know_nodes(struct sasl_door *door, const struct jaas *jaas, enum sasl_mechanism mechanism)
{
    const char *user = jaas ? jaas_option(jaas, "username") : NULL;
    const char *password = jaas ? jaas_option(jaas, "password") : NULL;
    if (!user || !password)
        return;
    struct sasl_node *own = door->nodes[mechanism] = mem_zalloc(sizeof *own);
    own->user = mem_copy_text(user, strlen(user));
    own->password = mem_copy_text(password, strlen(password));
}

/* One that cannot be opened stays off, and `problems` says why. false: the listener must not run without it.
 */
static bool open_provider(struct listener_auth *auth, const struct config *config, struct sasl_door *door,
                          const char *listener, enum sasl_mechanism mechanism, struct buf *problems)
{
    struct runtime *runtime = auth->runtime;
    const struct sasl_setup setup = {runtime->env, &runtime->timers, &runtime->logger,
                                     config,       listener,         mechanism};
    const char *session = sasl_config(&setup, "connections.max.reauth.ms");
    struct buf why = {0};
    enum err err = sasl_server_open(&setup, &door->providers[mechanism], &why);
    door->has[mechanism] = !err;
    door->session_ms[mechanism] = session ? span_of(strtoll(session, NULL, 10)) : 0;
    if (!door->has[mechanism])
        buf_printf(problems, "%ssasl.enabled.mechanisms: listener %s cannot use %s: %.*s",
                   problems->size ? "; " : "", listener, sasl_names[mechanism], (int)why.size,
                   (char *)why.data);
    buf_free(&why);

    if (!err || mechanism != SASL_OAUTHBEARER)
        return true;
    return err != ERR_MISSING &&
           !strimzi_is_validator(sasl_config(&setup, "sasl.server.callback.handler.class"));
}

static enum err open_mechanism(const struct config *config, struct sasl_door *door, const char *listener,
                               enum sasl_mechanism mechanism, struct buf *why)
{
    const char *text = mechanism_setting(config, listener, mechanism, "sasl.jaas.config");
    const char *session = mechanism_setting(config, listener, mechanism, "connections.max.reauth.ms");
    struct jaas jaas;
    enum err err = text ? jaas_parse(str_of(text), &jaas, why) : OK;
    if (err)
        return err;
    door->has[mechanism] = true;
    door->session_ms[mechanism] = session ? span_of(strtoll(session, NULL, 10)) : 0;
    if (mechanism == SASL_PLAIN)
        read_passwords(door, text ? &jaas : NULL);
    else
        know_nodes(door, text ? &jaas : NULL, mechanism);
    if (text)
        jaas_free(&jaas);
    return err;
}

/* A mechanism that admits nobody stops the start only if the listener has no other. Frees `problem`. */
static enum err check_mechanisms(struct listener_auth *auth, const struct sasl_door *door,
                                 const char *listener, struct str unsupported, struct buf problem,
                                 struct buf *why)
{
    bool usable = door->passwords.count > 0 || door->has[SASL_SCRAM_256] || door->has[SASL_SCRAM_512] ||
                  door->has[SASL_OAUTHBEARER] || door->has[SASL_GSSAPI];
    if (unsupported.size >= 0 || (!usable && !door->has[SASL_PLAIN] && !problem.size))
        buf_printf(&problem, "%ssasl.enabled.mechanisms: listener %s supports " SASL_NAMES_TEXT ", not %.*s",
                   problem.size ? "; " : "", listener,
                   STR_ARG(unsupported.size > 0 ? unsupported : STR("an empty list")));
    if (door->has[SASL_PLAIN] && door->passwords.count == 0) {
        char key[OPTION_NAME_MAX];
        listener_option_name(listener, "plain.sasl.jaas.config", key);
        buf_printf(&problem, "%s%s: PLAIN needs users: " JAAS_PLAIN_MODULE " required user_NAME='PASSWORD';",
                   problem.size ? "; " : "", key);
    }
    if (!usable)
        buf_put(why, problem.data, problem.size);
    else if (problem.size)
        log_event(&auth->runtime->logger, LOG_WARN, "net",
                  "a SASL mechanism is enabled, but no client can use it", "listener=%s reason=\"%.*s\"",
                  listener, (int)problem.size, (char *)problem.data);
    buf_free(&problem);
    return usable ? OK : ERR_INVALID;
}

enum err security_open_listener(struct listener_auth *auth, const struct config *config, const char *listener,
                                struct sasl_door **out, struct buf *why)
{
    struct sasl_door *door = *out = mem_zalloc(sizeof *door);
    const char *at = config_listener_text(config, listener, "sasl.enabled.mechanisms");
    struct str item, unsupported = STR_NULL;
    struct buf problems = {0};
    bool may_run = true;
    enum err err = OK;
    door->owner = auth;
    door->find = find_credential;
    door->find_token = tokens_key(auth->runtime->config) ? find_token : NULL;
    door->secret = find_secret;
    auth->runtime->env->ops->random(auth->runtime->env, door->own_secret, sizeof door->own_secret);
    while (!err && list_next(&at, &item)) {
        int mechanism = sasl_find_any_case(item);
        if (mechanism < 0)
            unsupported = item;
        else if (!door->has[mechanism] && sasl_has_provider(mechanism))
            may_run &= open_provider(auth, config, door, listener, (enum sasl_mechanism)mechanism, &problems);
        else if (!door->has[mechanism])
            err = open_mechanism(config, door, listener, (enum sasl_mechanism)mechanism, why);
    }
    if (!err && !may_run) {
        buf_put(why, problems.data, problems.size);
        err = ERR_INVALID;
    }
    if (err)
        buf_free(&problems);
    return err ? err : check_mechanisms(auth, door, listener, unsupported, problems, why);
}

enum err security_open(struct listener_auth *auth, struct buf *why)
{
    enum err err = OK;
    for (int i = 0; i < auth->view->listeners.count && !err; i++)
        if (auth->view->listeners.list[i].security >= SECURITY_SASL_PLAINTEXT)
            err = security_open_listener(auth, auth->runtime->config, auth->view->listeners.list[i].name,
                                         &auth->doors[i], why);
    return err;
}

void security_close_listener(struct sasl_door *door)
{
    char *password;
    if (!door)
        return;
    for (size_t at = 0; map_next(&door->passwords, &at, &password);)
        mem_free(password);
    for (int m = 0; m < SASL_MECHANISMS; m++) {
        if (door->nodes[m]) {
            mem_free(door->nodes[m]->user);
            mem_free(door->nodes[m]->password);
        }
        mem_free(door->nodes[m]);
        if (door->has[m] && door->providers[m])
            door->providers[m]->close(door->providers[m]);
    }
    map_free(&door->passwords);
    guesses_free(&door->guesses);
    mem_free(door);
}

void security_close(struct listener_auth *auth)
{
    for (int i = 0; i < auth->view->listeners.count; i++)
        security_close_listener(auth->doors[i]);
    image_free(auth->login_image);
}
