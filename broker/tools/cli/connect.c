/* connect.c - see connect.h. */
#include "broker/tools/cli/connect.h"
#include "broker/tools/client/secure.h"

#include <stdlib.h>

struct client *client_open(const struct args *args)
{
    const char *given = getenv("CAIRN_BOOTSTRAP"), *how = getenv("CAIRN_CONFIG");
    how = arg_text(args, "--command-config", how && *how ? how : NULL);
    if (how)
        secure_read(how);
    return client_of(arg_text(args, "--bootstrap-server", given && *given ? given : "localhost:9092"));
}
