/* share_api.h - share groups: membership, fetches, acknowledgements, offsets and state. */
#ifndef BROKER_API_SHARE_SHARE_API_H
#define BROKER_API_SHARE_SHARE_API_H

#include "broker/front/api/common/api_common.h"

struct share_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct api_common *common;
    struct peers *peers;
    struct replicas *replicas;
    struct coordinators *coordinators;

    struct sharing *sharing; /* In api/share/share_sessions.c. */
};

static inline struct share_api *share_api_of(const struct request *request)
{
    return api_common_of(request)->families.share;
}

static inline struct share_api *share_api_at(const struct share_api *api, int loop)
{
    return api->common->loop->loops->at[loop]->api->families.share;
}

static inline void share_run_on(const struct share_api *to, const struct share_api *from, struct job *job)
{
    loop_run(from->common->loop, to->common->loop->number, job);
}

/* The loop that has to handle this ShareFetch or ShareAcknowledge: see share_homes.h. */
int share_session_loop(const struct share_api *api, const struct request *request);

void handle_share_group_heartbeat(struct share_api *api, struct request *request);
void handle_share_group_describe(struct share_api *api, struct request *request);
void handle_share_fetch(struct share_api *api, struct request *request);
void handle_share_acknowledge(struct share_api *api, struct request *request);
void handle_initialize_share_group_state(struct share_api *api, struct request *request);
void handle_read_share_group_state(struct share_api *api, struct request *request);
void handle_write_share_group_state(struct share_api *api, struct request *request);
void handle_delete_share_group_state(struct share_api *api, struct request *request);
void handle_read_share_group_state_summary(struct share_api *api, struct request *request);
void handle_describe_share_group_offsets(struct share_api *api, struct request *request);
void handle_alter_share_group_offsets(struct share_api *api, struct request *request);
void handle_delete_share_group_offsets(struct share_api *api, struct request *request);

/* Share groups' readers, in share_sessions.c. */
void sharing_init(struct share_api *api);
void sharing_close(struct share_api *api);
void sharing_free(struct share_api *api); /* After the last message of another loop. */
void sharing_settle(struct share_api *api);
void sharing_conn_closed(struct share_api *api, struct conn *conn);

void share_api_check(const struct share_api *api); /* Its invariants; see node_check(). */

#endif
