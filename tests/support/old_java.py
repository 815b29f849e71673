"""Debian's Java 17, for libraries that call Subject.getSubject, which always throws on Java 25."""
import glob


def java_17():
    """The path of its `java` command."""
    found = glob.glob("/usr/lib/jvm/java-17-openjdk-*/bin/java")
    assert found, "Java 17 is missing; run deploy/deps.sh interop"
    return found[0]
