"""The programs of docs/applications/clients.md, taken from the page, produce and consume with and without TLS and SASL.

    /usr/bin/python3 -m pytest tests/release/test_client_snippets.py

It uses the libraries of `make interop`, and downloads them if they are missing. Only the ports differ from the page.
"""
import os
import pathlib
import re
import shutil
import signal
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, ROOT, free_port

PAGE = pathlib.Path(ROOT, "docs/applications/clients.md").read_text()
LIBRARIES, INTEROP = pathlib.Path(ROOT, "build/interop"), pathlib.Path(ROOT, "tests/interop")
# The name in the greeting, the file, and the command that runs it.
LANGUAGES = {
    "java": ("Java", "Hello.java", ["java", "-cp", "lib/*", "Hello.java"]),
    "python": ("Python", "hello.py", ["/usr/bin/python3", "hello.py"]),
    "go": ("Go", "main.go", ["go", "run", "-buildvcs=false", "."]),
    "js": ("Node", "hello.mjs", ["node", "hello.mjs"]),
}


def blocks(language):
    return [text for tag, text in re.findall(r"^```(\w*)\n(.*?)^```$", PAGE, re.M | re.S) if tag == language]


def with_tls(language):
    """The program, edited as the section on TLS and SASL says."""
    program, lines = blocks(language)
    program, count = re.subn(r"^.*localhost:9092.*\n", lambda _: lines, program, flags=re.M)
    assert count == 1
    if language == "go":
        imports = re.findall(r'`("[^`]+")`', re.search(r"^Go, which .*", PAGE, re.M)[0])
        program = program.replace("import (\n", "import (\n" + "\n".join(imports) + "\n")
    return program


@pytest.fixture(scope="module")
def environment():
    subprocess.run([f"{ROOT}/deploy/deps.sh", "interop"], check=True)
    subprocess.run([INTEROP / "fetch.sh"], cwd=ROOT, check=True)
    return {**os.environ, "PYTHONPATH": str(LIBRARIES / "python"), "GOPATH": str(LIBRARIES / "go"),
            "GOFLAGS": "-modcacherw -mod=mod"}


@pytest.fixture
def project(tmp_path):
    """A directory with `cairn` in bin/ and the libraries of all four languages."""
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/cairn").symlink_to(CAIRN)
    (tmp_path / "lib").symlink_to(LIBRARIES / "jars")
    (tmp_path / "node_modules").symlink_to(LIBRARIES / "node/node_modules")
    for name in ("go.mod", "go.sum"):
        shutil.copy(INTEROP / "franz" / name, tmp_path)
    return tmp_path


def check_program(language, program, project, environment):
    name, file, command = LANGUAGES[language]
    (project / file).write_text(program)
    done = subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True, timeout=GUARD_S * 3)
    assert done.returncode == 0, done.stdout + done.stderr[-3000:]
    assert f"Hello from {name}" in done.stdout.splitlines()


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_program(language, project, environment, clusters):
    cluster = clusters(nodes=1)
    cluster.create("greetings")
    check_program(language, blocks(language)[0].replace("localhost:9092", cluster.bootstrap), project, environment)


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_program_with_tls_and_sasl(language, project, environment):
    ports = {port: str(free_port()) for port in ("9093", "9094", "9095")}
    make_certificates, start = blocks("sh")[0].replace("9095", ports["9095"]).split("\n", 1)
    move_ports = "sed -i " + "".join(f"-e 's/:{old}\\b/:{new}/g' " for old, new in ports.items()) + "certs/server.properties"
    script = "\n".join([make_certificates, move_ports, start, "echo finished >&3", "wait"])
    with subprocess.Popen(["bash", "-ec", "exec 3>&1 >&2\n" + script.replace(" &\n", " 3>&- &\n")], cwd=project,
                          env={**os.environ, "PATH": f"{project}/bin:{os.environ['PATH']}"},
                          stdout=subprocess.PIPE, text=True, start_new_session=True) as shell:
        try:
            assert shell.stdout.readline() == "finished\n"
            check_program(language, with_tls(language).replace("9095", ports["9095"]), project, environment)
        finally:
            os.killpg(shell.pid, signal.SIGKILL)


def test_the_page_names_the_versions_that_are_tested():
    manifests = "".join((INTEROP / name).read_text() for name in (
        "pom.xml", "members/requirements.txt", "franz/go.mod", "members/package.json"))
    versions = re.findall(r"\| ([\d.]+) \|$", PAGE, re.M)
    assert len(versions) == len(LANGUAGES)
    assert [version for version in versions if version not in manifests] == []
