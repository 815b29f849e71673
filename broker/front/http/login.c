/* login.c - see login.h. */
#include "broker/front/http/login.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/net/conn.h"
#include "broker/base/sasl/jwt.h"
#include "broker/base/sasl/oauth_message.h"
#include "broker/base/sasl/provider.h"
#include "broker/front/http/access.h"
#include "broker/front/http/oidc.h"

enum { LOGIN_MS_MAX = 30000, PASSWORD_MAX = HTTP_HEAD_MAX, SCRAMS = 2 };

_Static_assert((int)JWT_SIZE_MAX < (int)HTTP_AUTHORIZATION_MAX,
               "every token that SASL accepts fits into a request");

/* Those of one HTTP listener. */
struct logins {
    struct list pending;
    int count; /* Of `pending`. */
    struct guesses guesses;
    struct logins *of_registry; /* NULL until its listener has a login. */
};

struct scram_check {
    enum digest digest;
    struct scram_credential credential; /* Made up, unless `is_real`. */
    struct login_source source;
    bool is_real, matches;
};

struct http_login {
    struct list link;       /* First: in logins->pending. */
    struct admin *admin;    /* NULL: the node has ended while the job runs. */
    struct http_conn *conn; /* NULL: the client has gone while the job runs. */
    enum http_listener http;
    uint64_t credential_id;
    login_done *done;
    struct session session;
    char peer[64];
    struct timer timer;
    enum login_result result; /* When the timer fires. */

    /* A password. While `has_job`, these belong to the job. */
    struct job job;
    bool has_job;
    struct buf password;
    struct scram_check checks[SCRAMS];
    int check_count;
    bool has_plain[LISTENERS_MAX]; /* The client may try the PLAIN users of this listener. */

    /* An OAuth token. */
    struct buf token;
    int listener;
    bool without_groups; /* The listeners that read groups have been asked, and the others follow. */
    bool lacks_keys;     /* A provider could not check it. */
    bool has_bad_groups;
    struct sasl_exchange *exchange;

    /* A code of single sign-on. Redeeming it counts as the job. */
    login_code_done *code_done;
    struct oidc_outcome outcome;
};

static struct logins *logins_of(const struct admin *admin, enum http_listener http)
{
    if (http == ADMIN_LISTENER)
        return admin->logins;

    if (!admin->logins->of_registry)
        admin->logins->of_registry = logins_new();
    return admin->logins->of_registry;
}

/* ---- the end of a login ---- */

static void close_exchange(struct http_login *login)
{
    if (login->exchange)
        login->exchange->close(login->exchange);
    login->exchange = NULL;
}

static void login_free(struct http_login *login)
{
    verify(!login->has_job && !login->exchange);
    if (login->admin) {
        list_unlink(&login->link);
        logins_of(login->admin, login->http)->count--;
    }
    buf_free(&login->password);
    buf_free(&login->token);
    oidc_outcome_free(&login->outcome);
    mem_free(login);
}

static void detach(struct http_login *login)
{
    timer_cancel(&login->admin->runtime->timers, &login->timer);
    close_exchange(login);
    login->conn->on_gone = NULL;
    http_watch(login->conn, false);
    login->conn = NULL;
}

static void on_gone(struct http_conn *conn)
{
    struct http_login *login = conn->work;
    detach(login);
    if (!login->has_job)
        login_free(login);
}

static void finish(struct http_login *login, enum login_result result)
{
    struct http_conn *conn = login->conn;
    const struct session *session = result == LOGIN_OK ? &login->session : NULL;
    detach(login);
    if (login->code_done)
        login->code_done(conn, result, session, &login->outcome);
    else
        login->done(conn, result, session);
    if (!login->has_job)
        login_free(login);
}

static void on_timer(struct timer *timer)
{
    struct http_login *login = container_of(timer, struct http_login, timer);
    finish(login, login->result);
}

static void report(struct admin *admin, const struct audit_login *failure)
{
    audit_failed_login(&admin->server->audit, failure);
    if (server_may_complain(admin->server))
        log_event(&admin->runtime->logger, LOG_WARN, "net", "HTTP authentication failed",
                  "peer=%s user=\"%.*s\" reason=\"%s\"", failure->address, STR_ARG(audit_text(failure->user)),
                  failure->reason);
}

