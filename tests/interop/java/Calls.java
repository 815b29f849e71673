/* The calls of Kafka's clients that none of its tools makes, and how they fail. Takes PART SERVERS CONTROLLERS.
   It says "CALL: RESULT" of each, without what differs from run to run; of an error only its class. The parts share no names. */
import static org.apache.kafka.clients.admin.AlterConfigOp.OpType.*;
import static org.apache.kafka.common.config.ConfigResource.Type.*;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.StringDeserializer;

@SuppressWarnings({"deprecation", "removal"})
public class Calls {
    private static final int GUARD_MS = 120000; // Against hangs only.
    private static final int VAIN_MS = 300;     // For what a client tries again for ever: that ends the same on a slow machine.
    private static final Duration SHORT = Duration.ofMillis(10);
    private static final long TIME = 1000000000000L;
    private static final Uuid NO_ID = new Uuid(7, 7);
    private static final AtomicInteger MARK = new AtomicInteger(1000000);
    private static String servers;
    private static Admin admin;

    interface Action { void run() throws Exception; }

    static String words(Object... all) {
        return Arrays.stream(all).map(Calls::show).collect(Collectors.joining(" ", "(", ")"));
    }

    static String show(Object it) {
        if (it instanceof Future<?> future) return outcome(future::get);
        if (it instanceof Throwable e)
            return e.getCause() != null && (e instanceof ExecutionException || e.getClass() == KafkaException.class) ? show(e.getCause()) : e.getClass().getSimpleName();
        if (it instanceof Optional<?> maybe) return maybe.map(Calls::show).orElse("-");
        if (it instanceof Map<?, ?> map) return show(map.entrySet());
        if (it instanceof Map.Entry<?, ?> entry) return show(entry.getKey()) + "=" + show(entry.getValue());
        if (it instanceof Collection<?> all) return show(all.stream());
        if (it instanceof Stream<?> all) return all.map(Calls::show).sorted().toList().toString();
        if (it instanceof Uuid id) return id.equals(Uuid.ZERO_UUID) ? "ZERO" : "ID";
        if (it instanceof Node node) return node.idString();
        if (it instanceof TopicDescription t) return words(t.name(), t.topicId(), t.isInternal(), t.partitions(), t.authorizedOperations());
        if (it instanceof TopicPartitionInfo p) return words(p.partition(), p.leader(), p.replicas().stream().map(Node::id).toList().toString(), p.isr(), p.elr(), p.lastKnownElr());
        if (it instanceof PartitionInfo p) return words(p.partition(), p.leader(), List.of(p.replicas()), List.of(p.inSyncReplicas()));
        if (it instanceof TopicIdPartition p) return show(p.topicPartition());
        if (it instanceof ListOffsetsResult.ListOffsetsResultInfo o) return words(o.offset(), o.timestamp(), o.leaderEpoch().isPresent());
        if (it instanceof OffsetAndTimestamp o) return words(o.offset(), o.timestamp(), o.leaderEpoch().isPresent());
        if (it instanceof OffsetAndMetadata o) return words(o.offset(), o.metadata(), o.leaderEpoch().isPresent());
        if (it instanceof SharePartitionOffsetInfo o) return words(o.startOffset(), o.lag());
        if (it instanceof DeletedRecords deleted) return show(deleted.lowWatermark());
        if (it instanceof ConfigResource r) return r.type() + ":" + show(r.name());
        if (it instanceof ConfigEntry e) return words(e.value(), e.source(), e.type(), e.isReadOnly(), e.isSensitive(), e.documentation() != null,
                                                      e.synonyms().stream().map(s -> words(s.source(), s.name(), s.value())).toList().toString());
        if (it instanceof ClientQuotaEntity entity) return show(entity.entries());
        if (it instanceof GroupListing g) return words(g.groupId(), g.type(), g.protocol(), g.groupState());
        if (it instanceof ConsumerGroupDescription g)
            return words(g.type(), g.groupState(), g.isSimpleConsumerGroup(), g.partitionAssignor(), g.groupEpoch().isPresent(), g.members(), g.authorizedOperations());
        if (it instanceof ClassicGroupDescription g) return words(g.state(), g.protocol(), g.protocolData(), g.members(), g.authorizedOperations());
        if (it instanceof ShareGroupDescription g) return words(g.groupState(), g.members(), g.authorizedOperations());
        if (it instanceof MemberDescription m)
            return words(m.clientId(), m.groupInstanceId(), m.rackId(), m.assignment().topicPartitions(), m.targetAssignment().map(MemberAssignment::topicPartitions), m.upgraded());
        if (it instanceof ShareMemberDescription m) return words(m.clientId(), m.rackId(), m.assignment().topicPartitions());
        if (it instanceof ConsumerRecord<?, ?> r) return words(r.offset(), r.value(), r.timestampType(), r.leaderEpoch().isPresent(), r.deliveryCount());
        if (it instanceof RecordMetadata r) return words(r.offset(), r.timestamp() == TIME ? "as sent" : "another time");
        if (it instanceof TransactionDescription t) return words(t.state(), t.transactionTimeoutMs(), t.transactionStartTimeMs().isPresent(), t.topicPartitions());
        if (it instanceof TransactionListing t) return words(t.transactionalId(), t.state());
        if (it instanceof DescribeProducersResult.PartitionProducerState state) return show(state.activeProducers());
        if (it instanceof ProducerState p) return words(p.lastSequence(), p.currentTransactionStartOffset(), p.coordinatorEpoch().isPresent());
        return it instanceof String text && text.matches("|x{100,}") ? "<" + text.length() + " letters>" : String.valueOf(it);
    }

    static String outcome(Callable<?> call) {
        try {
            Object result = call.call();
            return result == null ? "ok" : show(result);
        } catch (Exception e) {
            return show(e);
        }
    }

    static void say(String name, Callable<?> call) {
        System.out.println(name + ": " + outcome(call));
    }

    static void does(String name, Action action) {
        say(name, () -> { action.run(); return null; });
    }

    static void until(String what, Callable<Boolean> condition) throws Exception {
        for (long begin = System.nanoTime(); !condition.call(); Thread.sleep(2))
            Clients.check(System.nanoTime() - begin < GUARD_MS * 1000000L, "waited in vain for %s", what);
    }

