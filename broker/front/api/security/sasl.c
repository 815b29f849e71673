/*
 * sasl.c - SaslHandshake and SaslAuthenticate, and what somebody may ask who has not proved yet who he is.
 *
 * That is: which requests there are, and nothing else. Whoever fails is answered late, since those who guess
 * passwords have time only, and has to go.
 */
#include "broker/base/sasl/sasl.h"
#include "broker/core/cluster/security.h"
#include "broker/front/api/security/sasl_steps.h"
#include "broker/front/api/security/security_api.h"

enum { NONCE_SIZE = 24, STEPS_MAX = 4 /* Before the last: ApiVersions twice, the handshake, a token. */ };

void sasl_greet(const struct security_api *api, struct conn *conn)
{
    const struct sasl_door *door = api->auth->doors[conn->listener];
    if (!door)
        return;
    conn->sasl = mem_zalloc(sizeof *conn->sasl);
    conn->sasl->door = door;
    conn->activity.awaits_login = true;
    conn->stream.frame_max = (size_t)config_int(api->runtime->config, "sasl.server.max.receive.size");
}

/* ---- the end for those who fail ---- */

static void on_late_enough(struct timer *timer)
{
    struct request *request = container_of(timer, struct request, timer);
    struct conn *conn = request->conn;
    if (conn && request->reply.size)
        request_send(request);
    else
        request_abort(request);
    if (conn)
        conn_close(conn);
}

static void note_refusal(struct activity *activity, const struct sasl *sasl)
{
    activity_note_end(activity,
                      sasl->state == SASL_KNOWN ? "its login has expired" : "authentication failed");
    activity_note_text(&activity->claimed_user,
                       (struct str){(char *)sasl->user.data, (int32_t)sasl->user.size});
    activity->mechanism = sasl->state == SASL_NEW ? NULL : sasl_names[sasl->mechanism];
}

static void complain(const struct request *request, const char *why)
{
    struct security_api *api = security_api_of(request);
    struct conn *conn = request->conn;
    const struct sasl *sasl = conn->sasl;
    note_refusal(&conn->activity, sasl);
    audit_failed_login(&api->server->audit,
                       &(struct audit_login){{(char *)sasl->user.data, (int32_t)sasl->user.size},
                                             conn->peer,
                                             api->view->listeners.list[conn->listener].name,
                                             sasl->state == SASL_NEW ? "none" : sasl_names[sasl->mechanism],
                                             why});
    if (server_drops(api->server, DROPPED_UNPROVED))
        log_event(&api->runtime->logger, LOG_WARN, "net", "SASL authentication failed",
                  "peer=%s listener=%s user=\"%.*s\" reason=\"%s\"", conn->peer,
                  api->view->listeners.list[conn->listener].name,
                  (int)(conn->sasl->user.size < 100 ? conn->sasl->user.size : 100),
                  conn->sasl->user.data ? (char *)conn->sasl->user.data : "", why);
}

/* `response` NULL: he hears nothing. `why` NULL: the failure is already logged. */
static void dismiss(struct request *request, const void *response, const char *why)
{
    struct security_api *api = security_api_of(request);
    struct conn *conn = request->conn;
    int64_t delay = config_int(api->runtime->config, "connection.failed.authentication.delay.ms");
    if (why)
        complain(request, why);
    if (response)
        request_prepare(request, response);
    conn->closing = true; /* Whatever else he says is not heard. */
    conn_update_pause(conn);
    request->impatient = true;
    request->timer.fire = on_late_enough;
    timer_set(&api->runtime->timers, &request->timer, env_now(api->runtime->env) + delay);
}

void sasl_close_unchecked(struct request *request, const char *reason)
{
    struct security_api *api = security_api_of(request);
    const struct conn *conn = request->conn;

    if (server_may_complain(api->server))
        log_event(&api->runtime->logger, LOG_WARN, "net",
                  "cannot check a SASL login; closing the connection, so that the client tries again",
                  "peer=%s listener=%s reason=\"%s\"", conn->peer,
                  api->view->listeners.list[conn->listener].name, reason);
    dismiss(request, NULL, NULL);
}

