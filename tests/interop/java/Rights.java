/* The calls of Kafka's clients by alice, with too few rights and with just enough. Takes PART SERVERS OPEN_SERVER, of which the
   last asks for no password. It says "[RIGHTS] CALL: RESULT" of each, as Calls does. The parts share no names.
   What ends in "none" is not there; what begins with "x" is never hers. */
import static org.apache.kafka.clients.admin.AlterConfigOp.OpType.SET;
import static org.apache.kafka.common.acl.AclOperation.*;
import static org.apache.kafka.common.acl.AclPermissionType.*;
import static org.apache.kafka.common.resource.PatternType.*;
import static org.apache.kafka.common.resource.ResourceType.*;

import java.io.DataInputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.regex.Pattern;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.utils.Utils;

@SuppressWarnings({"deprecation", "removal"})
public class Rights {
    private static final Duration SHORT = Duration.ofMillis(10);
    private static final Uuid NO_ID = new Uuid(7, 7);
    private static final String ALICE = "User:alice", THE_CLUSTER = "kafka-cluster", MARK = "User:mark";
    private static String servers, rung;
    private static int count;
    private static Admin root, alice;

    /** One operation on some resources, whose names begin with the same letter. A name that ends in "-" stands for all that fresh() makes of it. */
    record Right(AclOperation operation, ResourceType type, String... names) {
        Right as(AclOperation another) { return new Right(another, type, names); }
        Stream<AclBinding> to(AclPermissionType permission) { return Stream.of(names).map(name -> acl(permission, operation, type, name.endsWith("-") ? PREFIXED : LITERAL, name)); }
        Stream<AclBinding> denied() { return Stream.concat(to(DENY), Stream.of(acl(ALLOW, ALL, type, PREFIXED, type == CLUSTER ? THE_CLUSTER : names[0].substring(0, 1)))); }
        @Override public String toString() { return operation + " " + type; }
    }

    static Right onCluster(AclOperation operation) {
        return new Right(operation, CLUSTER, THE_CLUSTER);
    }

    static String fresh(String name) {
        return name.endsWith("-") ? name + ++count : name;
    }

    static AclBinding acl(AclPermissionType permission, AclOperation operation, ResourceType type, PatternType pattern, String name) {
        return acl(ALICE, "*", permission, operation, type, pattern, name);
    }

    static AclBinding acl(String who, String host, AclPermissionType permission, AclOperation operation, ResourceType type, PatternType pattern, String name) {
        return new AclBinding(new ResourcePattern(type, name, pattern), new AccessControlEntry(who, host, operation, permission));
    }

    /** These are in force then, and no others; one that stays is never gone. The node learns of changes in their order: with the mark it knows all that was before. */
    static void grant(String name, Stream<AclBinding> acls) throws Exception {
        Set<AclBinding> all = Stream.concat(acls, Stream.of(acl(MARK, "*", ALLOW, DESCRIBE, GROUP, LITERAL, fresh("mark-")))).collect(Collectors.toSet());
        root.createAcls(all).all().get();
        Calls.until("the new ACLs", () -> inForce().containsAll(all));
        root.deleteAcls(inForce().stream().filter(one -> !all.contains(one)).map(AclBinding::toFilter).toList()).all().get();
        Calls.until("the old ACLs to go", () -> all.containsAll(inForce()));
        rung = name;
    }

    static Collection<AclBinding> inForce() throws Exception {
        return root.describeAcls(AclBindingFilter.ANY).values().get();
    }

    static void grant(Right... rights) throws Exception {
        grant(listed(rights), allow(Stream.of(rights)));
    }

    static String listed(Right... rights) {
        return rights.length == 0 ? "nothing" : Stream.of(rights).map(Right::toString).collect(Collectors.joining(", "));
    }

    static Stream<AclBinding> allow(Stream<Right> rights) {
        return rights.flatMap(right -> right.to(ALLOW));
    }

    /** Of the rights that the calls need one at a time is missing, is only Describe, or is denied amid all others: where two are
        missing, chance decides which a client hears of first. Just those that are needed come last, so the calls may destroy. */
    static void ladder(Calls.Action calls, List<Right> always, Right... needs) throws Exception {
        for (Right need : needs) {
            List<AclBinding> rest = allow(Stream.concat(always.stream(), Stream.of(needs).filter(other -> other != need))).toList();
            under("no " + need, rest.stream(), calls);
            if (need.operation != DESCRIBE)
                under("DESCRIBE for " + need, Stream.concat(rest.stream(), need.as(DESCRIBE).to(ALLOW)), calls);
            under("denied " + need, Stream.concat(rest.stream(), need.denied()), calls);
        }
        under("just " + listed(needs), allow(Stream.concat(always.stream(), Stream.of(needs))), calls);
    }

    static void ladder(Calls.Action calls, Right... needs) throws Exception {
        ladder(calls, List.of(), needs);
    }

    static void under(String name, Stream<AclBinding> acls, Calls.Action calls) throws Exception {
        grant(name, acls);
        calls.run();
    }

    static void say(String name, Callable<?> call) {
        Calls.say("[" + rung + "] " + name, call);
    }

    static void does(String name, Calls.Action action) {
        Calls.does("[" + rung + "] " + name, action);
    }

