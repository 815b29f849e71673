/*
 * source.h - this broker as a Kafka client of a mirror's source cluster.
 *
 * There are connections to each source broker that is called, and one to any of them. Each begins with
 * ApiVersions and then logs in. A call names the highest version that the caller can handle, and goes out in
 * the highest one that both sides have.
 *
 * LIMITS. SOURCE_BROKERS_MAX brokers, and responses of SOURCE_FRAME_MAX bytes.
 * OWNER: one event loop, which is that of `server`.
 */
#ifndef BROKER_MIRROR_SOURCE_H
#define BROKER_MIRROR_SOURCE_H

#include "broker/base/metadata/mirror_settings.h"
#include "broker/base/net/conn.h"
#include "broker/base/net/peer.h"
#include "messages.h"

enum { SOURCE_ANY = -1, SOURCE_BROKERS_MAX = 1024, SOURCE_FRAME_MAX = 128 * 1024 * 1024 };
enum { SOURCE_TIMEOUT_MS = 15000, SOURCE_PROBLEM_MAX = 400 };

/* How the source is reached. It does not change, and all loops read it. */
struct source_access {
    struct source_address bootstrap[SOURCE_BOOTSTRAP_MAX];
    int bootstrap_count;
    struct client_tls *tls; /* NULL: plaintext. */
    int mechanism;          /* -1: no SASL. */
    char *jaas;
    char *problem; /* Why it cannot be used; NULL: it can. */
};

/* On the control loop. It never fails: see `problem`. */
struct source_access *source_access_new(struct env *env, const struct config_set *mirror);
void source_access_free(struct env *env, struct source_access *access); /* After its sources. */

struct source;

struct source_route {
    int32_t broker_id;
    int32_t number;
};

struct source *source_new(struct server *server, const struct source_access *access);
/* Calls that wait end with ERR_CLOSED, and their callbacks must not call again. Not from within one. */
void source_free(struct source *source);

/* Takes note of the brokers' addresses. false: it lists too many. */
bool source_take_brokers(struct source *source, const struct metadata_response *metadata);
bool source_take_broker(struct source *source, int32_t id, struct str host, int32_t port);
bool source_knows_broker(const struct source *source, int32_t id);

/*
 * Like peer_call(), to a broker whose address was taken or to SOURCE_ANY. It takes `arena`, which holds
 * `request` and all that it points to, and leaves it empty. ERR_UNSUPPORTED: the broker has no version from
 * `min_version` to call->version.
 */
void source_call(struct source *source, int32_t broker_id, const struct call *call, int16_t min_version,
                 struct arena *arena, const void *request);
/* The same on one of several connections to that broker, which are numbered from 0. */
void source_call_on(struct source *source, struct source_route route, const struct call *call,
                    int16_t min_version, struct arena *arena, const void *request);
/* During a callback: the version of its response. */
int16_t source_reply_version(const struct source *source);
/* Why the last call that failed did, for an operator. */
const char *source_problem(const struct source *source);

#endif
