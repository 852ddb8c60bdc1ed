"""The installable packages run on any system: the image's root file system, the files of a release, and `cargo install`.

Builds each of them from this clone. The root file system and the package run in otherwise empty directories, to detect dependencies on other files. Needs
kcat, dpkg-deb, musl-gcc, busybox-static, ca-certificates, netcat-openbsd, and root or user namespaces for chroot.
"""

import json
import os
import re
import subprocess
import zipfile

import pytest

from tests.harness.assertions import eq, has
from tests.harness.cleanup import kill_at_end
from tests.harness.cluster import Member, new_id
from tests.harness.namespaces import enter_new_network
from tests.harness.ports import free_ports
from tests.harness.programs import ROOT, run
from tests.harness.release import release
from tests.harness.waiting import LIMIT_S
from tests.operations.test_in_tests_page import check_wheel

pytestmark = pytest.mark.slow
BUILD_S = 3600
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"


def chroot(root, *command):
    """Returns a command that can only access files of a directory."""
    return [*([] if os.geteuid() == 0 else ["unshare", "-r"]), "chroot", str(root), *command]


class Packaged(Member):
    """A node that is started with another command than `kraftig server start`."""

    start_command: list[str]

    def command(self, *_):
        return self.start_command


def serves(node):
    """Produced records can be read, also after a restart."""
    node.start().kcat("-P", "-t", "hello", "-p", "0", stdin="world\n")
    node.stop()
    assert node.start().kcat("-C", "-q", "-t", "hello", "-p", "0", "-o", "beginning", "-e").stdout == "world\n"
    node.stop()


def test_rootfs(tmp_path):
    """Uses the variables of the official image's compose file."""
    root, node = tmp_path / "rootfs", Packaged("kraftig", tmp_path / "container")
    # With the commit of the clone, as in a release, so that both share one build.
    run("env", "-u", "KRAFTIG_COMMIT", ROOT / "packaging" / "rootfs", root, limit=BUILD_S)
    assert "=>" not in run("ldd", root / "kraftig", ok=False).stdout, "the binary needs shared libraries"
    variables = dict(CLUSTER_ID=CLUSTER_ID, KAFKA_NODE_ID=1,
                     KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
                     KAFKA_ADVERTISED_LISTENERS=f"PLAINTEXT_HOST://{node.bootstrap}", KAFKA_PROCESS_ROLES="broker,controller",
                     KAFKA_CONTROLLER_QUORUM_VOTERS=f"1@{node.controller}", KAFKA_LISTENERS=f"CONTROLLER://{node.controller},PLAINTEXT_HOST://{node.bootstrap}",
                     KAFKA_INTER_BROKER_LISTENER_NAME="PLAINTEXT_HOST", KAFKA_CONTROLLER_LISTENER_NAMES="CONTROLLER",
                     KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1, KAFKA_LOG_DIRS="/tmp/kraft-combined-logs")
    node.start_command = ["env", *(f"{key}={value}" for key, value in variables.items()), *chroot(root, "/etc/kafka/docker/run")]
    serves(node)
    has((root / "tmp" / "kraft-combined-logs" / "meta.properties").read_text(), CLUSTER_ID)


