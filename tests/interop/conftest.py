import pytest

from jvm import NEW, Jvms
from programs import Java, Process
from referee import KafkaCluster
from support.cluster import PATIENT, Cluster
from support.registry_tools import RegistryCluster
from support.table_readers import QUICK_TABLES
from transcript import RECORD, Transcript


@pytest.fixture(scope="session")
def jvms():
    jvms = Jvms()
    yield jvms
    jvms.close()


@pytest.fixture(scope="session")
def jvm(jvms):
    return jvms[NEW]


@pytest.fixture(autouse=True)
def _no_command_stays(request):
    """A test that broke off may have left some running."""
    jvms = request.getfixturevalue("jvms") if "jvms" in request.fixturenames else Jvms()
    before = jvms.running()
    yield
    for command in jvms.running():
        if command not in before:
            command.stop()


@pytest.fixture
def begin(jvms):
    """Starts a program of programs.py, which may read what is written to it."""
    processes = []

    def start(program, *words):
        if isinstance(program, Java):
            return jvms[program.version].start(program.name, *words, *program.settings, text=None)
        processes.append(Process([*program, *words]))
        return processes[-1]

    yield start
    for process in processes:
        process.kill()


@pytest.fixture
def cluster_class():
    return KafkaCluster if RECORD else Cluster


@pytest.fixture(scope="module", params=["stock"] if RECORD else ["stock", "ours"])
def tools(request):
    """Whose commands are run: Kafka's own, or those that Cairn has under their names."""
    return request.param


@pytest.fixture(scope="module")
def shared(tools):
    """One cluster for many small checks, which choose names of their own."""
    cluster = (KafkaCluster if RECORD else Cluster)(**PATIENT).start()
    yield cluster
    cluster.end(False)


@pytest.fixture(scope="module")
def table_node(tmp_path_factory):
    """One node for table_topics.py, whose registry takes any change of a schema."""
    cluster = RegistryCluster(1, **PATIENT, **QUICK_TABLES, iceberg_url=tmp_path_factory.mktemp("tables").as_uri()).start()
    cluster.registry.wait_ready().ok("PUT", "/config", {"compatibility": "NONE"})
    yield cluster
    cluster.end(False)


@pytest.fixture
def on(jvm, shared, tools):
    return Transcript(jvm, shared, tools == "ours")
