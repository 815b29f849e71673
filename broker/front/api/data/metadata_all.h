/*
 * metadata_all.h - the Metadata response for all topics of a large cluster.
 *
 * WHY. Building a struct for each partition and encoding it by the schema takes several times the CPU time
 * and the memory of writing the bytes straight from the image. tests/unit/quorum/large_image_test.c compares
 * the two in every version.
 */
#ifndef BROKER_API_DATA_METADATA_ALL_H
#define BROKER_API_DATA_METADATA_ALL_H

#include "broker/front/api/data/metadata_api.h"

bool metadata_all_applies(const struct metadata_api *api, const struct request *request);
/* true: the request waits for its memory (metadata_buffer.h), and then `answer` is called. It waits only
 * once. */
bool metadata_all_waits(struct metadata_api *api, struct request *request,
                        void (*answer)(struct request *request));
/* Sends `response`, which has no topics yet, with all that the client may describe. */
void metadata_all_reply(struct metadata_api *api, struct request *request,
                        const struct metadata_response *response);

#endif
