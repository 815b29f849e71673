/*
 * session.h - the result of a login to the HTTP API, and the token that carries it to any node.
 *
 *     cairn2.BASE64(kind, expiry, source, groups, user).BASE64(MAC, proof)
 *
 * The groups are a count and their digests. They are there only if the kind has its high bit set, for which
 * an older node rejects the token.
 *
 * No node stores a session. The proof is a signature of the rest by the issuer's key, which is on no disk
 * (common/node_key.h). The MAC covers the user's stored credential, so a token ends when that is changed or
 * deleted. Its key comes from the cluster's secret, so that a token is not enough to guess a password
 * offline.
 */
#ifndef BROKER_HTTP_SESSION_H
#define BROKER_HTTP_SESSION_H

#include "common/crypto.h"
#include "common/user_groups.h"

struct admin;

enum { SESSION_USER_MAX = 4096, SESSION_STAMP_SIZE = 32 };

/* The numbers are in tokens. */
enum session_kind { SESSION_SCRAM = 1, SESSION_PLAIN, SESSION_OAUTH, SESSION_CERTIFICATE, SESSION_OIDC };

struct login_source {
    uint32_t listener; /* CRC-32C of the name of the listener that took the credential. */
    uint8_t mechanism; /* enum sasl_mechanism */
    bool needs_certificate;
};

struct session {
    enum session_kind kind;
    int64_t expires_ms;                /* Since 1970. */
    uint8_t stamp[SESSION_STAMP_SIZE]; /* The digest of the credential. Zero if none is stored. */
    struct login_source source;
    struct user_group_list groups; /* session_init() leaves none. */
    int32_t user_size;
    char user[SESSION_USER_MAX];
};

static inline struct str session_user(const struct session *session)
{
    return (struct str){session->user, session->user_size};
}

static inline struct user_groups session_groups(const struct session *session)
{
    return user_groups_of(&session->groups);
}

/* It lasts admin.session.timeout.ms, or admin.oidc.session.timeout.ms. false: the name is empty, too long or
 * contains a zero byte. */
bool session_init(struct session *session, const struct admin *admin, enum session_kind kind,
                  struct str user);
/* Sets the stamp. `listener` matters for SESSION_PLAIN. false: the user has no such credential. */
bool session_stamp(struct session *session, const struct admin *admin, int listener);
/* false: it has groups, and is not current for the reason USER_GROUPS_NEED. */
bool session_keeps_groups(const struct session *session, const struct admin *admin);
bool session_is_current(const struct session *session, const struct admin *admin);

bool session_can_sign(const struct admin *admin);  /* Has this node caught up with the metadata? */
bool session_can_issue(const struct admin *admin); /* A broker has to be registered with its key. */
bool session_is_token(struct str text);            /* By its form. Otherwise it may be an OAuth token. */
void session_put_token(const struct session *session, const struct admin *admin, struct buf *out);
/* false: it is malformed, forged or over. */
bool session_read_token(struct session *session, const struct admin *admin, struct str token);

#endif
