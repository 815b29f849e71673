/* dev_racks.c - see dev_racks.h. */
#include "broker/tools/cli/dev/dev_racks.h"

#include "broker/shell/shell.h"
#include "broker/tools/cli/dev/local.h"

#include <stdio.h>

char dev_rack_of(int id, int racks)
{
    verify(id > 0 && racks > 0);
    return (char)('a' + (id - 1) % racks);
}

static bool is_in_rack(const char *dir, int id, char letter)
{
    char path[LOCAL_PATH];
    struct config config = {0};
    struct buf why = {0};
    local_path(dir, id, "server.properties", path);

    const char *rack = shell_read_config(&config, path, &why) ? NULL : config_given(&config, "broker.rack");
    bool is_in = rack && rack[0] == letter && !rack[1];

    buf_free(&why);
    config_free(&config);
    return is_in;
}

int dev_racks_in(const char *dir)
{
    int count = 0;
    while (count < LOCAL_NODES_MAX && is_in_rack(dir, count + 1, dev_rack_of(count + 1, LOCAL_NODES_MAX)))
        count++;
    return count;
}

bool dev_rack_is_as_asked(const char *dir, int id, int racks)
{
    char letter = dev_rack_of(id, racks);
    if (is_in_rack(dir, id, letter))
        return true;

    fprintf(stderr,
            "cairn: %s already contains a cluster whose node %d is not in rack %c. Leave out --racks, use "
            "another --dir, or stop the cluster and set broker.rack in each server.properties.\n",
            dir, id, letter);
    return false;
}