/* It counts also when the client has gone. */
static void fail(struct http_login *login, const char *mechanism, const char *reason)
{
    struct runtime *runtime = login->admin->runtime;
    int64_t now_ms = env_now(runtime->env);
    guesses_note(&logins_of(login->admin, login->http)->guesses, str_of(login->peer),
                 (double)config_int(runtime->config, "connection.failed.authentication.max.rate"), now_ms);
    report(login->admin, &(struct audit_login){session_user(&login->session), login->peer,
                                               access_listener_name(login->http), mechanism, reason});
    login->result = LOGIN_FAILED;
    if (login->conn)
        timer_set(&runtime->timers, &login->timer,
                  now_ms + span_of(config_int(runtime->config, "connection.failed.authentication.delay.ms")));
}

/* ---- its beginning ---- */

static bool can_check(const struct admin *admin)
{
    return health_has_metadata(&admin->health) && session_can_sign(admin);
}

static bool may_guess(const struct admin *admin, enum http_listener http, const char *peer)
{
    return guesses_allow(&logins_of(admin, http)->guesses, str_of(peer), env_now(admin->runtime->env));
}

bool login_may_skip(const struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    enum http_listener http = access_listener_of(conn);
    const struct logins *logins = logins_of(admin, http);

    list_each(&logins->pending, link) {
        const struct http_login *login = container_of(link, struct http_login, link);
        if (login->credential_id != conn->credential_id && strcmp(login->peer, conn->peer) == 0)
            return false;
    }
    return logins->count < HTTP_LOGINS_MAX && may_guess(admin, http, conn->peer);
}

/* NULL: it has ended already. */
static struct http_login *begin(struct http_conn *conn, login_done *done)
{
    struct admin *admin = conn->http->owner;
    enum http_listener http = access_listener_of(conn);
    struct logins *logins = logins_of(admin, http);
    if (!can_check(admin) || !may_guess(admin, http, conn->peer) || logins->count >= HTTP_LOGINS_MAX) {
        done(conn, can_check(admin) ? LOGIN_LIMITED : LOGIN_UNAVAILABLE, NULL);
        return NULL;
    }
    struct http_login *login = mem_zalloc(sizeof *login);
    login->admin = admin;
    login->conn = conn;
    login->http = http;
    login->credential_id = conn->credential_id;
    login->done = done;
    login->timer.fire = on_timer;
    login->result = LOGIN_UNAVAILABLE;
    text_join(login->peer, sizeof login->peer, str_of(conn->peer), "");
    list_push(&logins->pending, &login->link);
    logins->count++;
    timer_set(&admin->runtime->timers, &login->timer, env_now(admin->runtime->env) + LOGIN_MS_MAX);
    conn->work = login;
    conn->on_gone = on_gone;
    http_watch(conn, true);
    return login;
}

/* ---- passwords ---- */

static struct str password_of(const struct http_login *login)
{
    return (struct str){(const char *)login->password.data, (int32_t)login->password.size};
}

/* It does the same work for a user that does not exist. */
static void check_scram(struct job *job)
{
    struct http_login *login = container_of(job, struct http_login, job);
    for (int i = 0; i < login->check_count; i++) {
        struct scram_check *check = &login->checks[i];
        struct scram_credential derived;
        uint8_t salted[DIGEST_MAX];
        size_t size = digest_size(check->digest);
        digest_slowly(check->digest, password_of(login), check->credential.salt, check->credential.salt_size,
                      check->credential.rounds, salted);
        scram_derive(check->digest, salted, size, &derived);
        check->matches = secret_eq(derived.stored_key, check->credential.stored_key, size) && check->is_real;
    }
}

/* Of a client that has gone, only the password counts: a right one is not a failed login. */
static bool matches_scram(struct http_login *login)
{
    for (int i = 0; i < login->check_count; i++) {
        login->session.source = login->checks[i].source;
        if (login->checks[i].matches && (!login->conn || access_admits_session(login->conn, &login->session)))
            return true;
    }
    return false;
}

static bool matches_plain(struct http_login *login)
{
    for (int i = 0; i < login->admin->view->listeners.count; i++) {
        const struct sasl_door *door =
            login->has_plain[i] ? access_listener(login->admin, i, SASL_PLAIN) : NULL;
        const char *password = door ? map_get_str(&door->passwords, session_user(&login->session)) : NULL;
        if (secret_is(password_of(login), password ? password : "") && password) {
            login->session.kind = SESSION_PLAIN;
            login->session.source = access_source(login->admin, i, SASL_PLAIN);
            return session_stamp(&login->session, login->admin, i) &&
                   (!login->conn || access_listener_for(login->conn, i, SASL_PLAIN));
        }
    }
    return false;
}

