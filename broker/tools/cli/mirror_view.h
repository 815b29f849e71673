/* mirror_view.h - the commands' requests about mirrors; broker/front/diagnosis/mirror_merge.h has the result.
 */
#ifndef BROKER_CLI_MIRROR_VIEW_H
#define BROKER_CLI_MIRROR_VIEW_H

#include "broker/front/diagnosis/mirror_merge.h"
#include "broker/tools/cli/args.h"
#include "broker/tools/client/client.h"

enum { MIRROR_POLL_MS = 50 };

struct mirror_level { /* Of cairn.version; 0 for Kafka. */
    int16_t supported, finalized;
};

struct mirror_level mirror_level(struct client *client);
/* client_open(), which ends the command if the cluster has no mirrors. */
struct client *mirror_client_open(const struct args *args);
/* Sends AlterMirror. NULL: it was refused, and the reason is printed. */
const struct alter_mirror_response *
mirror_change(struct client *client, const struct alter_mirror_request *request, struct arena *arena);

/* Replaces `view`, which is all zero at first. `name`: only this mirror; NULL: all. */
void mirror_view_load(struct mirror_view *view, struct client *client, const char *name);
/* The same. false: it is refused, no broker responds or `name` does not exist, and the reason is printed. */
bool mirror_view_require(struct mirror_view *view, struct client *client, const char *name);

#endif
