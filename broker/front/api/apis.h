/*
 * apis.h - the families of handlers, side by side. For this folder and for tests.
 *
 * OWNER: the node, on its thread.
 */
#ifndef BROKER_API_APIS_H
#define BROKER_API_APIS_H

#include "broker/front/api/admin/admin_api.h"
#include "broker/front/api/admin/controller_api.h"
#include "broker/front/api/api.h"
#include "broker/front/api/data/fetch_api.h"
#include "broker/front/api/data/metadata_api.h"
#include "broker/front/api/data/produce_api.h"
#include "broker/front/api/group/group_api.h"
#include "broker/front/api/new_partitions.h"
#include "broker/front/api/security/security_api.h"
#include "broker/front/api/share/share_api.h"
#include "broker/front/api/txn/txn_api.h"

struct apis {
    struct api_common common;
    struct produce_api produce;
    struct fetch_api fetch;
    struct metadata_api metadata;
    struct txn_api txn;
    struct share_api share;
    struct group_api group;
    struct controller_api controller;
    struct admin_api admin;
    struct security_api security;
    struct new_partitions new_partitions;
};

#endif
