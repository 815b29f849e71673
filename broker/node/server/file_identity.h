/* file_identity.h - implements `identify_file` of common/env.h. */
#ifndef BROKER_SERVER_FILE_IDENTITY_H
#define BROKER_SERVER_FILE_IDENTITY_H

#include "common/env.h"

uint32_t file_identity(struct disk *disk, const char *path);

#endif