    /** Each broker learns of changes in their order: who knows this mark knows all that was before it. */
    static void settle() throws Exception {
        String mark = "" + MARK.incrementAndGet();
        alter(admin, new ConfigResource(BROKER, ""), false, op(SET, "max.connections", mark)).get();
        for (String broker : List.of("1", "2", "3"))
            until("the mark", () -> mark.equals(config(admin, new ConfigResource(BROKER, broker), false).get("max.connections").value()));
    }

    static Object[] brisk(Object... more) {
        return Stream.concat(Stream.of("retry.backoff.ms", 10, "retry.backoff.max.ms", 50, "fetch.max.wait.ms", 10, "linger.ms", 0, "client.id", "calls",
                                       "request.timeout.ms", GUARD_MS, "default.api.timeout.ms", GUARD_MS), Stream.of(more)).toArray();
    }

    static TopicPartition at(String topic, int partition) {
        return new TopicPartition(topic, partition);
    }

    static AlterConfigOp op(AlterConfigOp.OpType type, String name, String value) {
        return new AlterConfigOp(new ConfigEntry(name, value), type);
    }

    static Future<Void> alter(Admin by, ConfigResource resource, boolean dry, AlterConfigOp... ops) {
        return by.incrementalAlterConfigs(Map.of(resource, List.of(ops)), new AlterConfigsOptions().validateOnly(dry)).all();
    }

    static Config config(Admin by, ConfigResource resource, boolean all) throws Exception {
        return by.describeConfigs(List.of(resource), new DescribeConfigsOptions().includeSynonyms(all).includeDocumentation(all)).all().get().get(resource);
    }

    /** Partition 0 is on brokers 1 and 2 and gets the records, of which the second has the latest time; partition 1 is on 2 and 3. */
    static Uuid create(String topic, int records, String... settings) throws Exception {
        Map<String, String> config = Stream.concat(Stream.of("retention.ms=-1"), Stream.of(settings)).map(s -> s.split("=")).collect(Collectors.toMap(s -> s[0], s -> s[1]));
        Uuid id = admin.createTopics(List.of(new NewTopic(topic, Map.of(0, List.of(1, 2), 1, List.of(2, 3))).configs(config))).topicId(topic).get();
        settle();
        admin.listOffsets(Map.of(at(topic, 0), OffsetSpec.latest(), at(topic, 1), OffsetSpec.latest())).all().get(); // They are led now.
        write(topic, records);
        return id;
    }

    static void write(String topic, int records) throws Exception {
        try (Producer<String, String> producer = Clients.producer(servers, brisk("enable.idempotence", false))) {
            for (int i = 0; i < records; i++)
                producer.send(new ProducerRecord<>(topic, 0, TIME + (i == 1 ? 100 : i), "k", "v" + i)).get();
        }
    }

    static <T> Stream<T> named(String prefix, Future<? extends Collection<T>> all, Function<T, String> name) throws Exception {
        return all.get().stream().filter(one -> name.apply(one).startsWith(prefix));
    }

