/* help_details.c - see help_details.h. */
#include "broker/tools/main/help_details.h"

#include "common/check.h"

#include <string.h>

#define HELP_WHERE                                                                                     \
    "WHERE is one of:\n"                                                                               \
    "earliest, latest\tThe start or the end of each partition\n"                                       \
    "1234\tAn offset\n"                                                                                \
    "-100\tThe last 100 records of each partition\n"                                                   \
    "-15m\tThe last 15 minutes; also s, h and d\n"                                                     \
    "2026-01-31T12:30\tA day or a time. It is local unless it ends in Z or an offset such as +01:00\n" \
    "@1767225600000\tMilliseconds since 1970\n"

#define HELP_OVERRIDE "--override KEY=VALUE\tReplace a config of FILE; can be repeated\n"

#define HELP_WHOSE_CONFIGS                    \
    "--topic TOPIC\tThe configs of a topic\n" \
    "--group GROUP\tThose of a group\n"       \
    "--broker ID\tThose of one broker\n"      \
    "--all-brokers\tThe dynamic defaults of all brokers\n"
#define HELP_YES "--yes\tDo not ask if the change deletes records\n"

#define HELP_RESOURCES                                              \
    "--topic NAME\tA topic; can be repeated, as can the next two\n" \
    "--group NAME\tA group\n"                                       \
    "--transaction ID\tA transactional id\n"                        \
    "--cluster\tThe cluster itself\n"                               \
    "--prefix\tEach NAME stands for all names that start with it\n"

#define HELP_ACL_ENTRY                                                       \
    "--host ADDRESS\tOnly for clients at this IP address; can be repeated\n" \
    "--deny\tAn ACL that denies instead of allowing\n"

#define HELP_SCHEMA_FILE                                                                                  \
    "--type TYPE\tavro, protobuf or json. The default is by the ending .avsc or .proto, or else the "     \
    "subject's type\n"                                                                                    \
    "--reference NAME=SUBJECT:VERSION\tA schema that this one uses. NAME is the Avro type, the import's " \
    "path or the $ref\n"                                                                                  \
    "--normalize\tNormalize the schema first\n"

#define HELP_WHOSE_QUOTA                                                \
    "--user NAME\tThe quota of this user\n"                             \
    "--client-id ID\tOf this client id; can be combined with a user\n"  \
    "--ip ADDRESS\tOf this address\n"                                   \
    "--default-user\tOf each user that has none of its own\n"           \
    "--default-client-id\tOf each client id that has none of its own\n" \
    "--default-ip\tOf each address that has none of its own\n"
#define HELP_CONNECTIONS                                               \
    "--user NAME\tOnly those of this user\n"                           \
    "--client-id ID\tOnly those with this client.id\n"                 \
    "--address ADDRESS\tOnly those from this IP address or subnet\n"   \
    "--topic TOPIC\tOnly those that have written or read this topic\n" \
    "--group GROUP\tOnly those that have last named this group\n"      \
    "--listener NAME\tOnly those on this listener\n"                   \
    "--broker ID\tOnly those to this broker\n"
#define HELP_USER                                     \
    "--mechanism M\tSCRAM-SHA-256 or SCRAM-SHA-512\n" \
    "--force\tEven if that locks the nodes out of each other\n"

#define HELP_MIRROR                                                                      \
    "--source HOST:PORT\tBootstrap servers of the cluster to copy from\n"                \
    "--source-config FILE\tA client.properties with the source's TLS and SASL configs\n" \
    "--topics REGEX\tThe topics to copy\n"                                               \
    "--throttle BYTES\tBytes per second that each broker may copy\n"                     \
    "--config KEY=VALUE\tAny setting of `cairn mirror explain`; can be repeated\n"       \
    "--wait SECONDS\tHow long to wait for contact with the source (default 5)\n"