static void count_failure(struct security_api *control, int listener, const char *peer)
{
    guesses_note(&control->auth->doors[listener]->guesses, str_of(peer),
                 (double)config_int(control->runtime->config, "connection.failed.authentication.max.rate"),
                 env_now(control->runtime->env));
}

struct failed_login {
    struct job job;
    struct security_api *control;
    int listener;
    char *peer;
};

static void on_failed_login(struct job *job)
{
    struct failed_login *failed = container_of(job, struct failed_login, job);
    if (failed->control->auth->doors[failed->listener]) /* The listener may have been removed. */
        count_failure(failed->control, failed->listener, failed->peer);
    mem_free(failed->peer);
    mem_free(failed);
}

static void note_failure(struct security_api *api, const struct conn *conn)
{
    struct loop *loop = api->server->loop;
    guesses_mark(&api->auth->doors[conn->listener]->guesses, str_of(conn->peer), env_now(api->runtime->env));
    if (loop->number == CONTROL_LOOP) {
        count_failure(api, conn->listener, conn->peer);
        return;
    }

    struct failed_login *failed = mem_alloc(sizeof *failed);
    *failed = (struct failed_login){.job.done = on_failed_login,
                                    .control = loop->loops->control.api->families.security,
                                    .listener = conn->listener,
                                    .peer = mem_copy_text(conn->peer, strlen(conn->peer))};
    loop_post(loop, CONTROL_LOOP, &failed->job);
}

/* ---- what a data loop leaves to the control loop ---- */

static bool may_name_delegation_token(const struct frame *frame)
{
    static const char extension[] = "tokenauth=";
    for (size_t at = 0; at + sizeof extension - 1 <= frame->size; at++)
        if (memcmp(frame->data + at, extension, sizeof extension - 1) == 0)
            return true;
    return false;
}

/*
 * Credentials that are derived at first use are cached: those of delegation tokens and of the fallback user
 * (cluster/scram_fallback.h). The claimed user makes no difference here, or timing would show which users
 * exist.
 */
bool sasl_needs_control(const struct request *request)
{
    const struct security_api *api = security_api_of(request);
    const struct sasl *sasl = request->conn->sasl;
    if (sasl_has_provider(sasl->mechanism) ||
        guesses_is_marked(&sasl->door->guesses, str_of(request->conn->peer), env_now(api->runtime->env)))
        return true;
    if (!sasl_is_scram(sasl->mechanism) || sasl->scram)
        return false;

    const struct sasl_node *node = sasl->door->nodes[sasl->mechanism];
    bool falls_back = node && (strlen(node->user) > SCRAM_USER_MAX ||
                               !image_config(api->view->image, RESOURCE_SCRAM, str_of(node->user),
                                             sasl_names[sasl->mechanism]));
    return falls_back || (sasl->door->find_token && may_name_delegation_token(request->frame));
}

/* ---- tokens ---- */

static bool is_same_user(const struct conn *conn)
{
    struct str user = str_of(conn->user); /* Its own, also after ActAs. */
    return !conn->sasl->known_once ||
           str_eq(user, (struct str){(char *)conn->sasl->user.data, (int32_t)conn->sasl->user.size});
}

