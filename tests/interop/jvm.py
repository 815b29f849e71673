"""Java commands, all in one JVM; see java/Host.java."""
import glob
import json
import os
import subprocess
import threading

from support.cluster import GUARD_S, ROOT
from support.old_java import java_17

BUILT = os.path.join(ROOT, "build", "interop")
# A JVM puts its own warnings on the standard output, which tests read: as when another that starts has locked its counters.
QUIET = ["-Xlog:disable", "-Xlog:all=warning:stderr", "-XX:+DisplayVMOutputToStderr", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
FLAGS = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-Xmx1g", *QUIET]
HOSTED = ("kafka-tools-", "kafka_2.13-")  # Loaded afresh for each command.
NEW, OLD = "4.4.0", ("2.1.1", "2.8.2", "3.9.2", "4.3.0")  # As in pom.xml.
NEED_JAVA_17 = ("2.1.1", "2.8.2")  # Their SASL login fails on Java 25.


def class_path(hosted=True, version=NEW):
    """Ours and those of the tools; of another version there are only clients."""
    jars = sorted(glob.glob(os.path.join(BUILT, "jars", "*.jar")))
    if version != NEW:
        others = [jar for jar in jars if not os.path.basename(jar).startswith(("kafka", "connect"))]
        return ":".join([os.path.join(BUILT, "classes"), os.path.join(BUILT, "jars", "old", "kafka-clients-%s.jar" % version), *others]), ""
    tools = [jar for jar in jars if os.path.basename(jar).startswith(HOSTED)]
    rest = [os.path.join(BUILT, "classes")] + [jar for jar in jars if jar not in tools]
    return (":".join(rest), ":".join(tools)) if hosted else ":".join(rest + tools)


def java(name, *arguments):
    """A JVM of its own, for what is to be killed or ends by signals."""
    return subprocess.Popen(["java", *FLAGS, "-cp", class_path(hosted=False), name, *map(str, arguments)],
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)


class Command:
    def __init__(self, jvm, number, name):
        self.jvm, self.number, self.name = jvm, number, name
        self.out, self.err, self.status = "", "", None
        self.changed = threading.Condition()

    def _hear(self, answer):
        with self.changed:
            self.out += answer.get("out", "").encode("latin-1").decode()
            self.err += answer.get("err", "").encode("latin-1").decode()
            self.status = answer.get("status", self.status)
            self.changed.notify_all()

    def write(self, text):
        self.jvm.say({"id": self.number, "in": text})

    def write_end(self):
        self.write("")

    def wait_for(self, condition, what):
        with self.changed:
            met = self.changed.wait_for(lambda: condition() or self.status is not None, GUARD_S * 2)
        assert met and condition(), "%s: waited in vain for %s\n%s\n%s" % (self.name, what, self.out[-3000:], self.err[-6000:])

    def wait(self, status=0):
        """What it printed, once it has ended as it should."""
        self.wait_for(lambda: self.status is not None, "its end")
        assert status is None or self.status == status, "%s: status %d\n%s\n%s" % (self.name, self.status, self.out[-3000:], self.err[-6000:])
        return self.out

    def stop(self):
        """As SIGTERM does."""
        self.jvm.say({"id": self.number, "stop": True})


class Jvm:
    def __init__(self, version=NEW):
        shared, tools = class_path(version=version)
        launcher = java_17() if version in NEED_JAVA_17 else "java"
        self.process = subprocess.Popen([launcher, *FLAGS, "-Dtools=" + tools, "-cp", shared, "Host"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.commands = {}
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        why = "the JVM has ended\n"
        for line in self.process.stdout:
            if not line.startswith("{"):
                why = "the JVM has said %a\n" % line
                self.process.kill()
                break
            answer = json.loads(line)
            self.commands[answer["id"]]._hear(answer)
        for command in self.commands.values():
            command._hear({"err": why, "status": command.status if command.status is not None else -1})

    def say(self, ask):
        self.process.stdin.write(json.dumps(ask) + "\n")
        self.process.stdin.flush()

    def start(self, name, *args, text=""):
        """Without a text it reads what write() gives it."""
        number = len(self.commands) + 1
        command = self.commands[number] = Command(self, number, name)
        self.say({"id": number, "class": name, "args": [str(arg) for arg in args]})
        if text:
            command.write(text)
        if text is not None:
            command.write_end()
        return command

    def run(self, name, *args, text="", status=0):
        return self.start(name, *args, text=text).wait(status)

    def close(self):
        self.process.stdin.close()
        self.process.wait(GUARD_S)


class Jvms(dict):
    """One for each version of the clients that is asked for."""

    def __missing__(self, version):
        self[version] = Jvm(version)
        return self[version]

    def running(self):
        return [command for jvm in self.values() for command in jvm.commands.values() if command.status is None]

    def close(self):
        for jvm in self.values():
            jvm.close()
