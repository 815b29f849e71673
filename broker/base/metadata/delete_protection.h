/*
 * delete_protection.h - the topic config that makes the controller refuse to delete a topic.
 *
 * An older controller would ignore it, so it needs CAIRN_NODE_CHECKS, and keeps that level from being
 * lowered.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_DELETE_PROTECTION_H
#define BROKER_METADATA_DELETE_PROTECTION_H

#include "broker/base/metadata/image.h"

#define DELETE_PROTECTION "delete.protection.enable"

bool topic_is_delete_protected(const struct image *image, struct str topic);
bool image_has_delete_protection(const struct image *image); /* Of any topic. */

#endif