static void begin_session(struct security_api *api, struct conn *conn)
{
    struct sasl *sasl = conn->sasl;
    int64_t taken_ms = sasl->by_token ? env_now(api->runtime->env) - sasl->begun_ms : 0;
    if (sasl->session_ms > 0)
        sasl->session_ms = sasl->session_ms > taken_ms ? sasl->session_ms - taken_ms : 1;
    sasl->end_ms = sasl->session_ms > 0 ? env_now(api->runtime->env) + sasl->session_ms : INT64_MAX;
    if (sasl->known_once)
        log_event(&api->runtime->logger, LOG_DEBUG, "net", "SASL re-authentication succeeded",
                  "peer=%s user=\"%.*s\"", conn->peer, STR_ARG(conn_user(conn)));
    else
        conn_set_user(conn, (struct str){(char *)sasl->user.data, (int32_t)sasl->user.size});
    if (!conn->acts_as) /* After ActAs, they are not those of the node that logs in. */
        user_groups_set(&conn->groups, sasl->groups);
    user_groups_free(&sasl->groups);
    sasl->known_once = true;
    conn->activity.awaits_login = false;
    conn->activity.mechanism = sasl_names[sasl->mechanism];
    conn->activity.login_end_ms = sasl->session_ms > 0 ? sasl->end_ms : 0;
    deadline_met(conn);
    conn->stream.frame_max = conn->server->limits.request_max;
}

/* Clients before Kafka 1.0 send a size and a token, and get the same back. */
static void send_token(struct request *request, const struct buf *token)
{
    const struct sasl *sasl = request->conn->sasl;
    if (request->bare) {
        buf_put_u32(&request->reply, (uint32_t)token->size);
        buf_put(&request->reply, token->data, token->size);
        request_send(request);
        return;
    }
    struct sasl_authenticate_response *response = wire_new(&request->arena, sasl_authenticate_response);
    response->auth_bytes = (struct bytes){token->data, (int32_t)token->size};
    response->session_lifetime_ms = sasl->state == SASL_KNOWN ? sasl->session_ms : 0;
    request_reply(request, response);
}

static void send_failure(struct request *request, const char *message)
{
    struct sasl_authenticate_response *response = wire_new(&request->arena, sasl_authenticate_response);
    response->auth_bytes = (struct bytes){(const uint8_t *)"", 0};
    response->error_code = KE_SASL_AUTHENTICATION_FAILED;
    response->error_message = str_of(message);
    dismiss(request, request->bare ? NULL : response, NULL);
}

void sasl_conclude(struct request *request, struct sasl_result *result)
{
    struct security_api *api = security_api_of(request);
    struct conn *conn = request->conn;
    struct sasl *sasl = conn->sasl;
    /* Be the password right or wrong: or who is in could try those of others, and without a limit. */
    bool compares = result->fault ? !sasl_has_provider(sasl->mechanism) : sasl->state == SASL_KNOWN;
    if (compares && !is_same_user(conn))
        result->fault = "Cannot change principals during re-authentication";
    if (result->fault && !sasl->known_once)
        note_failure(api, conn);
    if (result->fault)
        complain(request, result->reason ? result->reason : result->fault);
    else if (sasl->state == SASL_KNOWN)
        begin_session(api, conn);
    if (result->is_challenge)
        sasl->refusal = mem_copy_text(result->fault, strlen(result->fault));
    if (result->fault && !result->is_challenge)
        send_failure(request, result->fault);
    else
        send_token(request, &result->token);
    buf_free(&result->token);
}

static void hear(struct request *request, struct str token)
{
    struct security_api *api = security_api_of(request);
    struct sasl *sasl = request->conn->sasl;
    if (sasl->refusal) {
        send_failure(request, sasl->refusal);
        return;
    }
    if (sasl_has_provider(sasl->mechanism)) {
        sasl_step_begin(request, token);
        return;
    }
    struct sasl_result result = {0};
    struct buf nonce = {0};
    uint8_t random[NONCE_SIZE];
    api->runtime->env->ops->random(api->runtime->env, random, sizeof random);
    buf_put_base64(&nonce, random, sizeof random);
    sasl->begun_ms = sasl->scram ? sasl->begun_ms : env_now(api->runtime->env);
    const struct scram_credential credential =
        sasl->scram ? sasl->scram->credential : (struct scram_credential){0};
    result.fault =
        sasl_hear(sasl, token, (struct str){(char *)nonce.data, (int32_t)nonce.size}, &result.token);
    buf_free(&nonce);
    if (sasl->state == SASL_KNOWN && sasl_is_scram(sasl->mechanism) && !sasl->by_token &&
        is_same_user(request->conn))
        empty_passwords_check(request, &credential, &result);
    else
        sasl_conclude(request, &result);
}

