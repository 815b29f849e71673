"""`make` says what is missing, -Werror is opt-in, and `make uninstall` undoes `make install`."""
import shutil

from support.make import make, succeed


def files_in(root):
    return sorted(str(path.relative_to(root)) for path in root.rglob("*") if path.is_symlink() or path.is_file())


def test_make_names_what_is_missing_and_how_to_install_it(tmp_path):
    for tool in "sh", "gcc", "ar", "apt-get", "git", "uname", "find":
        (tmp_path / tool).symlink_to(shutil.which(tool, path="/usr/bin:/bin"))
    (tmp_path / "zstd.h").write_text("#error not installed\n")
    status, output = make("-j2", f"B={tmp_path}/build", f"CC=gcc -I{tmp_path}", PATH=str(tmp_path))
    assert status != 0
    assert "the program protoc-c" in output and "the header zstd.h" in output
    assert "\n    apt-get install protobuf-c-compiler libzstd-dev\n" in output
    assert not (tmp_path / "build").exists()


def test_warnings_are_errors_only_on_request(tmp_path):
    compile_one = "-n", f"B={tmp_path}", f"{tmp_path}/common/buf.o"
    assert "-Werror" not in succeed(*compile_one)
    assert "-Werror" in succeed(*compile_one, "WERROR=1")


def test_uninstall_removes_all_that_install_installed(tmp_path):
    where = f"DESTDIR={tmp_path}/a b", "PREFIX=/opt/r&d", "SYSCONFDIR=/opt/etc"
    succeed("install", *where)
    prefix = tmp_path / "a b/opt/r&d"
    assert {"bin/cairn", "bin/kafka-topics.sh", "share/man/man1/cairn.1", "share/zsh/site-functions/_cairn",
            "share/bash-completion/completions/cairn", "share/fish/vendor_completions.d/cairn.fish"} < {*files_in(prefix)}
    assert "\nExecStart=/opt/r&d/bin/cairn server /opt/etc/cairn/server.properties\n" in (
        prefix / "lib/systemd/system/cairn.service").read_text()
    succeed("uninstall", *where)
    assert files_in(tmp_path) == []


def test_uninstall_keeps_the_data_an_edited_config_and_another_kafka(tmp_path):
    kept = ["etc/cairn/server.properties", "usr/local/bin/kafka-topics", "var/lib/cairn/meta.properties"]
    for name in kept:
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text("mine")
    (tmp_path / "usr/local/bin/kafka-acls").symlink_to("/not/mounted/kafka-acls")
    assert "Kept 2 kafka-* commands" in succeed("install", f"DESTDIR={tmp_path}")
    succeed("uninstall", f"DESTDIR={tmp_path}")
    assert files_in(tmp_path) == sorted([*kept, "usr/local/bin/kafka-acls"])
    assert all((tmp_path / name).read_text() == "mine" for name in kept)