static const char *password_failure(const struct http_login *login)
{
    const char *problem = access_password_problem(login->admin);
    if (problem)
        return problem;

    return login->conn && access_lacks_certificate(login->conn)
               ? "invalid username or password, or no client certificate that the listener trusts"
               : "invalid username or password";
}

static void on_checked(struct job *job)
{
    struct http_login *login = container_of(job, struct http_login, job);
    struct admin *admin = login->admin;
    login->has_job = false;
    if (!admin) {
        login_free(login);
        return;
    }
    /* Guesses that began together must not all be answered. */
    bool limited = !may_guess(admin, login->http, login->peer);
    bool good = matches_scram(login) || matches_plain(login);
    if (!good && !limited)
        fail(login, "password", password_failure(login));
    if (!login->conn)
        login_free(login);
    else if (good || limited)
        finish(login, limited ? LOGIN_LIMITED : LOGIN_OK);
}

/* Only stored credentials count: the nodes' own password in sasl.jaas.config is no login here. */
static bool add_check(struct http_login *login, int listener, enum sasl_mechanism mechanism)
{
    const struct sasl_door *door = access_listener_for(login->conn, listener, mechanism);
    if (!door)
        return false;

    struct scram_check *check = &login->checks[login->check_count++];
    struct scram_credential real;
    struct str user = session_user(&login->session);
    const char *text = user.size <= SCRAM_USER_MAX ? image_config(login->admin->view->image, RESOURCE_SCRAM,
                                                                  user, sasl_names[mechanism])
                                                   : NULL;
    check->digest = sasl_digest(mechanism);
    door->find(door, STR(""), mechanism, &check->credential);
    sasl_make_up(door->secret(door), user, mechanism, false, &check->credential);
    check->is_real = text && scram_parse(check->digest, str_of(text), &real);
    if (check->is_real)
        check->credential = real;
    check->source = access_source(login->admin, listener, mechanism);
    return true;
}

void login_by_password(struct http_conn *conn, struct str user, struct str password, login_done *done)
{
    struct http_login *login = begin(conn, done);
    if (!login)
        return;
    struct admin *admin = login->admin;
    /* HMAC pads its key with zero bytes, so a password of those would match an empty one. */
    if (!session_init(&login->session, admin, SESSION_SCRAM, user) || str_empty(password) ||
        str_has_nul(password) || password.size > PASSWORD_MAX) {
        fail(login, "password", "the username or the password is empty, malformed or too long");
        return;
    }
    session_stamp(&login->session, admin, 0);
    for (enum sasl_mechanism mechanism = SASL_SCRAM_256; mechanism <= SASL_SCRAM_512; mechanism++)
        for (int i = 0; i < admin->view->listeners.count; i++)
            if (add_check(login, i, mechanism))
                break;
    for (int i = 0; i < admin->view->listeners.count; i++)
        login->has_plain[i] = access_listener_for(conn, i, SASL_PLAIN) != NULL;
    buf_put(&login->password, password.data, (size_t)password.size);
    login->job = (struct job){.work = check_scram, .done = on_checked, .lane = logins_of(admin, login->http)};
    login->has_job = true;
    admin->runtime->env->ops->submit(admin->runtime->env, &login->job);
}

static void login_by_basic(struct http_conn *conn, struct str encoded, login_done *done)
{
    char pair[HTTP_HEAD_MAX];
    size_t size;
    const char *colon = base64_read(encoded, pair, sizeof pair, &size) ? memchr(pair, ':', size) : NULL;
    if (colon)
        login_by_password(conn, (struct str){pair, (int32_t)(colon - pair)},
                          (struct str){colon + 1, (int32_t)(pair + size - colon) - 1}, done);
    else
        login_by_password(conn, STR(""), STR(""), done);
}

/* ---- OAuth tokens ---- */

static void ask_provider(struct http_login *login, struct str reason);

