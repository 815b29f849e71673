/*
 * search_records.h - SearchRecords: the leader searches a partition; see protocol/search_records.h.
 *
 * A search goes in steps. The control loop finds a slice as for a consumer, and a job searches it
 * (storage/slice_search.h). Searches take turns step by step, with a job for every two cores.
 *
 *     QUEUED --> RUNNING --> QUEUED     a job has searched a slice
 *        \-----> WAITING --> QUEUED     an index or a remote chunk had to be loaded first
 *
 * It responds from any state: when it is complete, at a limit, on an error, or when its connection closes.
 *
 * BACKWARDS it searches windows of offsets, each one forwards, and keeps a window's last matches. The next
 * window is sized by the work of the last one.
 *
 * PRIORITY. The first step is small, and reads as a consumer would. Later steps read the page cache at idle
 * priority. After a miss they leave the page cache as it is. They are at low priority then, and for a while
 * after a busy machine has starved an idle step.
 *
 * QUOTAS. The steps' time counts for request_percentage, and the response for consumer_byte_rate.
 *
 * OWNER: struct fetch_api. THREAD: the control loop.
 */
#ifndef BROKER_API_DATA_SEARCH_RECORDS_H
#define BROKER_API_DATA_SEARCH_RECORDS_H

#include "common/list.h"

#include <stdint.h>

enum { RECORD_SEARCHES_MAX = 256, RECORD_SEARCH_JOBS_MAX = 4 };

struct fetch_api;
struct request;

struct record_searches {
    struct list all, queue;
    int count, running, jobs_max;
    int64_t starved_until_ms;
};

void handle_search_records(struct fetch_api *api, struct request *request);
void record_searches_init(struct fetch_api *api);
void record_searches_free(struct fetch_api *api);
void record_searches_check(const struct fetch_api *api);

#endif