class Installed(Packaged):
    """The node of a package that is unpacked in a directory. Each start runs the commands of the unit, as systemd does."""

    def __init__(self, package, base):
        super().__init__("kraftig", base / "node")
        self.root = base / "root"
        self.data = self.root / "var" / "lib" / "kraftig"
        run("dpkg-deb", "-x", package, self.root)
        run("dpkg-deb", "-e", package, self.root / "DEBIAN")
        self.edit(**{key: self.properties[key] for key in ("listeners", "advertised.listeners", "controller.quorum.voters")})
        (command,) = self.unit("ExecStart")
        self.start_command = chroot(self.root, *command)
        self.script("postinst", "configure", "")

    def unit(self, key):
        lines = (self.root / "lib" / "systemd" / "system" / "kraftig.service").read_text().splitlines()
        return [line.removeprefix(f"{key}=").split() for line in lines if line.startswith(f"{key}=")]

    def edit(self, **keys):
        file = self.root / "etc" / "kraftig" / "server.properties"
        kept = [line for line in file.read_text().splitlines() if line.partition("=")[0] not in keys]
        file.write_text("\n".join([*kept, *(f"{key}={value}" for key, value in keys.items()), ""]))

    def script(self, name, *args):
        """Runs a script of the package. The commands for users and services have no effect."""
        stubs = self.base / "stubs"
        stubs.mkdir(exist_ok=True)
        for command in ("getent", "useradd", "systemctl", "chgrp"):
            (stubs / command).write_text("#!/bin/sh\n")
            (stubs / command).chmod(0o755)
        run("env", f"DPKG_ROOT={self.root}", f"PATH={stubs}:{os.environ['PATH']}", self.root / "DEBIAN" / name, *args)

    def prepare(self):
        """Runs the commands before the start, up to the first that fails. Returns its error, if any."""
        for program, *args in self.unit("ExecStartPre"):
            if program == "+/bin/rm":
                run("rm", *(f"{self.root}{arg}" if arg.startswith("/") else arg for arg in args))
                continue
            result = run("env", *(f"{key}={value}" for key, value in self.env.items()), *chroot(self.root, program, *args), ok=False)
            if result.returncode:
                return result.stderr
        return None

    def spawn(self, *args):
        eq(self.prepare(), None, "the error before the start")
        return super().spawn(*args)

    def refuses_blank_directory(self):
        status, output = self.refused()
        eq(status, 1, "the exit status")
        has(output, "No readable meta.properties files found")
        assert not (self.data / "meta.properties").exists(), "the directory was formatted again"


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    folder = tmp_path_factory.mktemp("release")
    run(ROOT / "packaging" / "release", "--unchecked", folder, limit=BUILD_S)
    return folder


@pytest.fixture
def package(released):
    return next(released.glob("*.deb"))


@pytest.fixture
def archive(released, tmp_path):
    """The folder of the unpacked archive."""
    run("tar", "-xf", next(released.glob("*.tar.gz")), "-C", tmp_path)
    return next(tmp_path.glob("kraftig-*"))