static bool has_guessed_enough(struct security_api *api, const struct conn *conn)
{
    return conn->sasl->state == SASL_TALKING && !conn->sasl->known_once && !conn->sasl->refusal &&
           api->server == api->server->control &&
           !guesses_allow(&api->auth->doors[conn->listener]->guesses, str_of(conn->peer),
                          env_now(api->runtime->env));
}

bool sasl_admits(struct request *request)
{
    struct security_api *api = security_api_of(request);
    struct sasl *sasl = request->conn->sasl;
    bool handshake = request->key == API_SASL_HANDSHAKE;
    if (sasl->steps < STEPS_MAX) { /* Some clients take one only when they are polled. */
        sasl->steps++;
        deadline_for_login(request->conn);
    }
    if (has_guessed_enough(api, request->conn)) {
        /* Without an answer: clients give up for good on an error, and he may be the guesser's neighbour. */
        dismiss(
            request, NULL,
            "too many failed authentications from this address (connection.failed.authentication.max.rate)");
        return false;
    }
    if (request->bare) {
        hear(request, (struct str){(const char *)request->frame->data, (int32_t)request->frame->size});
        return false;
    }
    switch (sasl->state) {
    case SASL_KNOWN:
        if (handshake || env_now(api->runtime->env) < sasl->end_ms)
            return true;
        /* He guesses nothing: he may come again at once. Other nodes would wait for their answers meanwhile.
         */
        complain(request, "the SASL session has expired and the client did not re-authenticate");
        request_abort(request);
        return false;
    case SASL_NEW:
        if (handshake || request->key == API_API_VERSIONS)
            return true;
        break;
    case SASL_TALKING:
        if (request->key == API_SASL_AUTHENTICATE)
            return true;
        break;
    }
    dismiss(request, NULL, "request received before SASL authentication completed");
    return false;
}

void handle_sasl_handshake(struct security_api *api, struct request *request)
{
    const struct sasl_handshake_request *asked = request->body;
    struct sasl_handshake_response *response = wire_new(&request->arena, sasl_handshake_response);
    struct sasl *sasl = request->conn->sasl;
    int mechanism = sasl_find(asked->mechanism);
    (void)api;
    if (!sasl) {
        response->error_code = KE_ILLEGAL_SASL_STATE;
        request_reply(request, response);
        return;
    }
    response->mechanisms.items = arena_alloc(&request->arena, SASL_MECHANISMS * sizeof(struct str));
    for (int i = 0; i < SASL_MECHANISMS; i++)
        if (sasl->door->has[i])
            response->mechanisms.items[response->mechanisms.count++] = str_of(sasl_names[i]);
    if (mechanism >= 0 && sasl_begin(sasl, (enum sasl_mechanism)mechanism)) {
        sasl->bare = request->version == 0;
        request_reply(request, response);
        return;
    }
    response->error_code = KE_UNSUPPORTED_SASL_MECHANISM;
    dismiss(request, response,
            "the requested SASL mechanism is not enabled on this listener (sasl.enabled.mechanisms)");
}

void handle_sasl_authenticate(struct security_api *api, struct request *request)
{
    const struct sasl_authenticate_request *asked = request->body;
    struct sasl_authenticate_response *response = wire_new(&request->arena, sasl_authenticate_response);
    struct sasl *sasl = request->conn->sasl;
    (void)api;
    response->auth_bytes = (struct bytes){(const uint8_t *)"", 0};
    if (!sasl || sasl->state != SASL_TALKING) {
        response->error_code = KE_ILLEGAL_SASL_STATE;
        response->error_message = STR("SaslAuthenticate request received after successful authentication");
        request_reply(request, response);
        return;
    }
    hear(request, (struct str){(const char *)asked->auth_bytes.data, asked->auth_bytes.size});
}
