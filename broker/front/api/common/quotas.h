/* quotas.h - client quotas, applied to requests and connections. */
#ifndef BROKER_API_COMMON_QUOTAS_H
#define BROKER_API_COMMON_QUOTAS_H

#include "broker/front/api/common/api_common.h"

struct rate *request_quota(struct api_common *common, const struct request *request, enum quota_kind kind);
/* For one that may have lost its connection, and with it the name of its user. */
struct rate *request_quota_as(struct api_common *common, const struct request *request, struct str user,
                              enum quota_kind kind);
/* Counts what a client used. Yields for how many milliseconds he has to pause: the answer has to say it. */
int32_t throttle(struct api_common *common, const struct request *request, enum quota_kind kind,
                 double amount);
/* A message to the loop that counts this quota for all its clients. NULL: none is needed. */
struct usage_report *usage_report_new(struct api_common *common, const struct request *request,
                                      enum quota_kind kind);
/* Of QUOTA_REQUEST: the time since `begin_ns`, by env_now_ns(). Takes `report`. */
void charge_time(struct api_common *common, struct rate *rate, int64_t begin_ns, struct usage_report *report);
/* For one answer to a consumer. More than his quota saves up would only make the pause longer. */
int64_t fetch_bytes_max(struct api_common *common, const struct request *request);
/* Reads nothing from the request's connection for `ms`, because of a quota of this kind. */
void throttle_pause(struct api_common *common, const struct request *request, enum quota_kind kind,
                    int32_t ms);
void throttle_reply(struct request *request, void *response); /* The server's callback. */
void throttle_connection(struct api_common *common, struct conn *conn);
/* The event loop that counts this byte rate quota for all its clients; -1: there is no limit. */
int request_quota_loop(const struct api_common *common, const struct request *request, enum quota_kind kind);
/* See quota_hash(). */
bool request_quota_hash(const struct api_common *common, const struct request *request, enum quota_kind kind,
                        uint64_t *hash);

#endif