    static void topics() throws Exception {
        Uuid id = create("t", 4), doomed = create("t.doomed", 1, "cleanup.policy=compact");
        CreateTopicsOptions dry = new CreateTopicsOptions().validateOnly(true);
        CreateTopicsResult made = admin.createTopics(List.of(new NewTopic("t-dry", Optional.empty(), Optional.empty()).configs(Map.of("retention.ms", "5"))), dry);
        say("createTopics validateOnly", () -> words(made.topicId("t-dry"), made.numPartitions("t-dry"), made.replicationFactor("t-dry"),
                                                     made.config("t-dry").get().get("retention.ms"), made.config("t-dry").get().get("segment.ms")));
        for (String name : List.of("t", "t_doomed", "", ".", "..", "a b", "x".repeat(249), "x".repeat(250), "__cluster_metadata"))
            say("createTopics validateOnly " + show(name), () -> admin.createTopics(List.of(new NewTopic(name, 1, (short) 1)), dry).all());
        for (int[] size : new int[][] {{0, 1}, {-2, 1}, {1, 0}, {1, -2}, {1, 4}, {Integer.MAX_VALUE, 1}})
            say("createTopics validateOnly of size " + Arrays.toString(size), () -> admin.createTopics(List.of(new NewTopic("t-bad", size[0], (short) size[1])), dry).all());
        for (var places : List.of(Map.of(0, List.of(1, 1)), Map.of(0, List.of(9)), Map.of(1, List.of(1)), Map.of(0, List.<Integer>of()), Map.of(0, List.of(1), 1, List.of(1, 2))))
            say("createTopics on " + show(places), () -> admin.createTopics(List.of(new NewTopic("t-bad", places))).all());
        say("createTopics with a null", () -> admin.createTopics(List.of(new NewTopic("t-bad", 1, (short) 1).configs(Collections.singletonMap("retention.ms", null)))).all());
        say("createTopics good and bad", () -> admin.createTopics(List.of(new NewTopic("t-good", 1, (short) 1), new NewTopic("t", 1, (short) 1))).values());
        for (NewPartitions more : List.of(NewPartitions.increaseTo(3), NewPartitions.increaseTo(2), NewPartitions.increaseTo(-1), NewPartitions.increaseTo(3, List.of(List.of(3, 1))),
                                          NewPartitions.increaseTo(3, List.of(List.of(3))), NewPartitions.increaseTo(3, List.of(List.of(3, 3))),
                                          NewPartitions.increaseTo(3, List.of(List.of(3, 9))), NewPartitions.increaseTo(4, List.of(List.of(3, 1)))))
            say("createPartitions validateOnly " + more, () -> admin.createPartitions(Map.of("t", more, "none", more), new CreatePartitionsOptions().validateOnly(true)).values());
        settle();
        say("listTopics", () -> named("t", admin.listTopics().listings(), TopicListing::name).map(t -> words(t.name(), t.topicId(), t.isInternal())));
        for (boolean all : List.of(false, true)) {
            say("listTopics listInternal=" + all, () -> named("__c", admin.listTopics(new ListTopicsOptions().listInternal(all)).names(), name -> name));
            DescribeTopicsOptions how = new DescribeTopicsOptions().includeAuthorizedOperations(all);
            say("describeTopics operations=" + all, () -> admin.describeTopics(List.of("t", "t", "none", "a b", ""), how).topicNameValues());
            say("describeTopics by id operations=" + all, () -> admin.describeTopics(TopicCollection.ofTopicIds(List.of(id, NO_ID, Uuid.ZERO_UUID)), how).topicIdValues());
        }
        for (int limit : List.of(1, 3))
            say("describeTopics in pages of " + limit, () -> admin.describeTopics(List.of("t", "t-none", "t.doomed"), new DescribeTopicsOptions().partitionSizeLimitPerResponse(limit)).topicNameValues());

        Map<String, OffsetSpec> specs = new TreeMap<>(Map.of("earliest", OffsetSpec.earliest(), "latest", OffsetSpec.latest(), "maxTimestamp", OffsetSpec.maxTimestamp(),
            "earliestLocal", OffsetSpec.earliestLocal(), "latestTiered", OffsetSpec.latestTiered(), "earliestPendingUpload", OffsetSpec.earliestPendingUpload(),
            "time 0", OffsetSpec.forTimestamp(0), "time between", OffsetSpec.forTimestamp(TIME + 2), "time to come", OffsetSpec.forTimestamp(TIME + 101)));
        specs.forEach((name, spec) -> say("listOffsets " + name, () -> admin.listOffsets(Map.of(at("t", 0), spec, at("t", 1), spec)).all()));
        for (long offset : List.of(0L, 1L, 0L, 5L, -2L, -1L))
            say("deleteRecords before " + offset, () -> admin.deleteRecords(Map.of(at("t", 0), RecordsToDelete.beforeOffset(offset))).lowWatermarks());
        for (String name : List.of("earliest", "earliestLocal", "time 0"))
            say("listOffsets when all is deleted " + name, () -> admin.listOffsets(Map.of(at("t", 0), specs.get(name))).all());
        say("deleteRecords compacted", () -> admin.deleteRecords(Map.of(at("t.doomed", 0), RecordsToDelete.beforeOffset(1))).all());
        say("listOffsets invalid name", () -> admin.listOffsets(Map.of(at("a b", 0), OffsetSpec.latest())).all());
        say("listOffsets unknown", () -> admin.listOffsets(Map.of(at("t", 9), OffsetSpec.latest()), new ListOffsetsOptions().timeoutMs(VAIN_MS)).all());

        Set<TopicPartition> some = Set.of(at("t", 0), at("t", 9), at("none", 0));
        for (ElectionType type : ElectionType.values())
            say("electLeaders of some and of all " + type, () -> words(admin.electLeaders(type, some).partitions(), admin.electLeaders(type, null).partitions()));
        for (List<Integer> to : List.of(List.of(1, 2), List.of(1), List.of(1, 2, 3), List.of(1, 1), List.of(1, 9), List.of(1, -1)))
            say("alterPartitionReassignments of the same size to " + to, () -> admin.alterPartitionReassignments(Map.of(at("t", 0), Optional.of(new NewPartitionReassignment(to))),
                new AlterPartitionReassignmentsOptions().allowReplicationFactorChange(false)).all());
        say("alterPartitionReassignments cancel", () -> admin.alterPartitionReassignments(some.stream().collect(Collectors.toMap(p -> p, p -> Optional.empty()))).values());
        say("listPartitionReassignments", () -> admin.listPartitionReassignments(some).reassignments());
        String directory = admin.describeLogDirs(List.of(1)).allDescriptions().get().get(1).keySet().iterator().next();
        say("describeLogDirs", () -> admin.describeLogDirs(List.of(1)).descriptions().get(1).get().values().stream()
            .map(d -> words(d.error(), d.totalBytes().isPresent(), d.usableBytes().isPresent(), d.isCordoned(), d.replicaInfos().containsKey(at("t", 0)))));
        for (var replica : List.of(new TopicPartitionReplica("t", 0, 1), new TopicPartitionReplica("t", 1, 1), new TopicPartitionReplica("none", 0, 1))) {
            say("describeReplicaLogDirs " + replica, () -> admin.describeReplicaLogDirs(List.of(replica)).all().get().values().stream()
                .map(d -> words(directory.equals(d.getCurrentReplicaLogDir()), d.getCurrentReplicaOffsetLag(), d.getFutureReplicaLogDir())));
            for (String to : List.of(directory, "/none", "relative"))
                say("alterReplicaLogDirs " + replica + " to " + to.replace(directory, "DIR"), () -> admin.alterReplicaLogDirs(Map.of(replica, to)).all());
        }

        say("deleteTopics by id", () -> admin.deleteTopics(TopicCollection.ofTopicIds(List.of(doomed, doomed, NO_ID, Uuid.ZERO_UUID))).topicIdValues());
        say("deleteTopics", () -> admin.deleteTopics(List.of("t-good", "t-good", "t.doomed", "a b", "", "__cluster_metadata")).topicNameValues());
        say("a topic of the same name has the same id", () -> create("t.doomed", 0).equals(doomed));
        say("describeTopics by its old id", () -> admin.describeTopics(TopicCollection.ofTopicIds(List.of(doomed))).allTopicIds());
        say("deleteTopics by its old id", () -> admin.deleteTopics(TopicCollection.ofTopicIds(List.of(doomed))).all());
    }

