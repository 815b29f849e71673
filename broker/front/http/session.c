/* session.c - see session.h. */
#include "broker/front/http/session.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/signers.h"
#include "broker/front/http/access.h"
#include "broker/front/http/oidc.h"
#include "common/cursor.h"

#define PREFIX "cairn2."
#define OLD_PREFIX "cairn1." /* The metadata is enough to forge such a token. */

enum {
    PREFIX_SIZE = sizeof PREFIX - 1,
    HAS_GROUPS = 0x80, /* A bit of the kind. */
    FIXED_SIZE = 17,
    CLAIMS_SIZE_MAX = FIXED_SIZE + USER_GROUPS_MAX * USER_GROUP_SIZE + SESSION_USER_MAX,
    MAC_SIZE = 32,
    SIGNATURE_SIZE = MAC_SIZE + NODE_PROOF_SIZE
};

static int64_t timeout_ms(const struct admin *admin, enum session_kind kind)
{
    return config_int(admin->runtime->config,
                      kind == SESSION_OIDC ? "admin.oidc.session.timeout.ms" : "admin.session.timeout.ms");
}

bool session_init(struct session *session, const struct admin *admin, enum session_kind kind, struct str user)
{
    const struct runtime *runtime = admin->runtime;
    *session =
        (struct session){.kind = kind, .expires_ms = env_login_wall(runtime->env) + timeout_ms(admin, kind)};
    if (str_empty(user) || user.size > SESSION_USER_MAX || str_has_nul(user))
        return false;
    session->user_size = user.size;
    memcpy(session->user, user.data, (size_t)user.size);
    return true;
}

static bool put_credential(const struct session *session, const struct admin *admin, int listener,
                           struct buf *out)
{
    struct str user = session_user(session);
    if (session->kind == SESSION_PLAIN) {
        const struct sasl_door *door = access_listener(admin, listener, SASL_PLAIN);
        const char *password = door ? map_get_str(&door->passwords, user) : NULL;
        if (password)
            buf_printf(out, "%s\n", password);
    }
    for (int m = SASL_SCRAM_256; session->kind == SESSION_SCRAM && m <= SASL_SCRAM_512; m++) {
        const char *text = user.size <= SCRAM_USER_MAX
                               ? image_config(admin->view->image, RESOURCE_SCRAM, user, sasl_names[m])
                               : NULL;
        if (text)
            buf_printf(out, "%s\n", text);
    }
    if (session->kind == SESSION_OIDC && admin->oidc)
        oidc_put_credential(admin->oidc, out);
    return out->size > 0;
}

static bool find_stamp(const struct session *session, const struct admin *admin, int listener,
                       uint8_t stamp[SESSION_STAMP_SIZE])
{
    struct buf credential = {0};
    uint8_t digest[DIGEST_MAX] = {0};
    bool stored = put_credential(session, admin, listener, &credential);
    if (stored)
        digest_of(DIGEST_SHA256, credential.data, credential.size, digest);
    memcpy(stamp, digest, SESSION_STAMP_SIZE);
    buf_free(&credential);
    return stored || session->kind == SESSION_OAUTH || session->kind == SESSION_CERTIFICATE;
}

bool session_stamp(struct session *session, const struct admin *admin, int listener)
{
    return find_stamp(session, admin, listener, session->stamp);
}

/* Each listener may have its own PLAIN password for a user. */
static int stamp_count(const struct session *session, const struct admin *admin)
{
    return session->kind == SESSION_PLAIN ? admin->view->listeners.count : 1;
}

bool session_keeps_groups(const struct session *session, const struct admin *admin)
{
    return session->groups.count == 0 || image_carries_groups(admin->view->image);
}

bool session_is_current(const struct session *session, const struct admin *admin)
{
    uint8_t stamp[SESSION_STAMP_SIZE];
    if (!session_keeps_groups(session, admin))
        return false;

    for (int i = 0; i < stamp_count(session, admin); i++)
        if (find_stamp(session, admin, i, stamp) && secret_eq(stamp, session->stamp, sizeof stamp))
            return env_login_wall(admin->runtime->env) < session->expires_ms;
    return false;
}

/* ---- tokens ---- */

static const char *cluster_secret(const struct admin *admin)
{
    return image_config(admin->view->image, RESOURCE_SECRET, STR(""), SECRET_SALTS);
}

bool session_can_sign(const struct admin *admin)
{
    return admin->view->acl_rules.known && cluster_secret(admin);
}

static void put_claims(const struct session *session, struct buf *out)
{
    struct bytes groups = user_groups_bytes(session_groups(session));

    buf_put_u8(out, (uint8_t)(groups.size > 0 ? session->kind | HAS_GROUPS : session->kind));
    buf_put_u64(out, (uint64_t)session->expires_ms);
    buf_put_u32(out, session->source.listener);
    buf_put_u8(out, session->source.mechanism);
    buf_put_u8(out, session->source.needs_certificate);
    if (groups.size > 0) {
        buf_put_u16(out, (uint16_t)session->groups.count);
        buf_put(out, groups.data, (size_t)groups.size);
    }
    buf_put(out, session->user, (size_t)session->user_size);
}

