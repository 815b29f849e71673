/* errors.c - see errors.h. */
#include "broker/tools/cli/kafka/errors.h"

#include "common/buf.h"
#include "protocol/kafka_error.h"

#include <ctype.h>

/* Those whose exceptions have other names than they. */
static const struct {
    int16_t error;
    const char *name;
} others[] = {
    {KE_UNKNOWN_SERVER_ERROR, "UnknownServer"},
    {KE_CORRUPT_MESSAGE, "CorruptRecord"},
    {KE_REQUEST_TIMED_OUT, "Timeout"},
    {KE_MESSAGE_TOO_LARGE, "RecordTooLarge"},
    {KE_STALE_CONTROLLER_EPOCH, "ControllerMoved"},
    {KE_NETWORK_EXCEPTION, "Network"},
    {KE_INVALID_TOPIC_EXCEPTION, "InvalidTopic"},
    {KE_RECORD_LIST_TOO_LARGE, "RecordBatchTooLarge"},
    {KE_TOPIC_AUTHORIZATION_FAILED, "TopicAuthorization"},
    {KE_GROUP_AUTHORIZATION_FAILED, "GroupAuthorization"},
    {KE_CLUSTER_AUTHORIZATION_FAILED, "ClusterAuthorization"},
    {KE_TOPIC_ALREADY_EXISTS, "TopicExists"},
    {KE_INVALID_CONFIG, "InvalidConfiguration"},
    {KE_OUT_OF_ORDER_SEQUENCE_NUMBER, "OutOfOrderSequence"},
    {KE_DUPLICATE_SEQUENCE_NUMBER, "DuplicateSequence"},
    {KE_INVALID_PRODUCER_ID_MAPPING, "InvalidPidMapping"},
    {KE_INVALID_TRANSACTION_TIMEOUT, "InvalidTxnTimeout"},
    {KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, "TransactionalIdAuthorization"},
    {KE_KAFKA_STORAGE_ERROR, "KafkaStorage"},
    {KE_NON_EMPTY_GROUP, "GroupNotEmpty"},
    {KE_DELEGATION_TOKEN_AUTH_DISABLED, "DelegationTokenDisabled"},
    {KE_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, "UnsupportedByAuthentication"},
    {KE_DELEGATION_TOKEN_AUTHORIZATION_FAILED, "DelegationTokenAuthorization"},
};

/* GROUP_ID_NOT_FOUND -> GroupIdNotFound */
static void put_name(struct buf *out, int16_t error)
{
    for (size_t i = 0; i < countof(others); i++)
        if (others[i].error == error) {
            buf_printf(out, "%s", others[i].name);
            return;
        }
    bool first = true;
    for (const char *at = kafka_error_name(error); *at; at++) {
        if (*at != '_')
            buf_put_u8(out, (uint8_t)(first ? *at : tolower((unsigned char)*at)));
        first = *at == '_';
    }
}

struct str exception_text(struct arena *arena, int16_t error, struct str message)
{
    struct buf out = {0};
    buf_printf(&out, "org.apache.kafka.common.errors.");
    put_name(&out, error);
    buf_printf(&out, "Exception: %.*s",
               STR_ARG(message.size >= 0 ? message : str_of(kafka_error_name(error))));
    struct str text = arena_str(arena, (struct str){(char *)out.data, (int32_t)out.size});
    buf_free(&out);
    return text;
}
