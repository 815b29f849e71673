/*
 * stored_configs.h - a node logs the dynamic configs that are stored for it and that it does not apply.
 *
 * Names only: a value may be a secret. See metadata/dynamic_configs.h.
 */
#ifndef BROKER_CLUSTER_STORED_CONFIGS_H
#define BROKER_CLUSTER_STORED_CONFIGS_H

struct cluster_view;
struct meta_record;

void stored_configs_on_record(const struct cluster_view *view, const struct meta_record *record);
/* All that the node's metadata holds: at a start, and when a snapshot replaces the metadata. */
void stored_configs_log_all(const struct cluster_view *view);

#endif