    static void configs() throws Exception {
        create("c", 0);
        ConfigResource topic = new ConfigResource(TOPIC, "c"), broker = new ConfigResource(BROKER, "1"), group = new ConfigResource(GROUP, "c-group"),
                       metrics = new ConfigResource(CLIENT_METRICS, "c-metrics");
        record Change(ConfigResource of, AlterConfigOp.OpType how, String name, String value) {}
        say("incrementalAlterConfigs validateOnly", () -> words(alter(admin, topic, true, op(SET, "retention.ms", "5")), alter(admin, topic, true, op(SET, "retention.ms", "soon"))));
        say("incrementalAlterConfigs twice", () -> alter(admin, topic, false, op(SET, "retention.ms", "5"), op(DELETE, "retention.ms", null)));
        say("incrementalAlterConfigs good and bad", () -> alter(admin, topic, false, op(SET, "retention.ms", "5"), op(SET, "segment.ms", "0")));
        for (Change c : List.of(new Change(topic, APPEND, "cleanup.policy", "compact"), new Change(topic, APPEND, "cleanup.policy", "compact"),
                new Change(topic, SUBTRACT, "cleanup.policy", "delete,burn"), new Change(topic, SUBTRACT, "cleanup.policy", "compact"), new Change(topic, SET, "cleanup.policy", "delete,delete"),
                new Change(topic, APPEND, "retention.ms", "1"), new Change(topic, SET, "retention.ms", null), new Change(topic, DELETE, "made.up", null),
                new Change(topic, APPEND, "made.up", "1"), new Change(topic, SET, "segment.ms", " 70000 "), new Change(topic, SET, "preallocate", "TRUE"),
                new Change(broker, SET, "log.flush.interval.ms", "70000"), new Change(broker, DELETE, "log.flush.interval.ms", null), new Change(broker, SET, "node.id", "1"),
                new Change(group, SET, "consumer.session.timeout.ms", "50000"), new Change(group, SET, "consumer.session.timeout.ms", "1"), new Change(group, SET, "made.up", "1"),
                new Change(group, SET, "share.auto.offset.reset", "by_duration:PT1H"), new Change(group, SET, "share.isolation.level", "none"),
                new Change(metrics, APPEND, "metrics", "c"), new Change(metrics, SUBTRACT, "metrics", "c"), new Change(metrics, SET, "metrics", "a,b")))
            say("incrementalAlterConfigs " + words(c.of, c.how, c.name, c.value), () -> {
                alter(admin, c.of, false, op(c.how, c.name, c.value)).get();
                settle();
                return config(admin, c.of, true).get(c.name);
            });
        for (String name : List.of("retention.ms", "segment.bytes", "compression.type", "min.cleanable.dirty.ratio"))
            say("describeConfigs topic " + name, () -> words(config(admin, topic, false).get(name), config(admin, topic, true).get(name)));
        for (String name : List.of("node.id", "auto.create.topics.enable", "log.retention.hours", "message.max.bytes", "ssl.key.password"))
            say("describeConfigs broker " + name, () -> config(admin, broker, true).get(name));
        for (var odd : List.of(new ConfigResource(TOPIC, "none"), new ConfigResource(TOPIC, "a b"), new ConfigResource(TOPIC, ""), new ConfigResource(GROUP, ""),
                               new ConfigResource(GROUP, "none"), new ConfigResource(CLIENT_METRICS, ""), new ConfigResource(CLIENT_METRICS, "none"), new ConfigResource(UNKNOWN, "c"))) {
            does("describeConfigs " + show(odd), () -> config(admin, odd, false));
            say("incrementalAlterConfigs " + show(odd), () -> alter(admin, odd, true));
        }
        for (var types : List.of(Set.<ConfigResource.Type>of(), Set.of(TOPIC), Set.of(BROKER, BROKER_LOGGER), Set.of(GROUP, CLIENT_METRICS), Set.of(UNKNOWN)))
            say("listConfigResources " + show(types), () -> admin.listConfigResources(types, new ListConfigResourcesOptions()).all().get().stream().filter(r -> r.name().matches("c|c-.*|\\d*")));
        say("listClientMetricsResources", () -> admin.listClientMetricsResources().all().get().stream().map(ClientMetricsResourceListing::name));

        Map<String, String> anyone = Collections.singletonMap("user", null);
        for (var who : List.of(Map.of("user", "u"), Map.of("user", "u", "client-id", "a b"), Map.of("client-id", "a b"), anyone, Map.of("user", ""), Map.of("made-up", "u"),
                               Map.of("user", "u", "ip", "10.0.0.1"), Map.<String, String>of()))
            say("alterClientQuotas " + show(who), () -> quota(who, false, 1e9));
        say("alterClientQuotas validateOnly", () -> quota(Map.of("user", "dry"), true, 1e9));
        for (Double[] rates : new Double[][] {{0.0}, {1.5}, {1e9, 2e9}, {null}})
            say("alterClientQuotas to " + Arrays.toString(rates), () -> quota(Map.of("user", "odd"), false, rates));
        settle();
        ClientQuotaFilterComponent user = ClientQuotaFilterComponent.ofEntity("user", "u"), client = ClientQuotaFilterComponent.ofEntityType("client-id");
        for (var parts : List.of(List.<ClientQuotaFilterComponent>of(), List.of(user), List.of(client), List.of(user, client), List.of(user, user),
                                 List.of(ClientQuotaFilterComponent.ofDefaultEntity("user")), List.of(ClientQuotaFilterComponent.ofEntityType("user")),
                                 List.of(ClientQuotaFilterComponent.ofEntityType("made-up")), List.of(user, ClientQuotaFilterComponent.ofEntityType("ip"))))
            say("describeClientQuotas loose and strict " + show(parts.stream().map(p -> words(p.entityType(), p.match()))),
                () -> words(admin.describeClientQuotas(ClientQuotaFilter.contains(parts)).entities(), admin.describeClientQuotas(ClientQuotaFilter.containsOnly(parts)).entities()));
        say("alterClientQuotas removes", () -> quota(anyone, false, (Double) null));

        ScramMechanism sha = ScramMechanism.SCRAM_SHA_256;
        BiFunction<String, Integer, UserScramCredentialAlteration> set = (name, rounds) -> new UserScramCredentialUpsertion(name, new ScramCredentialInfo(sha, rounds), "secret");
        say("alterUserScramCredentials", () -> admin.alterUserScramCredentials(List.of(set.apply("good", 4096), set.apply("few", 4095), set.apply("many", 16385), set.apply("", 4096),
            set.apply("twice", 4096), set.apply("twice", 8192), set.apply("both", 4096), new UserScramCredentialDeletion("both", sha), new UserScramCredentialDeletion("none", sha))).values());
        settle();
        say("describeUserScramCredentials", () -> admin.describeUserScramCredentials().all());
        for (var users : List.of(List.of("good", "none"), List.of("none"), List.of("good", "good")))
            say("describeUserScramCredentials " + users, () -> admin.describeUserScramCredentials(users).description(users.get(0)));
    }