static void on_step(void *owner, const struct sasl_step *step)
{
    struct http_login *login = owner;
    struct session *session = &login->session;
    login->lacks_keys |= step->outcome == SASL_UNAVAILABLE;
    login->has_bad_groups = step->has_bad_groups;
    if (!session_init(session, login->admin, SESSION_OAUTH, step->user) || step->outcome != SASL_DONE ||
        !access_listener_for(login->conn, login->listener, SASL_OAUTHBEARER)) {
        login->listener++;
        ask_provider(login, step->reason);
        return;
    }
    session->source = access_source(login->admin, login->listener, SASL_OAUTHBEARER);
    user_group_list_set(&session->groups, step->groups);
    if (step->expires_ms && step->expires_ms < session->expires_ms)
        session->expires_ms = step->expires_ms;
    /* A token within the clock skew passes the provider, but gives a session that has ended. */
    if (session_is_current(session, login->admin)) {
        finish(login, access_claims_differ(login->admin, session, false) ? LOGIN_CLAIMS_DIFFER : LOGIN_OK);
        return;
    }
    close_exchange(login);
    fail(login, sasl_names[SASL_OAUTHBEARER],
         session_keeps_groups(session, login->admin) ? "the token has expired" : USER_GROUPS_NEED);
}

/* Those that read groups come first, and the others are not asked while the token may have groups. */
static const struct sasl_door *next_listener(struct http_login *login)
{
    for (; !login->has_bad_groups; login->listener = 0, login->without_groups = true) {
        for (; login->listener < login->admin->view->listeners.count; login->listener++) {
            const struct sasl_door *door =
                access_listener_for(login->conn, login->listener, SASL_OAUTHBEARER);
            if (door && door->providers[SASL_OAUTHBEARER]->reads_groups != login->without_groups)
                return door;
        }
        if (login->without_groups || login->lacks_keys)
            break;
    }
    return NULL;
}

/* Of the next listener that has one. `reason`: why the one before has rejected the token. */
static void ask_provider(struct http_login *login, struct str reason)
{
    const struct admin *admin = login->admin;
    const struct sasl_door *door = next_listener(login);
    struct str token = {(const char *)login->token.data, (int32_t)login->token.size};
    struct buf message = {0};
    char why[256];
    text_join(why, sizeof why, str_empty(reason) ? STR("the token is not valid") : reason, "");
    close_exchange(login);
    if (!door && login->lacks_keys) {
        finish(login, LOGIN_UNAVAILABLE);
        return;
    }
    if (!door || !oauth_message_is_token(token)) {
        fail(login, sasl_names[SASL_OAUTHBEARER], why);
        return;
    }
    struct sasl_provider *provider = door->providers[SASL_OAUTHBEARER];
    login->exchange = provider->begin(provider, admin->runtime->env, NULL);
    login->exchange->on_step = on_step;
    login->exchange->owner = login;
    oauth_message_put(&message, token, &(struct buf){0});
    login->exchange->step(login->exchange, (struct str){(const char *)message.data, (int32_t)message.size});
    buf_free(&message);
}

static void login_by_bearer(struct http_conn *conn, struct str token, login_done *done)
{
    struct http_login *login = begin(conn, done);
    if (!login)
        return;
    buf_put(&login->token, token.data, (size_t)token.size);
    ask_provider(login,
                 STR("the token is malformed, or no client listener with OAUTHBEARER admits this client"));
}

/* ---- single sign-on ---- */

static void on_redeemed(void *owner, struct oidc_outcome *outcome)
{
    struct http_login *login = owner;
    struct session *session = &login->session;
    struct buf *reason = &login->outcome.reason;
    login->outcome = *outcome;
    login->has_job = false;
    if (!login->admin) {
        login_free(login);
        return;
    }

    session_init(session, login->admin, SESSION_OIDC, buf_text(&outcome->user));
    session_stamp(session, login->admin, 0);
    session->groups = outcome->groups;
    if (outcome->verdict == OIDC_ACCEPTED && !session_keeps_groups(session, login->admin))
        buf_printf(reason, USER_GROUPS_NEED);

    bool is_unavailable = outcome->verdict == OIDC_UNAVAILABLE,
         has_failed = !is_unavailable && reason->size > 0;
    char text[512];
    text_join(text, sizeof text, buf_text(reason), "");
    if (is_unavailable && server_may_complain(login->admin->server))
        log_event(&login->admin->runtime->logger, LOG_WARN, "net", "cannot check a login by single sign-on",
                  "peer=%s reason=\"%s\"", login->peer, text);
    if (has_failed)
        fail(login, "OIDC", text);

    if (!login->conn)
        login_free(login);
    else if (!has_failed)
        finish(login, is_unavailable ? LOGIN_UNAVAILABLE : LOGIN_OK);
}