    static Object[] as(String user, Object... more) {
        String login = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"%s\" password=\"%1$s\";".formatted(user);
        return Calls.brisk(Stream.concat(Stream.of("security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.jaas.config", login, "metric.reporters", "",
                                                   "enable.metrics.push", false, "max.block.ms", 120000, "allow.auto.create.topics", false), Stream.of(more)).toArray());
    }

    static TopicPartition at(String topic) {
        return new TopicPartition(topic, 0);
    }

    static void send(Producer<String, String> producer, String topic) throws Exception {
        producer.send(new ProducerRecord<>(topic, 0, 1000000000000L, "k", "v")).get();
    }

    /** Each has one partition with one record. */
    static CreateTopicsResult create(String... topics) throws Exception {
        CreateTopicsResult made = root.createTopics(Stream.of(topics).map(name -> new NewTopic(name, 1, (short) 1).configs(Map.of("retention.ms", "-1"))).toList());
        made.all().get();
        grant();
        try (var producer = Clients.producer(servers, as("root", "enable.idempotence", false))) {
            for (String topic : topics)
                send(producer, topic);
        }
        return made;
    }

    static void configs(String setting, String value, Right describe, ConfigResource.Type type, String... names) throws Exception {
        List<ConfigResource> all = Stream.of(names).map(name -> new ConfigResource(type, name)).toList();
        ladder(() -> say("describeConfigs", () -> alice.describeConfigs(all).values().entrySet().stream()
            .map(one -> Map.entry(one.getKey(), one.getValue().thenApply(config -> null)))), describe);
        ladder(() -> say("incrementalAlterConfigs", () -> alice.incrementalAlterConfigs(all.stream().collect(Collectors.toMap(one -> one, one -> List.of(Calls.op(SET, setting, value)))),
            new AlterConfigsOptions().validateOnly(type == ConfigResource.Type.BROKER_LOGGER)).values()), describe.as(ALTER_CONFIGS));
    }

    static void topics() throws Exception {
        CreateTopicsResult old = create("t", "t-named", "t-id", "xt", "xt-doomed");
        Uuid id = old.topicId("t").get(), doomed = old.topicId("t-id").get(), foreign = old.topicId("xt").get();
        Right topic = new Right(DESCRIBE, TOPIC, "t", "t-none");
        List<String> three = List.of("t", "t-none", "xt");
        DescribeTopicsOptions full = new DescribeTopicsOptions().includeAuthorizedOperations(true);
        Calls.Action offsets = () -> each("listOffsets", List.of(at("t"), at("xt"), at("xt-none")), p -> alice.listOffsets(Map.of(p, OffsetSpec.latest())).partitionResult(p));
        ladder(() -> {
            say("listTopics", () -> alice.listTopics(new ListTopicsOptions().listInternal(true)).names());
            say("describeTopics", () -> alice.describeTopics(List.of("t", "t-none", "xt", "xt-none", "x y"), full).topicNameValues());
            say("describeTopics by id", () -> alice.describeTopics(TopicCollection.ofTopicIds(List.of(id)), full).allTopicIds());
            say("describeTopics by an unknown id", () -> alice.describeTopics(TopicCollection.ofTopicIds(List.of(NO_ID)), full).allTopicIds());
            offsets.run();
        }, topic);
        under("nothing", Stream.of(), offsets); // From here on the client knows the leader of t, and asks that one at once.
        ladder(() -> say("describeProducers", () -> alice.describeProducers(List.of(at("t"))).all()), topic.as(READ));
        ladder(() -> say("deleteRecords", () -> alice.deleteRecords(Map.of(at("t"), RecordsToDelete.beforeOffset(1), at("xt-none"), RecordsToDelete.beforeOffset(1))).lowWatermarks()), topic.as(DELETE));
        ladder(() -> say("createPartitions", () -> alice.createPartitions(three.stream().collect(Collectors.toMap(name -> name, name -> NewPartitions.increaseTo(2)))).values()), topic.as(ALTER));
        configs("segment.ms", "70000", topic.as(DESCRIBE_CONFIGS), ConfigResource.Type.TOPIC, "t", "t-none", "xt", "xt-none", "x y");

        Calls.Action creates = () -> {
            for (boolean dry : List.of(true, false)) {
                String name = fresh("t-new-");
                CreateTopicsResult made = alice.createTopics(Stream.of(name, "t", "xt", "x y", "__cluster_metadata").map(one -> new NewTopic(one, 1, (short) 1)).toList(), new CreateTopicsOptions().validateOnly(dry));
                say("createTopics validateOnly=" + dry, () -> Calls.show(made.values()).replace(name, "t-new"));
                say("and what it tells", () -> Calls.words(made.topicId(name), made.numPartitions(name), made.config(name).thenApply(config -> config.get("segment.ms").value())));
            }
        };
        Right create = new Right(CREATE, TOPIC, "t-new-", "t");
        ladder(creates, create);
        grant(create, create.as(DESCRIBE_CONFIGS));
        creates.run();
        under("CREATE CLUSTER, denied CREATE TOPIC", Stream.concat(onCluster(CREATE).to(ALLOW), create.to(DENY)), creates);

        ladder(() -> {
            say("deleteTopics", () -> alice.deleteTopics(List.of("t-named", "t-none", "xt", "xt-none")).topicNameValues());
            var gone = alice.deleteTopics(TopicCollection.ofTopicIds(List.of(doomed, NO_ID, foreign))).topicIdValues();
            say("deleteTopics by the ids of t-id, of none and of xt", () -> Calls.words(gone.get(doomed), gone.get(NO_ID), gone.get(foreign)));
        }, new Right(DELETE, TOPIC, "t-named", "t-id", "t-none"));
        grant("DELETE TOPIC, denied DESCRIBE TOPIC", Stream.concat(topic.as(DELETE).to(ALLOW), topic.to(DENY)));
        say("deleteTopics", () -> alice.deleteTopics(three).topicNameValues());
        say("deleteTopics by id", () -> alice.deleteTopics(TopicCollection.ofTopicIds(List.of(id))).all());
        grant(onCluster(DELETE));
        say("deleteTopics", () -> alice.deleteTopics(List.of("xt-doomed", "xt-none")).topicNameValues());
    }