    static Future<Void> quota(Map<String, String> who, boolean dry, Double... rates) {
        var ops = Stream.of(rates).map(rate -> new ClientQuotaAlteration.Op("producer_byte_rate", rate)).toList();
        return admin.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(who), ops)), new AlterClientQuotasOptions().validateOnly(dry)).all();
    }

    static Future<Void> feature(Admin by, String name, int level, FeatureUpdate.UpgradeType how, boolean dry) {
        return by.updateFeatures(Map.of(name, new FeatureUpdate((short) level, how)), new UpdateFeaturesOptions().validateOnly(dry)).all();
    }

    /** What brokers and controllers both answer. */
    static void cluster(Admin by, String topic) throws Exception {
        create(topic, 0);
        // Kafka starts a quorum with a fixed list of voters at 0.
        until("kraft.version", () -> show(feature(admin, "kraft.version", 1, FeatureUpdate.UpgradeType.UPGRADE, false)).equals("ok"));
        for (boolean all : List.of(false, true)) {
            var cluster = by.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(all));
            say("describeCluster operations=" + all, () -> words(cluster.nodes(), cluster.controller().get() != null, cluster.authorizedOperations()));
        }
        say("describeFeatures of a node", () -> by.describeFeatures(new DescribeFeaturesOptions().nodeId(2)).featureMetadata().get().finalizedFeatures().get("group.version"));
        for (FeatureUpdate.UpgradeType how : FeatureUpdate.UpgradeType.values())
            say("updateFeatures validateOnly " + how, () -> feature(by, "transaction.version", 1, how, true));
        QuorumInfo quorum = by.describeMetadataQuorum().quorumInfo().get();
        say("describeMetadataQuorum", () -> words(quorum.voters().stream().map(v -> v.replicaId()), quorum.observers().size(),
                                                  quorum.nodes().values().stream().map(n -> words(n.nodeId(), n.endpoints().stream().map(e -> e.listener() + ":" + e.port())))));
        Set<RaftVoterEndpoint> nowhere = Set.of(new RaftVoterEndpoint("CONTROLLER", "127.0.0.1", 1));
        say("addRaftVoter that is one", () -> by.addRaftVoter(1, NO_ID, nowhere).all());
        say("addRaftVoter without a directory", () -> by.addRaftVoter(9, Uuid.ZERO_UUID, nowhere).all());
        say("addRaftVoter of another cluster", () -> by.addRaftVoter(9, NO_ID, nowhere, new AddRaftVoterOptions().setClusterId(Optional.of("other"))).all());
        say("removeRaftVoter with another directory", () -> by.removeRaftVoter(1, NO_ID).all());
        say("removeRaftVoter of another cluster", () -> by.removeRaftVoter(9, NO_ID, new RemoveRaftVoterOptions().setClusterId(Optional.of("other"))).all());
        say("describeConfigs node", () -> config(by, new ConfigResource(BROKER, "2"), false).get("node.id"));
        say("describeConfigs topic", () -> config(by, new ConfigResource(TOPIC, topic), false).get("retention.ms"));
        say("incrementalAlterConfigs topic", () -> alter(by, new ConfigResource(TOPIC, topic), false, op(SET, "retention.ms", "70000")));
        say("createAcls", () -> by.createAcls(List.of(new AclBinding(new ResourcePattern(ResourceType.TOPIC, topic, PatternType.LITERAL),
                                                                     new AccessControlEntry("User:u", "*", AclOperation.READ, AclPermissionType.ALLOW)))).all());
        say("describeAcls", () -> by.describeAcls(AclBindingFilter.ANY).values());
        say("deleteAcls", () -> by.deleteAcls(List.of(AclBindingFilter.ANY)).all());
        if (by != admin) { // The client itself keeps the rest from controllers.
            say("brokers taken for controllers", () -> { try (Admin astray = Admin.create(Map.of("bootstrap.controllers", servers))) { return astray.describeCluster().nodes().get(); } });
            return;
        }
        say("createDelegationToken", () -> by.createDelegationToken().delegationToken());
        say("renewDelegationToken", () -> by.renewDelegationToken(new byte[1]).expiryTimestamp());
        say("expireDelegationToken", () -> by.expireDelegationToken(new byte[1]).expiryTimestamp());
        say("describeDelegationToken", () -> by.describeDelegationToken().delegationTokens());
    }

    /** The calls for each kind of group, at a group of any kind. Those that would change it do so only if it has no members. */
    static void inspect(String when, String group, String topic) {
        List<String> one = List.of(group);
        say(when + ": describeConsumerGroups", () -> admin.describeConsumerGroups(one, new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true)).all());
        say(when + ": describeClassicGroups", () -> admin.describeClassicGroups(one, new DescribeClassicGroupsOptions().includeAuthorizedOperations(true)).all());
        say(when + ": describeShareGroups", () -> admin.describeShareGroups(one, new DescribeShareGroupsOptions().includeAuthorizedOperations(true)).all());
        say(when + ": describeStreamsGroups", () -> admin.describeStreamsGroups(one, new DescribeStreamsGroupsOptions().includeAuthorizedOperations(true)).all());
        say(when + ": listConsumerGroupOffsets", () -> admin.listConsumerGroupOffsets(group).all());
        say(when + ": listStreamsGroupOffsets", () -> admin.listStreamsGroupOffsets(Map.of(group, new ListStreamsGroupOffsetsSpec().topicPartitions(List.of(at(topic, 0), at("none", 0))))).all());
        for (TopicPartition p : List.of(at(topic, 0), at(topic, 9), at("none", 0)))
            say(when + ": deleteConsumerGroupOffsets " + p, () -> admin.deleteConsumerGroupOffsets(group, Set.of(p)).partitionResult(p));
        say(when + ": removeMembersFromConsumerGroup unknown", () -> remove(group, "nobody"));
        say(when + ": deleteShareGroupOffsets", () -> admin.deleteShareGroupOffsets(group, Set.of(topic)).topicResult(topic));
        say(when + ": deleteConsumerGroups", () -> admin.deleteConsumerGroups(one).all());
    }

    static Future<Void> remove(String group, String instance) {
        return admin.removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove(instance)))).memberResult(new MemberToRemove(instance));
    }

    static ConsumerGroupDescription described(String group) throws Exception {
        return admin.describeConsumerGroups(List.of(group)).all().get().get(group);
    }

    static void lists(String prefix) {
        new TreeMap<>(Map.of("all", new ListGroupsOptions(), "consumers", ListGroupsOptions.forConsumerGroups(), "share", ListGroupsOptions.forShareGroups(),
            "streams", ListGroupsOptions.forStreamsGroups(), "classic", new ListGroupsOptions().withTypes(Set.of(GroupType.CLASSIC)),
            "stable", new ListGroupsOptions().inGroupStates(Set.of(GroupState.STABLE)), "empty or dead", new ListGroupsOptions().inGroupStates(Set.of(GroupState.EMPTY, GroupState.DEAD))))
            .forEach((name, how) -> say("listGroups " + name, () -> named(prefix, admin.listGroups(how).all(), GroupListing::groupId)));
        say("listConsumerGroups", () -> named(prefix, admin.listConsumerGroups().all(), ConsumerGroupListing::groupId).map(g -> words(g.groupId(), g.isSimpleConsumerGroup())));
    }

    static Consumer<String, String> member(String protocol, String group, Object... more) {
        Stream<Object> own = Stream.of("group.protocol", protocol, "group.id", group, "client.rack", "r");
        // A classic member sends no heartbeats here: the answer to one could come before that to the call, and change how that fails.
        Stream<Object> pace = protocol.equals("classic") ? Stream.of("heartbeat.interval.ms", GUARD_MS, "session.timeout.ms", GUARD_MS * 2) : Stream.of();
        return Clients.consumer(servers, brisk(Stream.of(own, pace, Stream.of(more)).flatMap(s -> s).toArray()));
    }

    static ConsumerRecord<String, String> next(Function<Duration, ConsumerRecords<String, String>> poll) throws Exception {
        List<ConsumerRecord<String, String>> got = new ArrayList<>();
        until("a record or an error", () -> { poll.apply(SHORT).forEach(got::add); return !got.isEmpty(); });
        return got.get(0);
    }

    /** Why a consumer gets nothing; it is closed then. */
    static ConsumerRecord<String, String> refusal(Consumer<String, String> consumer, java.util.function.Consumer<Consumer<String, String>> subscribe) throws Exception {
        try (consumer) {
            subscribe.accept(consumer);
            return next(consumer::poll);
        }
    }

    /** What it has, once that is so many partitions and its coordinator has heard so. */
    static Set<TopicPartition> joined(Consumer<String, String> consumer, int count) throws Exception {
        until(count + " partitions", () -> consumer.poll(SHORT) != null && consumer.assignment().size() == count &&
                                           described(consumer.groupMetadata().groupId()).groupState() == GroupState.STABLE);
        return consumer.assignment();
    }

    /** A consumer that chooses its partitions. Its topic is named as its protocol, and the names of its groups begin so. */
    static void alone(String protocol) throws Exception {
        String group = protocol + "-alone";
        TopicPartition first = at(protocol, 0), second = at(protocol, 1);
        List<TopicPartition> both = List.of(first, second);
        try (var consumer = member(protocol, group, "auto.offset.reset", "none")) {
            for (String topic : List.of(protocol, "none", "a b"))
                say("partitionsFor " + topic, () -> consumer.partitionsFor(topic));
            say("listTopics", () -> consumer.listTopics().get(protocol));
            say("beginningOffsets and endOffsets", () -> words(consumer.beginningOffsets(both), consumer.endOffsets(both)));
            say("offsetsForTimes", () -> consumer.offsetsForTimes(Map.of(first, TIME + 2, second, 0L)));
            consumer.assign(List.of(first));
            say("position without an offset", () -> consumer.position(first));
            say("seekToEnd", () -> { consumer.seekToEnd(List.of(first)); return consumer.position(first); });
            say("seekToBeginning", () -> { consumer.seekToBeginning(List.of(first)); return next(consumer::poll); });
            say("currentLag", () -> consumer.currentLag(first).getAsLong() + consumer.position(first));
            say("seek beyond the end", () -> { consumer.seek(first, 99); return next(consumer::poll); });
            say("pause, seek and resume", () -> { consumer.pause(List.of(first)); consumer.seek(first, 2); consumer.resume(consumer.paused()); return next(consumer::poll); });
            does("commitSync", () -> consumer.commitSync(Map.of(first, new OffsetAndMetadata(1, Optional.of(0), "note"), second, new OffsetAndMetadata(99))));
            for (int size : List.of(4096, 4097))
                does("commitSync with a note of " + size, () -> consumer.commitSync(Map.of(second, new OffsetAndMetadata(0, "x".repeat(size)))));
            say("committed", () -> consumer.committed(Set.of(first, second, at(protocol, 9))));
            List<Object> heard = new ArrayList<>();
            consumer.commitAsync(Map.of(at(protocol, 9), new OffsetAndMetadata(1)), (offsets, error) -> heard.add(error));
            until("the callback", () -> consumer.poll(SHORT) != null && !heard.isEmpty());
            say("commitAsync of an unknown partition", () -> heard);
        }
        say("alterConsumerGroupOffsets", () -> admin.alterConsumerGroupOffsets(group, Map.of(second, new OffsetAndMetadata(7, "moved"))).all());
        say("listConsumerGroupOffsets of two", () -> admin.listConsumerGroupOffsets(Map.of(group, new ListConsumerGroupOffsetsSpec(), "none", new ListConsumerGroupOffsetsSpec().topicPartitions(both))).all());
    }

    static void members(String protocol) throws Exception {
        create(protocol, 4);
        create(protocol + "-more", 0);
        alone(protocol);
        String group = protocol + "-group";
        List<String> topics = List.of(protocol);
        try (var consumer = member(protocol, group, "group.instance.id", "one")) {
            List<String> heard = new ArrayList<>();
            consumer.subscribe(topics, new ConsumerRebalanceListener() {
                public void onPartitionsAssigned(Collection<TopicPartition> them) { them.forEach(p -> heard.add("assigned " + p)); }
                public void onPartitionsRevoked(Collection<TopicPartition> them) { them.forEach(p -> heard.add("revoked " + p)); }
            });
            say("subscribe", () -> { joined(consumer, 2); until("the listener", () -> consumer.poll(SHORT) != null && heard.size() >= 2); return heard; });
            does("commitSync of a member", () -> consumer.commitSync(Map.of(at(protocol, 0), new OffsetAndMetadata(1))));
            lists(protocol);
            inspect("with a member", group, protocol);
            say("with a member: alterConsumerGroupOffsets", () -> admin.alterConsumerGroupOffsets(group, Map.of(at(protocol, 0), new OffsetAndMetadata(0))).all());
            say("with a member: alterShareGroupOffsets", () -> admin.alterShareGroupOffsets(group, Map.of(at(protocol, 0), 0L)).all());
            say("with a member: a share consumer", () -> { try (var share = sharer(group)) { share.subscribe(topics); return next(share::poll); } });
            say("subscribe with another assignor", () -> refusal(protocol.equals("classic") ? member(protocol, group, "partition.assignment.strategy", RoundRobinAssignor.class.getName())
                                                                                            : member(protocol, group, "group.remote.assignor", "made-up"), odd -> odd.subscribe(topics)));
            try (var twin = member(protocol, group, "group.instance.id", "one")) {
                say("subscribe as the same instance", () -> { twin.subscribe(topics); return joined(twin, 2); });
                does("commitSync of the first", () -> consumer.commitSync(Map.of(at(protocol, 0), new OffsetAndMetadata(2))));
            }
        }
        say("a static member has closed", () -> described(group));
        say("removeMembersFromConsumerGroup", () -> remove(group, "one"));
        for (var how : List.of(CloseOptions.GroupMembershipOperation.LEAVE_GROUP, CloseOptions.GroupMembershipOperation.REMAIN_IN_GROUP)) {
            var consumer = member(protocol, group, "group.instance.id", "two");
            say("subscribe to a Pattern", () -> { consumer.subscribe(Pattern.compile(protocol + ".*")); return joined(consumer, 4); });
            say("close " + how, () -> { consumer.close(CloseOptions.groupMembershipOperation(how).withTimeout(Duration.ofMillis(GUARD_MS))); return described(group).members().size(); });
        }
        say("removeMembersFromConsumerGroup all", () -> admin.removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions()).all());
        inspect("empty", group, protocol);
        inspect("deleted", group, protocol);
        inspect("only offsets", protocol + "-alone", protocol);
        try (var consumer = member(protocol, protocol + "-pattern")) {
            say("subscribe to a SubscriptionPattern", () -> { consumer.subscribe(new SubscriptionPattern(protocol + "-m.*")); return joined(consumer, 2); });
            does("unsubscribe", consumer::unsubscribe);
            say("subscribe to an unknown topic too", () -> { consumer.subscribe(List.of(protocol, protocol + "-more", "none")); return joined(consumer, 4); });
            say("enforceRebalance and subscribe to less", () -> { consumer.enforceRebalance("why not"); consumer.subscribe(topics); return joined(consumer, 2); });
        }
        say("subscribe to a wrong SubscriptionPattern", () -> refusal(member(protocol, protocol + "-wrong"), odd -> odd.subscribe(new SubscriptionPattern("("))));
        say("subscribe to an invalid name", () -> refusal(member(protocol, protocol + "-invalid"), odd -> odd.subscribe(List.of("a b"))));
    }

    static ShareConsumer<String, String> sharer(String group) {
        return new KafkaShareConsumer<>(Clients.settings(servers, brisk("group.id", group, "client.rack", "r", "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", "record_limit", "max.poll.records", 1)), new StringDeserializer(), new StringDeserializer());
    }

    static Future<?> shareOffsets(String group, TopicPartition... of) {
        return admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec().topicPartitions(of.length == 0 ? null : List.of(of)))).all();
    }

    static void share() throws Exception {
        String group = "s-group";
        TopicPartition first = at("s", 0);
        alter(admin, new ConfigResource(GROUP, group), false, op(SET, "share.auto.offset.reset", "earliest"), op(SET, "share.record.lock.duration.ms", "60000")).get();
        create("s", 1);
        create("s-other", 3);
        say("listShareGroupOffsets of an unknown group", () -> words(shareOffsets("none"), shareOffsets("none", first)));
        try (var consumer = sharer(group)) {
            consumer.subscribe(List.of("s"));
            for (AcknowledgeType type : List.of(AcknowledgeType.RELEASE, AcknowledgeType.RENEW, AcknowledgeType.REJECT))
                say("acknowledge " + type, () -> { var record = next(consumer::poll); consumer.acknowledge(record, type); return words(record, consumer.commitSync()); });
            say("acquisitionLockTimeoutMs", consumer::acquisitionLockTimeoutMs);
            List<String> heard = new ArrayList<>();
            write("s", 1);
            ConsumerRecord<String, String> last = next(consumer::poll);
            consumer.setAcknowledgementCommitCallback((offsets, error) -> heard.add(words(offsets, error)));
            consumer.acknowledge(last);
            consumer.commitAsync();
            until("the callback", () -> consumer.poll(SHORT) != null && !heard.isEmpty());
            say("acknowledge accept and commitAsync", () -> heard);
            lists("s-");
            inspect("with a member", group, "s");
            say("with a member: alterShareGroupOffsets", () -> admin.alterShareGroupOffsets(group, Map.of(first, 0L)).all());
            say("with a member: alterConsumerGroupOffsets", () -> admin.alterConsumerGroupOffsets(group, Map.of(first, new OffsetAndMetadata(0))).all());
            for (String protocol : List.of("classic", "consumer"))
                say("with a member: a consumer by protocol " + protocol, () -> refusal(member(protocol, group), odd -> odd.subscribe(List.of("s"))));
            does("unsubscribe", consumer::unsubscribe);
        }
        until("it to leave", () -> admin.describeShareGroups(List.of(group)).all().get().get(group).members().isEmpty());
        for (TopicPartition p : List.of(at("s-other", 0), at("s-other", 9), at("none", 0)))
            say("alterShareGroupOffsets " + p, () -> admin.alterShareGroupOffsets(group, Map.of(p, 1L)).partitionResult(p));
        say("listShareGroupOffsets", () -> shareOffsets(group, at("s-other", 0), at("none", 0))); // Of s-other-9 Kafka gives no answer in time.
        for (String topic : List.of("s", "s", "none"))
            say("deleteShareGroupOffsets " + topic, () -> admin.deleteShareGroupOffsets(group, Set.of(topic)).topicResult(topic));
        say("listShareGroupOffsets of all, and of what was never read", () -> words(shareOffsets(group), shareOffsets(group, at("s-other", 1))));
        say("alterShareGroupOffsets of a new group", () -> words(show(admin.alterShareGroupOffsets("s-new", Map.of(at("s-other", 0), 2L)).all()), shareOffsets("s-new")));
        say("deleteShareGroups", () -> admin.deleteShareGroups(List.of("s-new", "s-new", "none")).deletedGroups());
        inspect("empty", group, "s-other");
        inspect("no name", "", "s");
    }

    static Future<RecordMetadata> send(Producer<String, String> producer, String topic, long time, String key, int size) {
        return producer.send(new ProducerRecord<>(topic, 0, time, key, "x".repeat(size)));
    }

    static void producers() throws Exception {
        create("p", 0);
        create("p-strict", 0, "cleanup.policy=compact", "max.message.bytes=1000", "message.timestamp.after.max.ms=1000");
        create("p-stamped", 0, "message.timestamp.type=LogAppendTime", "compression.type=gzip");
        for (boolean idempotent : List.of(false, true))
            try (var producer = Clients.producer(servers, brisk("enable.idempotence", idempotent))) {
                say("partitionsFor idempotent=" + idempotent, () -> producer.partitionsFor("p"));
                for (String topic : List.of("p-strict", "p-stamped", "a b", "__consumer_offsets"))
                    say("send to " + topic, () -> send(producer, topic, TIME, "k", 1));
                say("send without a key", () -> send(producer, "p-strict", TIME, null, 1));
                say("send too much", () -> send(producer, "p-strict", TIME, "k", 2000));
                say("send from the future", () -> send(producer, "p-strict", TIME * 9, "k", 1));
                say("send after those", () -> send(producer, "p-strict", TIME, "k", 1));
            }
        say("fenceProducers with too long a timeout", () -> admin.fenceProducers(List.of("p-long"), new FenceProducersOptions().timeoutMs(3600000)).all());
        TopicPartition first = at("p", 0);
        Map<TopicPartition, OffsetAndMetadata> offsets = Map.of(first, new OffsetAndMetadata(5, "note"));
        try (var producer = Clients.producer(servers, brisk("transactional.id", "p-txn", "transaction.timeout.ms", 600000)); var consumer = member("classic", "p-group", "group.instance.id", "one")) {
            producer.initTransactions();
            say("describeTransactions", () -> words(admin.describeTransactions(List.of("p-txn")).all(), admin.describeTransactions(List.of("none")).all()));
            consumer.subscribe(List.of("p"));
            joined(consumer, 2);
            ConsumerGroupMetadata own = consumer.groupMetadata();
            new TreeMap<>(Map.of("its member", own, "no member", new ConsumerGroupMetadata("p-group"), "an old generation", new ConsumerGroupMetadata("p-group", 99, own.memberId(), Optional.empty()),
                "an unknown member", new ConsumerGroupMetadata("p-group", 1, "nobody", Optional.empty()), "a fenced instance", new ConsumerGroupMetadata("p-group", 1, "nobody", Optional.of("one")),
                "an unknown group", new ConsumerGroupMetadata("p-none", 1, "nobody", Optional.empty()))).forEach((name, as) -> {
                    producer.beginTransaction();
                    does("sendOffsetsToTransaction as " + name, () -> producer.sendOffsetsToTransaction(offsets, as));
                    does("abortTransaction", producer::abortTransaction);
                });
            producer.beginTransaction();
            send(producer, "p", TIME, "k", 1).get();
            producer.sendOffsetsToTransaction(offsets, own);
            say("open: listConsumerGroupOffsets", () -> admin.listConsumerGroupOffsets("p-group").all());
            say("open: listConsumerGroupOffsets requireStable", () -> admin.listConsumerGroupOffsets(
                Map.of("p-group", new ListConsumerGroupOffsetsSpec().topicPartitions(List.of(first))), new ListConsumerGroupOffsetsOptions().requireStable(true)).all());
            for (IsolationLevel level : IsolationLevel.values())
                for (OffsetSpec spec : List.of(OffsetSpec.latest(), OffsetSpec.maxTimestamp(), OffsetSpec.forTimestamp(0)))
                    say("open: listOffsets " + level + " " + spec.getClass().getSimpleName(), () -> admin.listOffsets(Map.of(first, spec), new ListOffsetsOptions(level)).all());
            TransactionDescription open = admin.describeTransactions(List.of("p-txn")).description("p-txn").get();
            say("open: describeTransactions", () -> open);
            new TreeMap<>(Map.of("ongoing", new ListTransactionsOptions().filterStates(List.of(TransactionState.ONGOING)), "empty", new ListTransactionsOptions().filterStates(List.of(TransactionState.EMPTY)),
                "of no known state", new ListTransactionsOptions().filterStates(List.of(TransactionState.UNKNOWN)), "of its producer", new ListTransactionsOptions().filterProducerIds(List.of(open.producerId())),
                "of another", new ListTransactionsOptions().filterProducerIds(List.of(-5L))))
                .forEach((name, how) -> say("open: listTransactions " + name, () -> named("p-", admin.listTransactions(how).all(), TransactionListing::transactionalId)));
            say("open: describeProducers", () -> admin.describeProducers(List.of(first, at("p", 1))).all());
            for (TopicPartition p : List.of(at("p-stamped", 1), at("a b", 0))) // Of a partition whose leader it knows, the client asks that one.
                say("describeProducers on broker 1 " + p, () -> { try (Admin fresh = Admin.create(Clients.settings(servers))) {
                    return show(fresh.describeProducers(List.of(p), new DescribeProducersOptions().brokerId(1)).all()); } });
            say("abortTransaction of an old epoch", () -> admin.abortTransaction(new AbortTransactionSpec(first, open.producerId(), (short) (open.producerEpoch() - 1), 0)).all());
            say("fenceProducers", () -> admin.fenceProducers(List.of("p-txn")).fencedProducers());
            does("fenced: commitTransaction", producer::commitTransaction);
            say("fenced: describeTransactions", () -> admin.describeTransactions(List.of("p-txn")).all());
            say("fenced: describeProducers", () -> admin.describeProducers(List.of(first)).all());
            say("fenced: committed", () -> consumer.committed(Set.of(first)));
            say("abortTransaction of an old coordinator", () -> admin.abortTransaction(new AbortTransactionSpec(first, open.producerId(), (short) 99, -1)).all());
        }
        for (String id : List.of("p-new", "p-new"))
            say("fenceProducers " + show(id), () -> admin.fenceProducers(List.of(id)).epochId(id));
        say("forceTerminateTransaction unknown", () -> admin.forceTerminateTransaction("p-unknown").result());
    }

    public static void main(String[] args) throws Exception {
        servers = args[1];
        try (Admin ofBrokers = Admin.create(Clients.settings(servers, brisk()))) {
            admin = ofBrokers;
            admin.listConsumerGroupOffsets("none").all().get(); // There is a topic for offsets now.
            switch (args[0]) {
            case "topics" -> topics();
            case "configs" -> configs();
            case "brokers" -> cluster(admin, "b");
            case "controllers" -> { try (Admin direct = Admin.create(Map.of("bootstrap.controllers", args[2]))) { cluster(direct, "d"); } }
            case "classic", "consumer" -> members(args[0]);
            case "share" -> share();
            case "producers" -> producers();
            default -> throw new IllegalArgumentException(args[0]);
            }
        }
    }
}
