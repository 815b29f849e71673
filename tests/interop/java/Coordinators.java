/* Replays the segments of Cairn's internal topics with Kafka's own readers, and prints the type of each record. */
import java.io.File;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.coordinator.common.runtime.CoordinatorExecutor;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetrics;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecordSerde;
import org.apache.kafka.coordinator.common.runtime.CoordinatorShard;
import org.apache.kafka.coordinator.common.runtime.CoordinatorShardBuilder;
import org.apache.kafka.coordinator.common.runtime.CoordinatorTimer;
import org.apache.kafka.coordinator.group.GroupConfigManager;
import org.apache.kafka.coordinator.group.GroupCoordinatorConfig;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.coordinator.group.GroupCoordinatorShard;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.coordinator.group.modern.share.ShareGroupConfig;
import org.apache.kafka.coordinator.share.ShareCoordinatorConfig;
import org.apache.kafka.coordinator.share.ShareCoordinatorRecordSerde;
import org.apache.kafka.coordinator.share.ShareCoordinatorShard;
import org.apache.kafka.coordinator.share.metrics.ShareCoordinatorMetrics;
import org.apache.kafka.coordinator.transaction.TransactionLog;
import org.apache.kafka.timeline.SnapshotRegistry;

/** The argument is a log directory in which each internal topic has one partition with one segment. */
public class Coordinators {
    private interface Reader {
        String read(RecordBatch batch, Record record);
    }

    private static void read(String directory, String topic, Reader reader) throws Exception {
        try (FileRecords records = FileRecords.open(new File(directory, topic + "-0/00000000000000000000.log"))) {
            for (RecordBatch batch : records.batches())
                if (!batch.isControlBatch())
                    for (Record record : batch)
                        System.out.println(reader.read(batch, record));
        }
    }

    /** Replaying needs no timer and no executor, but the builders want both. */
    @SuppressWarnings("unchecked")
    private static <T> T unused(Class<?> type) {
        return (T) Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> null);
    }

    private static Reader replaying(CoordinatorShardBuilder<?, CoordinatorRecord> builder, CoordinatorMetrics metrics, CoordinatorRecordSerde serde) {
        CoordinatorShard<CoordinatorRecord> shard = builder.withLogContext(new LogContext()).withSnapshotRegistry(new SnapshotRegistry(new LogContext()))
            .withTime(Time.SYSTEM).withTimer(unused(CoordinatorTimer.class)).withExecutor(unused(CoordinatorExecutor.class))
            .withCoordinatorMetrics(metrics).withTopicPartition(new TopicPartition("internal", 0)).build();
        return (batch, record) -> {
            CoordinatorRecord read = serde.deserialize(record.key(), record.value());
            shard.replay(record.offset(), batch.producerId(), batch.producerEpoch(), read);
            return read.key().getClass().getSimpleName() + (read.value() == null ? " tombstone" : "");
        };
    }

    public static void main(String[] arguments) throws Exception {
        read(arguments[0], "__transaction_state",
             (batch, record) -> ((TransactionLog.TxnRecord) TransactionLog.read(record.key(), record.value())).metadata().state().name());

        GroupCoordinatorConfig groups = GroupCoordinatorConfig.fromProps(Map.of());
        ShareGroupConfig shares = new ShareGroupConfig(new AbstractConfig(Utils.mergeConfigs(List.of(ShareGroupConfig.CONFIG_DEF, GroupCoordinatorConfig.CONFIG_DEF)), Map.of()));
        read(arguments[0], "__consumer_offsets",
             replaying(new GroupCoordinatorShard.Builder(groups, new GroupConfigManager(groups, shares)).withAuthorizerPlugin(Optional.empty()),
                       new GroupCoordinatorMetrics(), new GroupCoordinatorRecordSerde()));

        ShareCoordinatorConfig state = new ShareCoordinatorConfig(new AbstractConfig(ShareCoordinatorConfig.CONFIG_DEF, Map.of()));
        read(arguments[0], "__share_group_state",
             replaying(new ShareCoordinatorShard.Builder(state), new ShareCoordinatorMetrics(), new ShareCoordinatorRecordSerde()));
    }
}