/* The secret's other use, sasl_make_up(), has another digest, so it reveals nothing of this key. */
static void make_mac(const struct session *session, const struct admin *admin, uint8_t mac[DIGEST_MAX])
{
    static const char purpose[] = "HTTP session credentials";
    const char *secret = cluster_secret(admin);
    uint8_t key[DIGEST_MAX];
    struct buf text = {0};
    verify(secret);
    digest_with(DIGEST_SHA256, secret, strlen(secret), purpose, sizeof purpose, key);
    buf_put(&text, session->stamp, sizeof session->stamp);
    put_claims(session, &text);
    digest_with(DIGEST_SHA256, key, digest_size(DIGEST_SHA256), text.data, text.size, mac);
    buf_free(&text);
}

static void put_message(const struct session *session, const uint8_t mac[MAC_SIZE], struct buf *out)
{
    buf_printf(out, "Session ");
    buf_put(out, mac, MAC_SIZE);
    put_claims(session, out);
}

/* A key counts for as long as a session can last that it has signed while it was registered. */
static bool is_signed_by_node(const struct session *session, const struct admin *admin,
                              const uint8_t signature[SIGNATURE_SIZE])
{
    const struct runtime *runtime = admin->runtime;
    struct node_signer signer = node_proof_signer(signature + MAC_SIZE);
    bool is_own = signer.node_id == runtime->id && uuid_eq(signer.incarnation, runtime->incarnation);
    int64_t oldest_ms = env_login_wall(runtime->env) - timeout_ms(admin, session->kind);
    if (!is_own && signer_end_ms(admin->view->image, signer) < oldest_ms)
        return false;

    struct buf message = {0};
    put_message(session, signature, &message);
    bool valid = node_proof_is_valid(signature + MAC_SIZE, &message);
    buf_free(&message);
    return valid;
}

bool session_can_issue(const struct admin *admin)
{
    const struct runtime *runtime = admin->runtime;
    return !runtime->roles.broker ||
           signer_end_ms(admin->view->image, (struct node_signer){runtime->id, runtime->incarnation}) ==
               SIGNER_CURRENT;
}

bool session_is_token(struct str text)
{
    return text.size >= PREFIX_SIZE &&
           (memcmp(text.data, PREFIX, PREFIX_SIZE) == 0 || memcmp(text.data, OLD_PREFIX, PREFIX_SIZE) == 0);
}

void session_put_token(const struct session *session, const struct admin *admin, struct buf *out)
{
    uint8_t signature[SIGNATURE_SIZE];
    struct buf claims = {0}, message = {0};
    verify(incarnation_has_key(admin->runtime->incarnation));

    make_mac(session, admin, signature);
    put_message(session, signature, &message);
    node_key_sign(&admin->runtime->key, &message, signature + MAC_SIZE);
    buf_free(&message);

    put_claims(session, &claims);
    buf_printf(out, PREFIX);
    buf_put_base64(out, claims.data, claims.size);
    buf_put_u8(out, '.');
    buf_put_base64(out, signature, SIGNATURE_SIZE);
    buf_free(&claims);
}

/* The reverse of put_claims(). */
static bool read_claims(struct session *session, const struct admin *admin, struct cursor in)
{
    uint8_t first = cursor_u8(&in), kind = first & (HAS_GROUPS - 1);
    int64_t expires_ms = (int64_t)cursor_u64(&in);
    uint32_t listener = cursor_u32(&in);
    uint8_t mechanism = cursor_u8(&in), needs_certificate = cursor_u8(&in);
    int32_t groups_size = first & HAS_GROUPS ? cursor_u16(&in) * USER_GROUP_SIZE : 0;
    struct bytes digests = {cursor_take(&in, (size_t)groups_size), groups_size};
    struct user_groups groups;

    bool is_well_formed = !in.bad && kind >= SESSION_SCRAM && kind <= SESSION_OIDC &&
                          needs_certificate <= 1 && (first == kind) == (groups_size == 0);
    if (!is_well_formed || !user_groups_read(digests, &groups) ||
        !session_init(session, admin, kind, (struct str){(const char *)in.at, (int32_t)(in.end - in.at)}))
        return false;

    session->expires_ms = expires_ms;
    session->source = (struct login_source){listener, mechanism, needs_certificate};
    user_group_list_set(&session->groups, groups);
    return true;
}

bool session_read_token(struct session *session, const struct admin *admin, struct str token)
{
    uint8_t claims[CLAIMS_SIZE_MAX], given[SIGNATURE_SIZE], mac[DIGEST_MAX];
    size_t claims_size, given_size;
    verify(session_is_token(token));
    const char *begin = token.data + PREFIX_SIZE, *end = token.data + token.size;
    const char *dot = memchr(begin, '.', (size_t)(end - begin));
    session->user_size = 0;
    if (!dot || memcmp(token.data, PREFIX, PREFIX_SIZE) != 0 ||
        !base64_read((struct str){begin, (int32_t)(dot - begin)}, claims, sizeof claims, &claims_size) ||
        !base64_read((struct str){dot + 1, (int32_t)(end - dot) - 1}, given, sizeof given, &given_size) ||
        given_size != sizeof given || !read_claims(session, admin, cursor_of(claims, claims_size)))
        return false;

    /* The proof comes first, or timing would tell a reader of the metadata that it has guessed a password. */
    if (!is_signed_by_node(session, admin, given))
        return false;
    for (int i = 0; i < stamp_count(session, admin); i++) {
        bool known = session_stamp(session, admin, i);
        make_mac(session, admin, mac);
        if (secret_eq(mac, given, MAC_SIZE) && known)
            return env_login_wall(admin->runtime->env) < session->expires_ms;
    }
    return false;
}