#define HELP_MIGRATION                                                                     \
    "--to NEW_DIR\tWhere to write the new node\n"                                          \
    "--dry-run\tCheck and report, and write nothing\n"                                     \
    "--plan DIR\tA directory through which the nodes of a cluster agree on the metadata\n" \
    "--log-dir OLD=NEW\tPut one log directory elsewhere; can be repeated\n"                \
    "--lost-controller ID\tGo on without this controller; give it on every node\n" HELP_OVERRIDE

#define HELP_GENERATION "--from GENERATION\tWhich one to use, if the store has several\n"

static const struct help_details details[] = {
    {"server", NULL,
     HELP_OVERRIDE "KAFKA_* variables set configs too, and `cairn config explain` describes them all.\n",
     "cairn server /etc/cairn/server.properties --override node.id=2\n"},
    {"dev",
     "Run a local cluster for development, until Ctrl-C or the end of its terminal. A directory keeps its "
     "data, nodes and ports.",
     "--nodes N\t1 to 9 (default 3). A higher number adds voters to the cluster in DIR, and restarts its "
     "node if it had only one\n"
     "--racks N\tDeal the nodes out to N racks: a, b, c and so on. DIR keeps them\n"
     "--port P\tThe first broker's port (default 9092); 0 picks free ports\n"
     "--host H\tThe address to listen on (default 127.0.0.1)\n"
     "--dir DIR\tFor data and logs (default cairn-dev)\n"
     "--tiered\tLet topics use tiered storage in DIR/store\n"
     "--demo\tAdd sample topics, light traffic, a healthy consumer group and a lagging one\n"
     "--detach\tReturn once the cluster is ready, and leave it running\n"
     "--status\tShow your running clusters, from any directory; exits with status 1 if there is none\n"
     "--stop\tStop the cluster in DIR. Without --dir and a cairn-dev here, stop your only running one\n",
     "cairn dev --demo\n"
     "cairn dev --detach --nodes 1 --port 0 --dir /tmp/test -o json\n"},
    {"drill watch", NULL, "", "cairn drill watch --bootstrap-server kafka1:9092\n"},
    {"drill", "Inject faults into a `cairn dev` cluster under load, and count lost records.",
     "--times N\tHow often to inject each fault (default 1)\n"
     "--dir DIR\tThe cluster's directory (default cairn-dev)\n"
     "FAULT is one of:\n"
     "kill-leader\tKill a partition's leader\n"
     "kill-controller\tKill the active controller\n"
     "kill-rack\tKill all nodes of a rack, the next rack each time; needs `cairn dev --racks 3`\n"
     "pause\tHalt a node for a while\n"
     "pause-rack\tHalt all nodes of a rack, like a lost zone, which closes no connections\n"
     "roll\tRestart all nodes in turn\n",
     "cairn drill kill-leader --times 3\n"},
    {"ready", "Exit with status 0 if all brokers are ready.",
     "--wait SECONDS\tKeep trying for so long (default 0)\n"
     "--brokers N\tAlso require at least N brokers\n"
     "--self\tCheck only the broker that the command connects to\n"
     "--server-config FILE\tTake the address from this node's server.properties\n",
     "cairn ready --wait 60 --brokers 3\n"},
    {"doctor", NULL, "", "cairn doctor -o json\n"},
    {"set-aside list", NULL, "", "cairn set-aside list /var/lib/cairn\n"},
    {"set-aside remove", "Delete directories that `cairn set-aside list` shows, on the broker's machine.", "",
     "cairn set-aside remove /var/lib/cairn/orders-0.5f0c-stray\n"},
    {"produce", "Produce each line of standard input as a record.",
     "--partition N\tWrite to this partition only\n"
     "--key-separator TEXT\tWhat precedes TEXT in a line is the key. It may have the escapes \\t, \\r, \\0, "
     "\\e, \\\\ and \\xNN\n"
     "--header NAME=VALUE\tAdd a header to each record; can be repeated\n"
     "--timestamp TIME\tEach record's timestamp: +10m, -1h, @MILLISECONDS or 2026-01-31T12:30. A share group "
     "with share.delivery.delay.ms waits for it\n"
     "--acks WHICH\tall (the default) or 1\n"
     "--compression CODEC\tnone (the default), gzip, snappy, lz4 or zstd\n"
     "--timeout SECONDS\tGive up on a record after so long (default 120)\n"
     "--raw\tKeep the CR of a CRLF, a byte order mark and UTF-16 as they are\n"
     "--input FORMAT\ttext (the default), or json for the lines of `consume -o json`, with their keys, "
     "headers, timestamps and partitions\n"
     "--repartition\tWith --input json, let the keys choose the partitions\n"
     "--value-subject SUBJECT\tEach value is JSON, and is encoded by this subject's schema\n"
     "--value-version N\tThat schema's version (default: the latest)\n"
     "--value-message NAME\tIts Protobuf message (default: the first)\n"
     "--key-subject SUBJECT\tThe same for keys\n"
     "--key-version N\tThe version of the keys' schema\n"
     "--key-message NAME\tIts Protobuf message\n",
     "echo hello | cairn produce greetings\n"
     "cairn produce orders --key-separator '\\t' < orders.tsv\n"},
    {"consume",
     "Print records, and wait for more. On a terminal it also waits for a topic that does not exist yet.",
     "--group GROUP\tJoin a consumer group, and resume at its committed offsets\n"
     "--from WHERE\tWhere to begin (default earliest)\n"
     "--partition N\tRead only this partition; can be repeated\n"
     "--count N\tExit after N records\n"
     "--until-end\tExit at the end that the partitions have at the start\n"
     "--format TEXT\tHow to print each record (default %s\\n)\n"
     "--contains TEXT\tPrint only records with TEXT in the key, the value or a header\n"
     "--isolation LEVEL\tread_committed (the default), or read_uncommitted, which also shows aborted and "
     "open transactions\n"
     "--decode\tShow Avro, Protobuf and JSON Schema records as JSON, which --contains then "
     "searches\n" HELP_WHERE "In the TEXT of --format:\n"
     "%s, %k\tThe value, the key\n"
     "%S, %K\tTheir sizes; -1 stands for null\n"
     "%h\tThe headers\n"
     "%t, %p, %o\tThe topic, the partition, the offset\n"
     "%T\tThe timestamp in milliseconds\n"
     "%%, \\n, \\t, \\xNN\tA percent sign, a newline, a tab, any byte\n",
     "cairn consume greetings --until-end\n"
     "cairn consume orders --from -15m --format '%k %s\\n'\n"},
    {"topic create", NULL,
     "--partitions N\tThe default is the brokers' num.partitions\n"
     "--replication-factor N\tThe default is the brokers' default.replication.factor\n"
     "--config KEY=VALUE\tA topic config; can be repeated\n",
     "cairn topic create orders --partitions 3 --config retention.ms=86400000\n"},
    {"topic list", NULL, "--deleted\tList the deleted topics that can be undeleted\n", "cairn topic list\n"},
    {"topic describe", NULL, "", "cairn topic describe orders\n"},
    {"topic add-partitions", NULL, "--count N\tHow many to add (default 1)\n",
     "cairn topic add-partitions orders --count 3\n"},
    {"topic set-replication", NULL, "", "cairn topic set-replication orders 3\n"},
    {"topic elect-leaders", "Run a preferred leader election, by default for all partitions.",
     "--partition N\tOnly this partition; can be repeated\n"
     "--unclean\tAccept data loss in the offline partitions of these topics: elect the best log that is "
     "online, and print what is lost\n"
     "--all\tWith --unclean, take every topic, also the internal ones\n",
     "cairn topic elect-leaders orders\n"},
    {"topic offsets", "Show each partition's earliest and latest offset.",
     "--time WHERE\tAlso show the offset at this place\n" HELP_WHERE,
     "cairn topic offsets orders --time -15m\n"},
    {"topic delete", NULL,
     "--permanent\tDo not keep it for undeleting, and drop its table; also for a deleted topic\n"
     "--id ID\tWith --permanent: the deleted topic with this id\n",
     "cairn topic delete orders\n"},
    {"topic undelete", NULL,
     "--as NEW\tGive it another name\n"
     "--id ID\tThe topic's id, if several had its name\n"
     "--replace\tDelete the topic that has the name; stop its clients first\n"
     "--config KEY=VALUE\tSet retention.ms or retention.bytes first\n",
     "cairn topic undelete orders --as orders-old\n"},
    {"schema list", NULL, "", "cairn schema list orders-value\n"},
    {"schema get", "Print a schema, by default the latest one of SUBJECT.",
     "--version N\tThis version of SUBJECT\n"
     "--id ID\tThe schema with this id, without a SUBJECT\n",
     "cairn schema get orders-value --version 1\n"},
    {"schema register",
     "Register the schema in FILE as the next version of SUBJECT, unless the subject has it.",
     HELP_SCHEMA_FILE, "cairn schema register orders-value order.avsc\n"},
    {"schema check",
     "Exit with status 0 if the schema in FILE is compatible with SUBJECT, or print why it is not.",
     HELP_SCHEMA_FILE "--allow-new\tSucceed for a subject that does not exist\n",
     "cairn schema check orders-value order.avsc\n"},
    {"schema delete", "Soft-delete a subject, whose ids still resolve.",
     "--version N\tOnly this version\n"
     "--permanent\tRemove what was soft-deleted\n",
     "cairn schema delete orders-value --version 2\n"},
    {"config list", "List the configs that are set, and their sources.",
     HELP_WHOSE_CONFIGS "--defaults\tInclude default values\n",
     "cairn config list --topic orders --defaults\n"},
    {"config get", NULL, HELP_WHOSE_CONFIGS, "cairn config get retention.ms --topic orders\n"},
    {"config set", NULL, HELP_WHOSE_CONFIGS HELP_YES,
     "cairn config set retention.ms=86400000 --topic orders\n"},
    {"config unset", NULL, HELP_WHOSE_CONFIGS HELP_YES, "cairn config unset retention.ms --topic orders\n"},
    {"config explain", NULL, "", "cairn config explain retention.ms\n"},
    {"user add", NULL, HELP_USER, "cairn user add alice < password.txt\n"},
    {"user list", NULL, "", "cairn user list\n"},
    {"user remove", NULL, HELP_USER, "cairn user remove alice\n"},
    {"quota set", NULL,
     HELP_WHOSE_QUOTA
     "Keys, each for one broker:\n"
     "producer_byte_rate\tBytes per second\n"
     "consumer_byte_rate\tBytes per second\n"
     "request_percentage\tPercent of one thread's time\n"
     "controller_mutation_rate\tPartitions created or deleted per second, in the whole cluster\n"
     "connection_creation_rate\tNew connections per second; only for addresses\n",
     "cairn quota set producer_byte_rate=1048576 --user alice\n"},
    {"quota list",
     "List the quotas with their use over the last 10 to 15 seconds. A limit holds for each broker, so "
     "compare it "
     "with BUSIEST_BROKER. THROTTLED is the mean number of paused connections.",
     "", "cairn quota list\n"},
    {"quota delete", NULL, HELP_WHOSE_QUOTA, "cairn quota delete --user alice\n"},
    {"token create", NULL,
     "--owner USER\tThe user that the token stands for (default: you)\n"
     "--renewer USER\tAnother user who may renew it; can be repeated\n"
     "--lifetime TIME\tIts maximum lifetime, as in 90s, 15m, 12h or 7d\n",
     "cairn token create --renewer scheduler --lifetime 12h\n"},
    {"token list", NULL, "", "cairn token list alice\n"},
    {"token renew", "Renew delegation tokens, by default for the brokers' renewal period.",
     "--for TIME\tFor so long, as in 90s, 15m, 12h or 7d\n", "cairn token renew TOKEN_ID --for 12h\n"},
    {"token expire", "Expire delegation tokens, by default immediately.",
     "--in TIME\tAfter so long, as in 90s, 15m, 12h or 7d\n", "cairn token expire TOKEN_ID\n"},
    {"group list", NULL, "", "cairn group list\n"},
    {"group describe", NULL, "--rebalances\tShow its recent rebalances and their reasons\n",
     "cairn group describe billing\n"},
    {"group reset-offsets", "Reset the offsets of an inactive group.",
     "--topic TOPIC\tRequired; can be repeated\n"
     "--to WHERE\tRequired\n"
     "--execute\tCommit the new offsets, which are otherwise only shown\n" HELP_WHERE,
     "cairn group reset-offsets billing --topic orders --to -15m --execute\n"},
    {"group send-back",
     "Write a share group's dead letters to their source topics again. The consumer group GROUP.send-back "
     "remembers how far it got.",
     "--topic TOPIC\tThe dead-letter topic; by default the group's\n"
     "--unverified\tAlso send records that cannot be compared with their original\n"
     "--skip\tPass over dead letters that can never be sent, instead of stopping there\n"
     "--execute\tSend the records, which are otherwise only shown\n",
     "cairn group send-back workers --execute\n"},
    {"group delete", NULL, "", "cairn group delete billing\n"},
    {"acl list", NULL, HELP_RESOURCES, "cairn acl list --topic orders\n"},
    {"acl add",
     "Allow operations (read, write, create, delete, alter, describe, ..., all) for a user, or for all users "
     "with '*'.",
     HELP_RESOURCES HELP_ACL_ENTRY, "cairn acl add alice read --topic orders --group billing\n"},
    {"acl remove", NULL, HELP_RESOURCES HELP_ACL_ENTRY, "cairn acl remove alice read --topic orders\n"},
    {"connection list", NULL,
     HELP_CONNECTIONS "--by FIELD\tAdd them up by user, client-id, address or software\n"
                      "--closed\tAlso the last 1,000 that have ended on each broker\n"
                      "--nodes\tAlso those between nodes\n"
                      "--long\tShow all fields; one that ends in _1m is of the last minute\n"
                      "--limit N\tShow at most N rows (default: 1000)\n",
     "cairn connection list --topic orders\n"},
    {"connection close", NULL, HELP_CONNECTIONS "--yes\tDo not ask on a terminal\n",
     "cairn connection close --user alice\n"},
    {"clients", NULL, "", "cairn clients -o json\n"},
    {"txn list", NULL, "", "cairn txn list\n"},
    {"txn describe", NULL, "", "cairn txn describe orders\n"},
    {"txn abort",
     "Abort a hanging transaction in a partition. `cairn doctor` prints this command with all values.",
     "--partition N\tThe partition (default 0)\n"
     "--producer ID\tThe transaction's producer id\n"
     "--epoch N\tIts producer epoch\n"
     "--coordinator-epoch N\tThe coordinator epoch for the marker (default 0)\n",
     "cairn txn abort orders --partition 0 --producer 1000 --epoch 3\n"},
    {"rebalance", "Plan a partition reassignment that balances the brokers.",
     "--dry-run\tOnly print the plan (the default)\n"
     "--execute\tRun it\n"
     "--cancel\tCancel all moves, removals and replication changes, and pause the balancer\n"
     "--status\tShow what moves, why, and what stalls it\n"
     "--resume\tLet a paused balancer go on\n"
     "--exclude-broker ID\tCordon and empty a broker; can be repeated\n"
     "--repair-only\tMove only the replicas of brokers that are down or excluded\n"
     "--max-moves N\tMoves at a time for each broker (default 5)\n"
     "--throttle BYTES\tLimit their replication, in bytes per second\n",
     "cairn rebalance --execute --throttle 50000000\n"},
    {"broker remove",
     "Cordon and drain a broker, and exit with status 0 when it is safe to stop. It is unregistered once it "
     "has stopped. The removal continues if the command is interrupted.",
     "--cancel\tEnd the removal, and lift the cordon\n", "cairn broker remove 4\n"},
    {"broker maintenance",
     "Prepare a broker for a restart: move its leaders away until then, and hold its repairs. It fails if "
     "stopping the broker would take a partition below min.insync.replicas or cost the quorum.",
     "--rack RACK\tInstead of ID: check all brokers of that rack together, and mark all or none\n"
     "--for DURATION\tHow long to hold repairs, as in 30m or 4h (default 1h)\n"
     "--force\tOnly warn if it is not safe to stop\n"
     "--end\tEnd the maintenance, and move the leaders back\n",
     "cairn broker maintenance 2 --for 4h\n"},
    {"broker release", NULL, "", "cairn broker release 3\n"},
    {"mirror create",
     "Copy topics, configs, ACLs and group offsets from a Kafka or Cairn cluster, at the same offsets.",
     HELP_MIRROR, "cairn mirror create old --source kafka1:9092\n"},
    {"mirror alter", "Change a mirror's settings. --source-config replaces all its security settings.",
     HELP_MIRROR "--unset KEY\tReturn a setting to its default; can be repeated\n",
     "cairn mirror alter old --throttle 10000000\n"},
    {"mirror explain", NULL, "", "cairn mirror explain\n"},
    {"mirror list", NULL, "", "cairn mirror list\n"},
    {"mirror describe", NULL, "", "cairn mirror describe old\n"},
    {"mirror pause", NULL, "", "cairn mirror pause old\n"},
    {"mirror resume", NULL, "", "cairn mirror resume old\n"},
    {"mirror verify", NULL, "--timeout SECONDS\tHow long to wait for the mirror (default 30)\n",
     "cairn mirror verify old\n"},
    {"mirror promote", "Copy up to the source's end, then open the topics for producers.",
     "--force\tDo not wait for the source\n"
     "--deny-writes\tFirst add an ACL at the source that stops its producers\n"
     "--timeout SECONDS\tHow long to wait (default 300)\n",
     "cairn mirror promote old\n"},
    {"mirror delete", "Delete a mirror, and keep its promoted topics.",
     "--force\tFirst promote the other topics by force\n"
     "--timeout SECONDS\tHow long to wait (default 300)\n",
     "cairn mirror delete old\n"},
    {"cluster describe", NULL, "", "cairn cluster describe\n"},
    {"cluster racks",
     "Show the brokers, voters, leaders and replicas in each broker.rack. If the rack were lost now, "
     "WOULD_BE_OFFLINE "
     "more partitions would have no leader, and WOULD_BE_UNDER_MIN_ISR others would reject acks=all.",
     "", "cairn cluster racks\n"},
    {"cluster confirm-recovery", NULL, "", "cairn cluster confirm-recovery\n"},
    {"cluster confirm-store", NULL, "--yes\tDo not ask on a terminal\n", "cairn cluster confirm-store\n"},
    {"quorum describe", NULL, "", "cairn quorum describe\n"},
    {"quorum add", NULL, "", "cairn quorum add 4@kafka4:9093\n"},
    {"quorum update", NULL, "", "cairn quorum update 3@kafka3:9093\n"},
    {"quorum remove", NULL, "", "cairn quorum remove 4\n"},
    {"quorum recover", NULL,
     "--dry-run\tCheck and report, and write nothing\n"
     "--join\tSet this node's metadata aside instead, so that it joins a recovered quorum\n" HELP_OVERRIDE,
     "cairn quorum recover /etc/cairn/server.properties --dry-run\n"
     "cairn quorum recover /etc/cairn/server.properties --join\n"},
    {"import", NULL, HELP_MIGRATION, "cairn import server.properties --dry-run --to /var/lib/cairn\n"},
    {"table list", NULL, "", "cairn table list\n"},
    {"table describe", NULL, "--id ID\tThe table's id, if several have the name\n",
     "cairn table describe orders\n"},
    {"table drop", NULL,
     "--id ID\tThe table's id, if several have the name\n"
     "--keep-files\tOnly forget the table, and leave its files in the store\n"
     "--yes\tDo not ask on a terminal\n",
     "cairn table drop orders\n"},
    {"backup status", NULL, "", "cairn backup status\n"},
    {"backup verify", NULL,
     "--max-age DURATION\tFail if the cut is older, as in 15m, 2h or 1d\n" HELP_GENERATION
     "--ignore-topic TOPIC\tDo not let this topic hold the cut back; can be repeated\n" HELP_OVERRIDE,
     "cairn backup verify server.properties\n"},
    {"backup read", NULL,
     "--at TIME\tAs the topic was then: 2026-01-31T12:30, -15m or @MILLISECONDS\n"
     "--until-offset N\tEnd each partition before this offset\n"
     "--partition N\tRead only this partition; can be repeated\n"
     "--id ID\tThe topic's id, if several had its name\n"
     "--allow-incomplete\tPrint what there is, although the store lacks records or checkpoints\n"
     "--skip-object KEY\tTreat this damaged object of the store as missing; can be repeated\n"
     "--format TEXT\tHow to print each record, as in cairn consume (default %s\\n)\n" HELP_GENERATION
         HELP_OVERRIDE,
     "cairn backup read server.properties prices --at -30m -o json\n"},
    {"restore", NULL,
     "--dry-run\tCheck and report, and write nothing\n" HELP_GENERATION
     "--at TIME\tRestore the cluster as it was then, as in 2026-01-31T12:30 or -15m\n"
     "--restore-access\tWith --at, bring back the users, passwords, ACLs and tokens that were removed since\n"
     "--brokers IDS\tAll new brokers, as in 1,2,3, if their ids or their number differ\n"
     "--new\tMake a new plan, instead of using that of an earlier restore\n"
     "--once\tDo nothing if the node has data, and never restore the cluster a second time\n"
     "--after-gaps\tBegin a partition after its missing objects\n"
     "--latest-cut\tKeep the latest cut, although a backup that has begun again then lacks records\n"
     "--keep-plan\tUse the plan of an earlier restore, although the store has later records\n"
     "--drill\tMake a cluster with an id of its own that writes nothing to the store\n"
     "--plan DIR\tWhere the nodes of a drill share their plan\n"
     "--ignore-topic TOPIC\tDo not let this topic hold the cut back; can be repeated\n"
     "--topic-config TOPIC:KEY=VALUE\tChange a topic's config before the start; can be repeated\n"
     "--allow-incomplete\tRestore what there is, although the store lacks records or metadata\n"
     "--skip-object KEY\tTreat this damaged object of the store as missing; can be repeated\n"
     "--allow-weaker-security\tRestore although FILE protects less than the lost cluster did\n" HELP_OVERRIDE,
     "cairn restore server.properties --dry-run\ncairn restore server.properties --at -30m\n"},
    {"export", NULL, HELP_MIGRATION, "cairn export server.properties --dry-run --to /var/lib/kafka\n"},
    {"certs dev", NULL,
     "--dir DIR\tWhere to write them (default cairn-certs)\n"
     "--host HOST\tA host name or address of the brokers; can be repeated\n"
     "--user NAME\tA user who gets a certificate and a config file; can be repeated\n",
     "cairn certs dev --host kafka1 --user alice\n"},
    {"completion", NULL, "", "source <(cairn completion bash)\n"},
    {"version", NULL, "", "cairn version\n"},
    {"help",
     "Show the main commands by task, or the help of a command or command group. `cairn help all` lists "
     "every command.",
     "--man\tPrint the man page\n", "cairn help topic create\n"},
};

const struct help_details *help_details_of(const char *command)
{
    size_t at = 0;
    while (at < countof(details) && strcmp(details[at].command, command) != 0)
        at++;

    verify(at < countof(details));
    return &details[at];
}