def runs_quickstart(root, program):
    """In a network of its own, because the commands use the default port."""
    enter_new_network()
    node = subprocess.Popen(chroot(root, program, "quickstart"), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    kill_at_end(node)
    assert any("Clients connect to" in line for line in node.stdout), "the node has ended"
    run(root / program, "produce", "t", stdin="".join(f"{number}\n" for number in range(1, 11)))
    eq(run(root / program, "consume", "t", "--last", 3).stdout, "8\n9\n10\n", "the last records")


def test_release_has_checksums_and_its_commit(released, archive):
    version, commit = release(archive / "bin" / "kraftig")
    assert run("git", "-C", ROOT, "rev-parse", "HEAD").stdout.startswith(commit)
    checked = run("env", "-C", released, "sha256sum", "--check", "SHA256SUMS").stdout.splitlines()
    assert len(checked) == 3 and all(version in line for line in checked), checked


def test_each_file_of_a_release_has_the_licences(released, archive, package, tmp_path):
    run("dpkg-deb", "-x", package, tmp_path / "deb")
    zipfile.ZipFile(next(released.glob("*.whl"))).extractall(tmp_path / "wheel")
    for folder in (archive, tmp_path / "deb", tmp_path / "wheel"):
        text = next(folder.rglob("THIRD-PARTY-LICENSES")).read_text(encoding="utf-8")
        for expected in ("\nmusl (MIT)", "\ntokio 1.", "\nstateright 0.", "Mozilla Public License", "For Zstandard software"):
            assert expected in text, f"{folder}: {expected}"


def test_archive_runs_quickstart(archive):
    runs_quickstart(archive, "bin/kraftig")
    eq(run(archive / "bin" / "kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--list").stdout, "t\n", "the topics")


def test_archive_runs_verify(archive):
    """The status 3 means that the time has not sufficed on this machine."""
    has(run(*chroot(archive, "bin/kraftig-check", "--version")).stdout, "kraftig-check")
    for minutes in (2, 8, 32):
        result = run("env", "-C", archive, "PATH=/usr/bin:/bin", "bin/kraftig-check", "verify", "--time", f"{minutes}m", ok=False, limit=BUILD_S)
        if result.returncode != 3:
            break
    assert result.returncode == 0, result.stdout + result.stderr


def test_wheel_runs_the_examples(released, tmp_path):
    check_wheel(next(released.glob("*manylinux*.whl")), tmp_path)


def test_deb_runs_quickstart(package, tmp_path):
    run("dpkg-deb", "-x", package, tmp_path / "root")
    runs_quickstart(tmp_path / "root", "usr/bin/kraftig")


def test_deb(package, tmp_path):
    has(run("dpkg-deb", "--field", package, "Recommends").stdout, "ca-certificates")
    node = Installed(package, tmp_path)
    serves(node)
    node.start()
    topics = run(*chroot(node.root, "/usr/share/kraftig/bin/kafka-topics.sh", "--bootstrap-server", node.bootstrap, "--list"))
    eq(topics.stdout, "hello\n", "topics that a health check lists")
    node.stop()
    assert (node.data / "meta.properties").exists(), "the data is not in the unit's directory"
    settings = node.root / "etc" / "kraftig" / "server.properties"
    assert "/tmp" not in settings.read_text() and settings.stat().st_mode & 0o777 == 0o640


def test_deb_formats_once(package, tmp_path):
    """The directory is blank after the first start, as if its disk were not mounted."""
    node = Installed(package, tmp_path)
    node.start().stop()
    node.data.rename(tmp_path / "unmounted")
    node.data.mkdir()
    node.refuses_blank_directory()
    node.script("postinst", "configure", "0.0.1")
    node.refuses_blank_directory()
    marker = node.root / "etc" / "kraftig" / "first-start"
    marker.touch()
    node.start().stop()
    assert not marker.exists(), "a later start could format again"


def test_deb_formats_for_the_configured_cluster(package, tmp_path):
    """A start that fails for lack of the cluster id does not count as the first one."""
    node = Installed(package, tmp_path)
    node.edit(**{"controller.quorum.voters": ",".join(f"{i}@127.0.0.1:{port}" for i, port in enumerate((node.controller_port, *free_ports(2)), 1))})
    has(node.prepare(), "set CLUSTER_ID")
    node.env["CLUSTER_ID"] = CLUSTER_ID
    eq(node.prepare(), None, "the error with a cluster id")
    eq(node.meta_properties(node.data)["cluster.id"], CLUSTER_ID, "the cluster id")
    node.env["CLUSTER_ID"] = new_id()
    has(node.prepare(), "Invalid cluster.id")


def test_cargo_install(tmp_path):
    run("cargo", "install", "-q", "--locked", "--profile", "dist", "--git", f"file://{ROOT}", "--root", tmp_path / "installed", "kraftig", limit=BUILD_S)
    node = subprocess.Popen([tmp_path / "installed" / "bin" / "kraftig", "dev"], stdout=subprocess.PIPE, text=True, cwd=tmp_path)
    kill_at_end(node)
    bootstrap = json.loads(node.stdout.readline())["bootstrap_servers"]
    has(run("kcat", "-m", LIMIT_S, "-b", bootstrap, "-L").stdout, bootstrap)
    node.terminate()
    node.wait(LIMIT_S)


def test_cargo_install_of_the_checker(tmp_path):
    run("cargo", "install", "-q", "--locked", "--git", f"file://{ROOT}", "--root", tmp_path / "installed", "kraftig-checker", limit=BUILD_S)
    has(run(tmp_path / "installed" / "bin" / "kraftig-check", "check", "broker").stdout, "clean")


def test_the_examples_of_the_spec_build_in_another_crate(tmp_path):
    """With the manual's command, and the newest versions of the dependencies."""
    page = (ROOT / "docs" / "checking" / "other-implementations.md").read_text()
    [add] = re.findall(r"^    cargo (add .*)", page, re.M)
    manifest = ("--manifest-path", tmp_path / "mine" / "Cargo.toml")
    run("cargo", "new", "-q", "--vcs", "none", tmp_path / "mine")
    run("cargo", *add.replace("/path/to/kraftig", str(ROOT)).split(), *manifest, limit=BUILD_S)
    expected = {"three_voters": 'node 2 has ["a control record", "hello"]', "own_property": "a majority has each committed entry", "actors": "at most one leader"}
    examples = {file.stem: file for file in (ROOT / "spec" / "examples").iterdir()}
    assert examples.keys() == expected.keys()
    env = {"CARGO_TARGET_DIR": str(tmp_path / "target")}
    for name, file in examples.items():
        (tmp_path / "mine" / "src" / "main.rs").write_text(file.read_text())
        has(run("cargo", "run", "-q", *manifest, env=env, limit=BUILD_S).stdout, expected[name])
    run("cargo", "doc", "-q", "--no-deps", "-p", "kraftig-spec", *manifest, env=env, limit=BUILD_S)
    assert (tmp_path / "target" / "doc" / "kraftig_spec" / "model" / "quorum" / "struct.QuorumModel.html").is_file()