static void on_not_begun(struct http_conn *conn, enum login_result result, const struct session *session)
{
    verify(!session);
    login_reject(conn, result);
}

void login_by_code(struct http_conn *conn, const struct oidc_code *code, login_code_done *done)
{
    struct http_login *login = begin(conn, on_not_begun);
    if (!login)
        return;

    login->code_done = done;
    login->has_job = true;
    oidc_redeem(login->admin->oidc, code, on_redeemed, login);
}

/* ---- what needs no waiting ---- */

/* A signature cannot be guessed, so a token that has ended does not count against its address. */
static void login_by_session(struct http_conn *conn, struct str token, login_done *done)
{
    struct admin *admin = conn->http->owner;
    struct session session;
    if (!can_check(admin)) {
        done(conn, LOGIN_UNAVAILABLE, NULL);
        return;
    }

    bool is_valid = session_read_token(&session, admin, token);
    if (is_valid && access_admits_session(conn, &session)) {
        done(conn, LOGIN_OK, &session);
    } else if (is_valid && access_claims_differ(admin, &session, false)) {
        done(conn, LOGIN_CLAIMS_DIFFER, NULL);
    } else {
        report(admin, &(struct audit_login){session_user(&session), conn->peer,
                                            access_listener_name(access_listener_of(conn)), "session",
                                            "the session token has ended or is not valid"});
        done(conn, LOGIN_FAILED, NULL);
    }
}

static void login_by_certificate(struct http_conn *conn, login_done *done)
{
    struct admin *admin = conn->http->owner;
    struct str user = {(const char *)conn->certificate_user.data, (int32_t)conn->certificate_user.size};
    bool is_presented = admin->certificates.owner && admin->certificates.is_presented(conn->socket);
    struct session session;

    if (is_presented && !can_check(admin)) {
        done(conn, LOGIN_UNAVAILABLE, NULL);
    } else if (session_init(&session, admin, SESSION_CERTIFICATE, user)) {
        done(conn, LOGIN_OK, &session);
    } else {
        if (is_presented && access_takes_certificates(admin, access_listener_of(conn)))
            report(admin, &(struct audit_login){
                              STR(""), conn->peer, access_listener_name(access_listener_of(conn)), "SSL",
                              "the certificate is not trusted, or no rule maps it to a principal"});
        done(conn, LOGIN_NONE, NULL);
    }
}

void login_by_token(struct http_conn *conn, struct str token, login_done *done)
{
    if (session_is_token(token))
        login_by_session(conn, token, done);
    else
        login_by_bearer(conn, token, done);
}

void login_by_request(struct http_conn *conn, login_done *done)
{
    struct str header = conn->request.authorization, scheme = {header.data, 0};
    /* The metadata will tell whether it needs a login. */
    if (!access_has_authentication(conn->http->owner, access_listener_of(conn))) {
        done(conn, LOGIN_UNAVAILABLE, NULL);
        return;
    }
    if (header.size < 0) {
        login_by_certificate(conn, done);
        return;
    }
    while (scheme.size < header.size && header.data[scheme.size] != ' ')
        scheme.size++;
    struct str value = {header.data + scheme.size, header.size - scheme.size};
    while (value.size > 0 && *value.data == ' ')
        value = (struct str){value.data + 1, value.size - 1};
    if (str_is_any_case(scheme, "Basic"))
        login_by_basic(conn, value, done);
    else if (!str_is_any_case(scheme, "Bearer"))
        done(conn, LOGIN_NONE, NULL);
    else
        login_by_token(conn, value, done);
}

struct logins *logins_new(void)
{
    struct logins *logins = mem_zalloc(sizeof *logins);
    list_init(&logins->pending);
    return logins;
}

void logins_cancel_oauth(struct logins *logins)
{
    list_each_safe(&logins->pending, link)
        if (container_of(link, struct http_login, link)->exchange)
            finish(container_of(link, struct http_login, link), LOGIN_UNAVAILABLE);
    if (logins->of_registry)
        logins_cancel_oauth(logins->of_registry);
}

void logins_free(struct logins *logins)
{
    list_each(&logins->pending, link) {
        struct http_login *login = container_of(link, struct http_login, link);
        verify(login->has_job && !login->conn);
        login->admin = NULL;
    }
    if (logins->of_registry)
        logins_free(logins->of_registry);
    guesses_free(&logins->guesses);
    mem_free(logins);
}
