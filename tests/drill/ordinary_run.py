"""One seed of `make drill W=ordinary`: its topics, and the checks. Commands only do what an application's owner does."""
import operator_checks
import ordinary_checks as checks
from operator_client import EARLIEST, LATEST, LATEST_TIERED, read
from operator_cluster import expect
from operator_history import ARCHIVE, ORDERS, PARTITIONS, require
from operator_procedures import TIERED, check_reached, offsets
from operator_run import Run, says
from ordinary_cluster import OrdinaryCluster

EXPIRING = {"brief": "", "brief-tiered": "--config remote.storage.enable=true --config local.retention.ms=1000"}


class OrdinaryRun(Run):
    cluster_class = OrdinaryCluster

    def __init__(self, seed, directory):
        super().__init__(seed, directory)
        self.names = 0
        self.spare_table = None  # The next check drops it.

    def allow_kills(self):
        """The events have their own."""

    def start_load(self):
        self.load.environment = {"BAD_CLOCK": str(self.cluster.clock.path)}
        super().start_load()

    def set_up(self, binary):
        super().set_up(binary)
        self.cairn("config set retention.ms=-1 iceberg.enable=true --topic " + ORDERS)
        self.cairn("config set retention.ms=-1 remote.storage.enable=true local.retention.ms=2000 --topic " + ARCHIVE)
        for name, configs in EXPIRING.items():
            self.create(name, "--config segment.ms=1000 --config retention.ms=5000 " + configs)
        self.create_spare_table()

    # ---- what applications do ----

    def attempt(self, line, text="", done=None):
        """As cairn(), but nodes may be down."""
        def once():
            status, output = self.execute(self.cluster.command(line), text)
            expect(status == 0 or (done and done(output)), "`cairn %s` fails: %s" % (line, output))

        self.note("cairn " + line)
        self.wait(once)

    def create(self, name, options=""):
        self.attempt("topic create %s --partitions 1 %s" % (name, options), done=says("already exists"))

    def produce(self, name):
        self.attempt("produce %s --timeout 20" % name, "record")

    def new_name(self, prefix):
        self.names += 1
        return "%s-%d" % (prefix, self.names)

    def create_spare_table(self):
        self.spare_table = self.new_name("spare")
        self.create(self.spare_table, "--config iceberg.enable=true")
        self.produce(self.spare_table)
        self.wait(checks.check_table, self.cluster, self.spare_table, 1)

    # ---- checks ----

    def check_majority_serves(self, has_survivor):
        """If all replicas have crashed, a partition may wait for the rest of them, which alone may have its last records."""
        name = self.new_name("probe")
        self.create(name)
        self.produce(name)
        self.attempt("topic delete %s" % name, done=says("does not exist"))

        if has_survivor:
            self.wait_commits()
            self.wait(checks.check_alerts, self.cluster)

    def count_orders(self):
        return sum(len(self.wait(read, self.cluster, one).records) for one in PARTITIONS if one[0] == ORDERS)

    def check_tables(self):
        rows = self.wait(checks.check_table, self.cluster, ORDERS, self.count_orders())
        count = self.count_orders()
        require(rows <= count, "the table has %d rows for %d committed records" % (rows, count))

        self.attempt("config set iceberg.enable=false --topic " + self.spare_table)
        self.attempt("table drop %s --yes" % self.spare_table)
        self.wait(checks.check_dropped, self.cluster, self.spare_table)
        self.attempt("topic delete %s" % self.spare_table, done=says("does not exist"))
        self.create_spare_table()

    def check(self):
        self.note("check records, tiers, tables, retention, doctor, the backup and alerts")
        self.wait_in_sync(self.cluster)
        for name in EXPIRING:
            self.produce(name)
        expiring_ends = offsets(self, [(name, 0) for name in EXPIRING], LATEST)
        tiered_ends = offsets(self, TIERED, LATEST)

        self.check_records()
        self.check_tables()
        self.wait(check_reached, self.cluster, LATEST_TIERED, tiered_ends)
        self.wait(check_reached, self.cluster, EARLIEST, expiring_ends)

        self.wait(operator_checks.check_voters, self.cluster)
        self.wait(checks.check_alerts, self.cluster)
        for node in self.cluster.nodes:
            checks.check_files(node)
        for line in "doctor", "backup status":
            self.wait(checks.succeeds, self.cluster, line)
        self.site.check_alive()
