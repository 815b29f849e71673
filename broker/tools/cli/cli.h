/*
 * cli.h - the commands of `cairn`.
 *
 * ONE TABLE (main/main.c) names each command with its usage text. The text is also what the arguments are
 * checked by (args.h), so help can neither lack an option nor promise one.
 *
 * A command yields the exit status: 0 done, 1 it failed, 2 it was called wrongly.
 */
#ifndef BROKER_CLI_CLI_H
#define BROKER_CLI_CLI_H

#include "broker/tools/cli/args.h"

#include <stddef.h>
#include <stdio.h>

struct command {
    const char *name; /* One word or two. */
    int (*run)(const struct args *args);
    const char *usage, *summary;
};
extern const struct command commands[];
extern const size_t command_count;

/* The command that `argv` begins with, and in `words` how many words name it. NULL: there is none. */
const struct command *cli_find(int argc, const char *const *argv, int *words);
void cli_print_overview(FILE *to);
void cli_print_usage(FILE *to, const char *prefix, const struct command *command);
void cli_print_help(const struct command *command);

/* Says what was meant by a word that is no command, or what has to stand behind it: the whole help would push
 * that off the screen. Yields the exit status. */
int cli_explain(const char *word, const char *next); /* `next` may be NULL. */

/* Why a command does not take one of the options that all others have; NULL: it does. */
const char *cli_refusal(const struct command *command, const char *option);

int cli_backup_status(const struct args *args);
int cli_backup_read(const struct args *args);
int cli_backup_verify(const struct args *args);
int cli_certs_dev(const struct args *args);
int cli_completion(const struct args *args);
int cli_dev(const struct args *args);
int cli_doctor(const struct args *args);
int cli_drill(const struct args *args);
int cli_drill_watch(const struct args *args);
int cli_restore(const struct args *args);
int cli_set_aside_list(const struct args *args);
int cli_set_aside_remove(const struct args *args);
int cli_export(const struct args *args);
int cli_help(const struct args *args);
int cli_import(const struct args *args);
int cli_version(const struct args *args);
int cli_ready(const struct args *args);
int cli_produce(const struct args *args);
int cli_consume(const struct args *args);
int cli_topic_create(const struct args *args);
int cli_topic_list(const struct args *args);
int cli_topic_describe(const struct args *args);
int cli_topic_add(const struct args *args);
int cli_topic_set_replication(const struct args *args);
int cli_topic_elect(const struct args *args);
int cli_topic_offsets(const struct args *args);
int cli_topic_delete(const struct args *args);
int cli_schema_list(const struct args *args);
int cli_schema_get(const struct args *args);
int cli_schema_register(const struct args *args);
int cli_schema_check(const struct args *args);
int cli_schema_delete(const struct args *args);
int cli_table_list(const struct args *args);
int cli_table_describe(const struct args *args);
int cli_table_drop(const struct args *args);
int cli_clients(const struct args *args);
int cli_connection_list(const struct args *args);
int cli_connection_close(const struct args *args);
int cli_config_list(const struct args *args);
int cli_config_get(const struct args *args);
int cli_config_set(const struct args *args);
int cli_config_unset(const struct args *args);
int cli_config_explain(const struct args *args);
void cli_config_note_effect(const char *name); /* Warns if this broker config does not apply at once. */
int cli_user_add(const struct args *args);
int cli_user_list(const struct args *args);
int cli_user_remove(const struct args *args);
int cli_quota_set(const struct args *args);
int cli_quota_list(const struct args *args);
int cli_quota_delete(const struct args *args);
int cli_token_create(const struct args *args);
int cli_token_list(const struct args *args);
int cli_token_renew(const struct args *args);
int cli_token_expire(const struct args *args);
int cli_group_list(const struct args *args);
int cli_group_describe(const struct args *args);
int cli_group_reset(const struct args *args);
int cli_group_send_back(const struct args *args);
int cli_group_delete(const struct args *args);
int cli_acl_list(const struct args *args);
int cli_acl_add(const struct args *args);
int cli_acl_remove(const struct args *args);
int cli_txn_list(const struct args *args);
int cli_txn_describe(const struct args *args);
int cli_txn_abort(const struct args *args);
int cli_mirror_create(const struct args *args);
int cli_mirror_alter(const struct args *args);
int cli_mirror_explain(const struct args *args);
int cli_mirror_list(const struct args *args);
int cli_mirror_describe(const struct args *args);
int cli_mirror_pause(const struct args *args);
int cli_mirror_resume(const struct args *args);
int cli_mirror_verify(const struct args *args);
int cli_mirror_promote(const struct args *args);
int cli_mirror_delete(const struct args *args);
int cli_rebalance(const struct args *args);
int cli_broker_remove(const struct args *args);
int cli_broker_release(const struct args *args);
int cli_broker_maintenance(const struct args *args);
int cli_cluster_describe(const struct args *args);
int cli_cluster_racks(const struct args *args);
int cli_cluster_confirm_recovery(const struct args *args);
int cli_cluster_confirm_store(const struct args *args);
int cli_quorum_describe(const struct args *args);
int cli_quorum_add(const struct args *args);
int cli_quorum_update(const struct args *args);
int cli_quorum_recover(const struct args *args);
int cli_quorum_remove(const struct args *args);

#endif