    static void cluster() throws Exception {
        create("b");
        TopicPartitionReplica replica = new TopicPartitionReplica("b", 0, 1);
        Set<TopicPartition> some = Set.of(at("b"), at("b-none"));
        ladder(() -> {
            say("describeCluster", () -> { var all = alice.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true)); return Calls.words(all.nodes(), all.authorizedOperations()); });
            does("describeFeatures", () -> alice.describeFeatures().featureMetadata().get());
            say("describeMetadataQuorum", () -> alice.describeMetadataQuorum().quorumInfo().get().leaderId());
            say("describeLogDirs", () -> alice.describeLogDirs(List.of(1)).allDescriptions().get().get(1).values().stream().map(d -> d.replicaInfos().containsKey(at("b"))));
            say("describeReplicaLogDirs", () -> alice.describeReplicaLogDirs(List.of(replica)).all().get().get(replica).getCurrentReplicaLogDir() != null);
            say("listPartitionReassignments", () -> Calls.words(alice.listPartitionReassignments().reassignments(), alice.listPartitionReassignments(some).reassignments()));
            say("describeUserScramCredentials", () -> Calls.words(alice.describeUserScramCredentials().all(), alice.describeUserScramCredentials(List.of("alice")).description("alice")));
        }, onCluster(DESCRIBE));
        ladder(() -> {
            say("electLeaders", () -> Calls.words(alice.electLeaders(ElectionType.PREFERRED, some).partitions(), alice.electLeaders(ElectionType.UNCLEAN, null).partitions()));
            say("alterPartitionReassignments", () -> alice.alterPartitionReassignments(some.stream().collect(Collectors.toMap(p -> p, p -> Optional.empty()))).values());
            say("alterReplicaLogDirs", () -> alice.alterReplicaLogDirs(Map.of(replica, "/none")).all());
            say("updateFeatures", () -> Calls.feature(alice, "transaction.version", 2, FeatureUpdate.UpgradeType.UPGRADE, true));
            say("unregisterBroker", () -> alice.unregisterBroker(9).all());
            say("addRaftVoter", () -> alice.addRaftVoter(9, NO_ID, Set.of(new RaftVoterEndpoint("CONTROLLER", "127.0.0.1", 1)), new AddRaftVoterOptions().setClusterId(Optional.of("other"))).all());
            say("removeRaftVoter", () -> alice.removeRaftVoter(9, NO_ID, new RemoveRaftVoterOptions().setClusterId(Optional.of("other"))).all());
            say("alterUserScramCredentials", () -> alice.alterUserScramCredentials(List.of(new UserScramCredentialDeletion("none", ScramMechanism.SCRAM_SHA_256),
                new UserScramCredentialUpsertion("alice", new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), "secret"))).values());
        }, onCluster(ALTER));
        ladder(() -> {
            say("describeClientQuotas", () -> alice.describeClientQuotas(ClientQuotaFilter.all()).entities());
            say("listConfigResources", () -> Calls.named("b", alice.listConfigResources().all(), ConfigResource::name));
            say("listClientMetricsResources", () -> alice.listClientMetricsResources().all());
        }, onCluster(DESCRIBE_CONFIGS));
        ladder(() -> say("alterClientQuotas", () -> alice.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", "alice")),
            List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e9))))).all()), onCluster(ALTER_CONFIGS));
        configs("max.connections", "70000", onCluster(DESCRIBE_CONFIGS), ConfigResource.Type.BROKER, "1", "");
        configs("root", "INFO", onCluster(DESCRIBE_CONFIGS), ConfigResource.Type.BROKER_LOGGER, "1");
        configs("metrics", "a", onCluster(DESCRIBE_CONFIGS), ConfigResource.Type.CLIENT_METRICS, "xb-metrics");

        KafkaPrincipal bob = new KafkaPrincipal("User", "bob");
        DelegationToken token = root.createDelegationToken(new CreateDelegationTokenOptions().owner(bob)).delegationToken().get();
        Calls.Action sees = () -> say("describeDelegationToken", () -> alice.describeDelegationToken().delegationTokens().get().stream().map(one -> one.tokenInfo().owner()));
        ladder(sees, new Right(DESCRIBE_TOKENS, USER, "User:bob"));
        ladder(sees, new Right(DESCRIBE, DELEGATION_TOKEN, token.tokenInfo().tokenId()));
        ladder(() -> each("createDelegationToken", List.of(bob, new KafkaPrincipal("User", "alice")), owner -> alice.createDelegationToken(new CreateDelegationTokenOptions().owner(owner))
            .delegationToken().thenApply(one -> one.tokenInfo().tokenRequester())), new Right(CREATE_TOKENS, USER, "User:bob"));
        grant(new Right(ALL, USER, "User:bob"), new Right(ALL, DELEGATION_TOKEN, "*"));
        does("renewDelegationToken of another", () -> alice.renewDelegationToken(token.hmac()).expiryTimestamp().get());
        does("expireDelegationToken of another", () -> alice.expireDelegationToken(token.hmac()).expiryTimestamp().get());
    }

    static Consumer<String, String> member(String user, String protocol, String group) {
        return Clients.consumer(servers, as(user, "group.protocol", protocol, "group.id", group));
    }

    static ShareConsumer<String, String> sharer(String user, String group) throws Exception {
        Calls.alter(root, new ConfigResource(ConfigResource.Type.GROUP, group), false, Calls.op(SET, "share.auto.offset.reset", "earliest"), Calls.op(SET, "share.record.lock.duration.ms", "60000")).get();
        grant(rung, inForce().stream()); // For the mark.
        return new KafkaShareConsumer<>(Clients.settings(servers, as(user, "group.id", group, "share.acknowledgement.mode", "explicit")), new StringDeserializer(), new StringDeserializer());
    }

    /** A member of a streams group comes and goes. Kafka Streams itself would take seconds for that. */
    static void streamsGroup(String server, String group, String topic) throws Exception {
        var join = new StreamsGroupHeartbeatRequestData().setGroupId(group).setMemberId("one").setProcessId("one").setRebalanceTimeoutMs(60000)
            .setActiveTasks(List.of()).setStandbyTasks(List.of()).setWarmupTasks(List.of()).setTopology(new StreamsGroupHeartbeatRequestData.Topology()
                .setSubtopologies(List.of(new StreamsGroupHeartbeatRequestData.Subtopology().setSubtopologyId("0").setSourceTopics(List.of(topic)))));
        try (Socket socket = new Socket(Utils.getHost(server), Utils.getPort(server))) {
            DataInputStream in = new DataInputStream(socket.getInputStream());
            for (var beat : List.of(join, new StreamsGroupHeartbeatRequestData().setGroupId(group).setMemberId("one").setMemberEpoch(-1))) {
                AbstractRequest request = new StreamsGroupHeartbeatRequest.Builder(beat).build((short) 0);
                RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "calls", 0);
                ByteBuffer bytes = request.serializeWithHeader(header);
                socket.getOutputStream().write(ByteBuffer.allocate(4 + bytes.remaining()).putInt(bytes.remaining()).put(bytes).array());
                var answer = (StreamsGroupHeartbeatResponse) AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
                Clients.check(answer.data().errorCode() == 0, "%s", answer);
            }
        }
    }

    static void looks(List<String> groups) {
        say("listGroups", () -> Calls.named("g-", alice.listGroups().all(), GroupListing::groupId));
        say("describeConsumerGroups", () -> alice.describeConsumerGroups(groups, new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true)).describedGroups());
        say("describeClassicGroups", () -> alice.describeClassicGroups(groups, new DescribeClassicGroupsOptions().includeAuthorizedOperations(true)).describedGroups());
        say("describeShareGroups", () -> alice.describeShareGroups(groups, new DescribeShareGroupsOptions().includeAuthorizedOperations(true)).describedGroups());
        say("describeStreamsGroups", () -> alice.describeStreamsGroups(groups, new DescribeStreamsGroupsOptions().includeAuthorizedOperations(true)).describedGroups().entrySet().stream()
            .map(one -> Map.entry(one.getKey(), one.getValue().thenApply(g -> Calls.words(g.groupState(), g.subtopologies().stream().map(s -> s.sourceTopics()), g.authorizedOperations())))));
        for (List<TopicPartition> of : Arrays.asList(null, List.of(at("g"), at("g-none"), at("xg"), at("xg-none")))) {
            String which = of == null ? " of all" : " of some";
            for (String group : List.of("g-offsets", "g-none"))
                say("listConsumerGroupOffsets " + group + which, () -> alice.listConsumerGroupOffsets(Map.of(group, new ListConsumerGroupOffsetsSpec().topicPartitions(of))).all());
            say("listStreamsGroupOffsets" + which, () -> alice.listStreamsGroupOffsets(Map.of("g-streams", new ListStreamsGroupOffsetsSpec().topicPartitions(of))).all());
            for (String group : List.of("g-shared", "g-none"))
                say("listShareGroupOffsets " + group + which, () -> alice.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec().topicPartitions(of))).all());
        }
    }

    static void groups(String open) throws Exception {
        create("g", "xg");
        streamsGroup(open, "g-streams", "g");
        for (String group : List.of("g-offsets", "g-streams"))
            root.alterConsumerGroupOffsets(group, Map.of(at("g"), new OffsetAndMetadata(1), at("xg"), new OffsetAndMetadata(1))).all().get();
        Right group = new Right(DESCRIBE, GROUP, "g-classic", "g-consumer", "g-share", "g-streams", "g-offsets", "g-shared", "g-none"), topic = new Right(DESCRIBE, TOPIC, "g", "g-none");
        List<String> kinds = List.of("g-classic", "g-consumer", "g-share", "g-streams", "g-none");
        try (var classic = member("root", "classic", "g-classic"); var consumer = member("root", "consumer", "g-consumer"); var share = sharer("root", "g-share")) {
            for (var one : List.of(classic, consumer)) {
                one.subscribe(List.of("g"));
                Calls.next(one::poll);
            }
            share.subscribe(List.of("g"));
            Calls.next(share::poll); // There is a topic for its state now.
            root.alterShareGroupOffsets("g-shared", Map.of(at("g"), 1L, at("xg"), 1L)).all().get();
            Calls.until("stable groups", () -> Calls.named("g-", root.listGroups(new ListGroupsOptions().inGroupStates(Set.of(GroupState.STABLE))).all(), GroupListing::groupId).count() == 3);
            ladder(() -> looks(kinds), group, topic);
            grant(onCluster(DESCRIBE));
            say("listGroups", () -> Calls.named("g-", alice.listGroups().all(), GroupListing::groupId).map(GroupListing::groupId));
            MemberToRemove nobody = new MemberToRemove("nobody");
            ladder(() -> each("removeMembersFromConsumerGroup", List.of("g-classic", "g-consumer", "g-none"),
                              one -> alice.removeMembersFromConsumerGroup(one, new RemoveMembersFromConsumerGroupOptions(List.of(nobody))).memberResult(nobody)), group.as(READ));
            ladder(() -> say("deleteConsumerGroups with members", () -> alice.deleteConsumerGroups(List.of("g-classic", "g-consumer", "g-share")).deletedGroups()), group.as(DELETE));
        }
        configs("consumer.session.timeout.ms", "50000", group.as(DESCRIBE_CONFIGS), ConfigResource.Type.GROUP, "g-share", "g-none", "xg-none");
        List<TopicPartition> some = List.of(at("g"), at("g-none"), at("xg"), at("xg-none"));
        Map<TopicPartition, OffsetAndMetadata> offsets = some.stream().collect(Collectors.toMap(p -> p, p -> new OffsetAndMetadata(0)));
        ladder(() -> {
            each("alterConsumerGroupOffsets", some, alice.alterConsumerGroupOffsets("g-offsets", offsets)::partitionResult);
            each("alterStreamsGroupOffsets", some, alice.alterStreamsGroupOffsets("g-streams", offsets)::partitionResult);
            each("alterShareGroupOffsets", some, alice.alterShareGroupOffsets("g-shared", some.stream().collect(Collectors.toMap(p -> p, p -> 0L)))::partitionResult);
        }, group.as(READ), topic.as(READ));
        List<String> names = some.stream().map(TopicPartition::topic).toList();
        ladder(() -> {
            for (String one : List.of("g-offsets", "g-none"))
                each("deleteConsumerGroupOffsets " + one, some, alice.deleteConsumerGroupOffsets(one, Set.copyOf(some))::partitionResult);
            each("deleteStreamsGroupOffsets", some, alice.deleteStreamsGroupOffsets("g-streams", Set.copyOf(some))::partitionResult);
            for (String one : List.of("g-shared", "g-none"))
                each("deleteShareGroupOffsets " + one, names, alice.deleteShareGroupOffsets(one, Set.copyOf(names))::topicResult);
        }, group.as(DELETE), topic.as(READ));
        ladder(() -> {
            say("deleteConsumerGroups", () -> alice.deleteConsumerGroups(List.of("g-offsets", "g-none", "xg-none")).deletedGroups());
            say("deleteShareGroups", () -> alice.deleteShareGroups(List.of("g-shared", "g-none")).deletedGroups());
            say("deleteStreamsGroups", () -> alice.deleteStreamsGroups(List.of("g-streams", "g-none")).deletedGroups());
        }, group.as(DELETE));
    }

    static <T> void each(String name, List<T> parts, java.util.function.Function<T, Future<?>> result) {
        say(name, () -> parts.stream().map(part -> Map.entry(part, result.apply(part))));
    }

    static void writes(boolean idempotent, String topic) {
        var producer = Clients.producer(servers, as("alice", "enable.idempotence", idempotent));
        does("send to " + topic.replaceAll("-$", "") + " idempotent=" + idempotent, () -> send(producer, fresh(topic)));
        producer.close(Duration.ZERO);
    }

    /** A transaction ends at the first step that fails. Her rights are others from the step of this name on. */
    static void transaction(String from, Right... others) throws Exception {
        var producer = Clients.producer(servers, as("alice", "transactional.id", fresh("p-txn-")));
        Map<String, Calls.Action> steps = new LinkedHashMap<>();
        steps.put("initTransactions", () -> { producer.initTransactions(); producer.beginTransaction(); });
        steps.put("send", () -> send(producer, "p"));
        steps.put("sendOffsetsToTransaction", () -> producer.sendOffsetsToTransaction(Map.of(at("q"), new OffsetAndMetadata(1)), new ConsumerGroupMetadata(fresh("p-group-"))));
        steps.put("commitTransaction", producer::commitTransaction);
        for (var step : steps.entrySet()) {
            if (step.getKey().equals(from))
                grant(others);
            String outcome = Calls.outcome(() -> { step.getValue().run(); return null; });
            say(step.getKey(), () -> outcome);
            if (!outcome.equals("ok"))
                break;
        }
        producer.close(Duration.ZERO);
    }

    static void producers() throws Exception {
        create("p", "q", "p-open", "xp");
        Right topic = new Right(WRITE, TOPIC, "p"), missing = new Right(WRITE, TOPIC, "p-new-");
        ladder(() -> { writes(false, "p"); writes(true, "p"); }, topic);
        ladder(() -> writes(false, "p-new-"), missing, missing.as(CREATE));
        grant(missing, onCluster(CREATE));
        writes(false, "p-new-");
        under("DESCRIBE TOPIC, IDEMPOTENT_WRITE CLUSTER", allow(Stream.of(topic.as(DESCRIBE), onCluster(IDEMPOTENT_WRITE))), () -> writes(true, "p"));
        under("WRITE TOPIC, denied by a prefix", Stream.concat(topic.to(ALLOW), Stream.of(acl(DENY, WRITE, TOPIC, PREFIXED, "p"))), () -> writes(true, "p"));
        under("WRITE on all topics, denied by a prefix", Stream.of(acl(ALLOW, WRITE, TOPIC, LITERAL, "*"), acl(DENY, WRITE, TOPIC, PREFIXED, "p")), () -> writes(true, "p"));

        Right id = new Right(WRITE, TRANSACTIONAL_ID, "p-txn-"), group = new Right(READ, GROUP, "p-group-"), source = new Right(READ, TOPIC, "q");
        ladder(() -> transaction(null), id, topic, group, source);
        for (String step : List.of("send", "sendOffsetsToTransaction", "commitTransaction")) {
            grant(id, topic, group, source);
            transaction(step, topic, group, source);
        }

        var producer = Clients.producer(servers, as("root", "transactional.id", "p-open", "transaction.timeout.ms", 600000));
        producer.initTransactions();
        producer.beginTransaction();
        send(producer, "p-open");
        send(producer, "xp");
        producer.close(Duration.ZERO);
        TransactionDescription open = root.describeTransactions(List.of("p-open")).description("p-open").get();
        Right known = new Right(DESCRIBE, TRANSACTIONAL_ID, "p-open", "p-none"), written = new Right(DESCRIBE, TOPIC, "p-open");
        ladder(() -> {
            say("listTransactions", () -> Calls.named("p-open", alice.listTransactions().all(), TransactionListing::transactionalId));
            each("describeTransactions", List.of(known.names), alice.describeTransactions(List.of(known.names))::description);
        }, known, written);
        var abort = new AbortTransactionSpec(at("p-open"), open.producerId(), (short) open.producerEpoch(), 0);
        ladder(() -> say("abortTransaction", () -> alice.abortTransaction(abort).all()), written, onCluster(ALTER));
        ladder(() -> {
            say("fenceProducers", () -> alice.fenceProducers(List.of("p-open", "xp-none")).fencedProducers());
            say("forceTerminateTransaction", () -> alice.forceTerminateTransaction("p-none").result());
        }, known.as(WRITE));
    }

    /** Each has a group of its own, so that none has to leave in good order. */
    static void consumes(String protocol, java.util.function.Consumer<Consumer<String, String>> calls) {
        var consumer = member("alice", protocol, fresh(protocol + "-group-"));
        calls.accept(consumer);
        Calls.outcome(() -> { consumer.close(Duration.ZERO); return null; });
    }

    /** What it is given; it reads none of that. */
    static Set<TopicPartition> matched(Consumer<String, String> consumer, java.util.function.Consumer<ConsumerRebalanceListener> subscribe) throws Exception {
        Set<TopicPartition> given = new HashSet<>();
        subscribe.accept(new ConsumerRebalanceListener() {
            public void onPartitionsAssigned(Collection<TopicPartition> them) { consumer.pause(them); given.addAll(them); }
            public void onPartitionsRevoked(Collection<TopicPartition> them) {}
        });
        Calls.until("partitions", () -> consumer.poll(SHORT) != null && !given.isEmpty());
        return given;
    }

    static void members(String protocol) throws Exception {
        create(protocol, "always-" + protocol);
        TopicPartition first = at(protocol);
        Map<TopicPartition, OffsetAndMetadata> offsets = Map.of(first, new OffsetAndMetadata(1));
        Right topic = new Right(READ, TOPIC, protocol, protocol + "-none"), group = new Right(READ, GROUP, protocol + "-group-");
        ladder(() -> consumes(protocol, consumer -> {
            say("listTopics", () -> consumer.listTopics().containsKey(protocol));
            for (String name : topic.names)
                say("partitionsFor " + name, () -> consumer.partitionsFor(name));
            say("endOffsets", () -> consumer.endOffsets(List.of(first)));
            say("offsetsForTimes", () -> consumer.offsetsForTimes(Map.of(first, 0L)));
        }), topic.as(DESCRIBE));
        ladder(() -> consumes(protocol, consumer -> say("subscribe and poll", () -> { consumer.subscribe(List.of(protocol)); return Calls.next(consumer::poll); })), group, topic);
        ladder(() -> consumes(protocol, consumer -> {
            does("commitSync", () -> consumer.commitSync(offsets));
            say("committed", () -> consumer.committed(Set.of(first)));
        }), group, topic);
        consumes(protocol, consumer -> say("subscribe to x-none", () -> { consumer.subscribe(List.of("x-none")); return Calls.next(consumer::poll); }));

        ladder(() -> { // A pattern leaves out what she may not describe.
            String pattern = "(always-)?" + protocol;
            consumes(protocol, consumer -> say("subscribe to a Pattern", () -> matched(consumer, listener -> consumer.subscribe(Pattern.compile(pattern), listener))));
            if (protocol.equals("consumer"))
                consumes(protocol, consumer -> say("subscribe to a SubscriptionPattern", () -> matched(consumer, listener -> consumer.subscribe(new SubscriptionPattern(pattern), listener))));
        }, List.of(group, new Right(READ, TOPIC, "always-" + protocol)), topic.as(DESCRIBE));

        // It knows the topic's id and its coordinator when it loses a right.
        for (Right[] left : new Right[][] {{group, topic.as(DESCRIBE)}, {group}, {topic}}) {
            grant(group, topic);
            consumes(protocol, consumer -> {
                does("assign, poll and commitSync", () -> { consumer.assign(List.of(first)); Calls.next(consumer::poll); consumer.commitSync(offsets); grant(left); });
                does("then commitSync", () -> consumer.commitSync(offsets));
                say("then committed", () -> consumer.committed(Set.of(first)));
                say("then poll", () -> { consumer.seek(first, 0); return Calls.next(consumer::poll); });
            });
        }
    }

    static void shares(String topic, Calls.Action then) throws Exception {
        var consumer = sharer("alice", fresh("s-group-"));
        say("subscribe to " + topic + ", poll and acknowledge", () -> {
            consumer.subscribe(List.of(topic));
            ConsumerRecord<String, String> record = Calls.next(consumer::poll);
            then.run();
            consumer.acknowledge(record);
            return Calls.words(record, consumer.commitSync());
        });
        Calls.outcome(() -> { consumer.close(Duration.ZERO); return null; });
    }

    static void share() throws Exception {
        create("s");
        Right topic = new Right(READ, TOPIC, "s"), group = new Right(READ, GROUP, "s-group-");
        ladder(() -> shares("s", () -> {}), group, topic);
        shares("xs-none", () -> {});
        under("READ TOPIC until it has polled", allow(Stream.of(group, topic)), () -> shares("s", () -> grant(group, topic.as(DESCRIBE))));
    }

    static String show(AclBinding acl) {
        return Calls.words(acl.entry().principal(), acl.entry().host(), acl.entry().permissionType(), acl.entry().operation(), acl.pattern().resourceType(), acl.pattern().patternType(), acl.pattern().name());
    }

    static Stream<String> show(Future<Collection<AclBinding>> acls) throws Exception {
        return acls.get().stream().filter(acl -> !Set.of(MARK, ALICE).contains(acl.entry().principal())).map(Rights::show);
    }

    static AclBindingFilter filter(ResourceType type, PatternType pattern, String name) {
        return new AclBindingFilter(new ResourcePatternFilter(type, name, pattern), AccessControlEntryFilter.ANY);
    }

    static AclBindingFilter filter(String who, String host, AclPermissionType permission, AclOperation operation) {
        return new AclBindingFilter(ResourcePatternFilter.ANY, new AccessControlEntryFilter(who, host, operation, permission));
    }

    /** What follows from each operation, and whom and what an ACL means. */
    static void meanings() throws Exception {
        create("a-topic");
        root.alterConsumerGroupOffsets("a-group", Map.of(at("a-topic"), new OffsetAndMetadata(1))).all().get();
        Callable<?> ofTopic = () -> alice.describeTopics(List.of("a-topic"), new DescribeTopicsOptions().includeAuthorizedOperations(true)).allTopicNames().get().get("a-topic").authorizedOperations();
        Calls.Action asks = () -> say("operations on a topic, a group and the cluster", () -> Calls.words(Calls.outcome(ofTopic),
            alice.describeConsumerGroups(List.of("a-group"), new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true)).all().thenApply(all -> all.get("a-group").authorizedOperations()),
            alice.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true)).authorizedOperations()));
        for (AclOperation operation : EnumSet.range(ALL, TWO_PHASE_COMMIT)) {
            List<Right> three = List.of(new Right(operation, TOPIC, "a-topic"), new Right(operation, GROUP, "a-group"), onCluster(operation));
            under("just " + operation, allow(three.stream()), asks);
            under("denied " + operation, three.stream().flatMap(Right::denied), asks);
        }
        List<AclBinding> all = new ArrayList<>();
        for (String who : List.of("User:*", "User:Alice", "User:al*", "Group:alice", "Group:*"))
            all.add(acl(who, "*", ALLOW, READ, TOPIC, LITERAL, "a-topic"));
        for (String host : List.of("127.0.0.1", "10.0.0.1", "localhost"))
            all.add(acl(ALICE, host, ALLOW, READ, TOPIC, LITERAL, "a-topic"));
        for (String name : List.of("*", "a*", "a-topic", "a-topic2", "A-topic"))
            all.addAll(List.of(acl(ALLOW, READ, TOPIC, LITERAL, name), acl(ALLOW, READ, TOPIC, PREFIXED, name)));
        for (AclBinding one : all)
            under(show(one), Stream.of(one), () -> say("describeTopics", ofTopic));
    }

    static void acls() throws Exception {
        meanings();
        List<AclBinding> some = List.of(acl("User:u", "*", ALLOW, READ, TOPIC, LITERAL, "abc"), acl("User:u", "10.0.0.1", DENY, ALL, TOPIC, PREFIXED, "ab"), acl("User:*", "*", ALLOW, WRITE, TOPIC, LITERAL, "*"),
                                        acl("User:v", "*", ALLOW, READ, GROUP, LITERAL, "abc"), acl("User:v", "*", DENY, READ, TOPIC, PREFIXED, "abcd"));
        ladder(() -> say("describeAcls", () -> alice.describeAcls(filter(MARK, null, AclPermissionType.ANY, AclOperation.ANY)).values().get().size()), onCluster(DESCRIBE));
        ladder(() -> {
            say("createAcls good and bad", () -> alice.createAcls(List.of(some.get(0), acl("u", "*", ALLOW, READ, TOPIC, LITERAL, "abc"))).values().values());
            say("deleteAcls", () -> show(alice.deleteAcls(List.of(some.get(0).toFilter())).all()));
        }, onCluster(ALTER));

        List<AclBindingFilter> filters = new ArrayList<>(List.of(AclBindingFilter.ANY, filter(GROUP, PatternType.ANY, null), filter(ResourceType.ANY, MATCH, "abc"), filter(null, null, DENY, AclOperation.ANY)));
        for (PatternType pattern : List.of(PatternType.ANY, MATCH, LITERAL, PREFIXED))
            for (String name : Arrays.asList(null, "abc", "ab", "*", ""))
                filters.add(filter(TOPIC, pattern, name));
        for (String who : List.of("User:u", "User:*", "u", ""))
            filters.add(filter(who, null, AclPermissionType.ANY, AclOperation.ANY));
        for (String host : List.of("*", "10.0.0.1", ""))
            filters.add(filter(null, host, AclPermissionType.ANY, AclOperation.ANY));
        for (AclOperation operation : List.of(ALL, READ, DESCRIBE))
            filters.add(filter(null, null, AclPermissionType.ANY, operation));
        Calls.Action anew = () -> grant("ALTER CLUSTER", Stream.concat(some.stream(), onCluster(ALTER).to(ALLOW)));
        anew.run();
        for (AclBindingFilter one : filters)
            say("describeAcls " + show(one), () -> show(alice.describeAcls(one).values()));
        for (var several : List.of(List.of(filter(TOPIC, MATCH, "abc")), List.of(filter(TOPIC, LITERAL, "*"), filter(TOPIC, LITERAL, "none")),
                                   List.of(filter(TOPIC, PREFIXED, null), filter("User:u", null, AclPermissionType.ANY, AclOperation.ANY)), List.of(filter("", "", ALLOW, READ), filter(TOPIC, LITERAL, "")))) {
            anew.run();
            var results = alice.deleteAcls(several).values();
            for (AclBindingFilter one : several)
                say("deleteAcls " + show(one), () -> results.get(one).get().values().stream().map(gone -> gone.exception() == null ? show(gone.binding()) : gone.exception()));
            say("and there were left", () -> show(root.deleteAcls(List.of(AclBindingFilter.ANY)).all()));
        }

        anew.run();
        List<AclBinding> odd = new ArrayList<>(List.of(some.get(0), acl("User:u", "*", ALLOW, READ, TOPIC, LITERAL, ""), acl("User:u", "*", ALLOW, READ, TOPIC, PREFIXED, ""),
            acl("User:u", "*", ALLOW, READ, TOPIC, LITERAL, "a b"), acl("User:u", "*", ALLOW, CREATE_TOKENS, TOPIC, LITERAL, "abc"), acl("User:u", "*", ALLOW, ALTER, CLUSTER, LITERAL, "other"),
            acl("User:u", "*", ALLOW, ALTER, CLUSTER, LITERAL, "*"), acl("User:u", "*", ALLOW, ALTER, CLUSTER, PREFIXED, "kafka"), acl("User:u", "*", ALLOW, CREATE_TOKENS, USER, LITERAL, "bob")));
        for (String who : List.of("", "u", "*", "User:", ":u", "User:a:b", "user:u"))
            odd.add(acl(who, "*", ALLOW, READ, TOPIC, LITERAL, "abc"));
        for (String host : List.of("", "a b", "::1"))
            odd.add(acl("User:u", host, ALLOW, READ, TOPIC, LITERAL, "abc"));
        for (AclBinding one : odd)
            say("createAcls " + show(one), () -> alice.createAcls(List.of(one, one)).all());
        say("deleteAcls of all, her own too", () -> show(alice.deleteAcls(List.of(AclBindingFilter.ANY)).all()));
    }

    static String show(AclBindingFilter f) {
        return Calls.words(f.entryFilter().principal(), f.entryFilter().host(), f.entryFilter().permissionType(), f.entryFilter().operation(),
                           f.patternFilter().resourceType(), f.patternFilter().patternType(), f.patternFilter().name());
    }

    public static void main(String[] args) throws Exception {
        servers = args[1];
        try (Admin ofRoot = Admin.create(Clients.settings(servers, as("root"))); Admin ofAlice = Admin.create(Clients.settings(servers, as("alice")))) {
            root = ofRoot;
            alice = ofAlice;
            root.listConsumerGroupOffsets("none").all().get(); // There is a topic for offsets now.
            switch (args[0]) {
            case "topics" -> topics();
            case "cluster" -> cluster();
            case "groups" -> groups(args[2]);
            case "producers" -> producers();
            case "classic", "consumer" -> members(args[0]);
            case "share" -> share();
            case "acls" -> acls();
            default -> throw new IllegalArgumentException(args[0]);
            }
        }
    }
}
