/* rest_balancer.h - the routes of the balancer; see openapi/balancer.json and operations/balancer.h. */
#ifndef BROKER_HTTP_ROUTES_REST_BALANCER_H
#define BROKER_HTTP_ROUTES_REST_BALANCER_H

#include "broker/front/http/routes/rest_cluster.h"
#include "broker/front/operations/balancer.h"

/* ---- rest_balancer.c ---- */

/* Sends AlterBalancer or DescribeBalancer to a broker that knows them, if one is up. */
struct rest_answer *rest_ask_balancer(struct rest_call *call, int16_t key, const void *request);
/* Like rest_fails_with(), with the statuses that fit the balancer's errors. */
bool rest_fails_with_balancer(struct rest_call *call, int16_t error, struct str message);

/* ---- rest_balancer_status.c ---- */

rest_step rest_get_balancer;

#endif
