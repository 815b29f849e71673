/* confirm_deletion.h - warns of the records that a change of configs deletes (operations/deletion_preview.h).
 */
#ifndef BROKER_CLI_CONFIRM_DELETION_H
#define BROKER_CLI_CONFIRM_DELETION_H

#include "broker/front/operations/retention.h"
#include "broker/tools/cli/args.h"
#include "broker/tools/client/client.h"

/* It asks only on a terminal, and not with --yes. false: the user has declined, and has been told so. */
bool confirm_deletion(const struct args *args, struct client *client, const config_changes *changes);
/* The same question for any deletion. The warning is shown only with the question, and may be null. */
bool confirm_on_terminal(const struct args *args, struct str warning);

#endif
