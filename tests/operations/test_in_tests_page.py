"""The wheel, and the examples of docs/in-tests.md, literally."""

import base64
import hashlib
import os
import platform
import re
import shutil
import sys
import sysconfig
import venv
import zipfile
from pathlib import Path

import pytest

from tests.clients.aged.programs import install
from tests.harness.programs import KAFKA, KRAFTIG, PROGRAMS, ROOT, run
from tests.harness.waiting import LIMIT_S, until

WHEEL = ROOT / "packaging/wheel"
LICENSES = ("LICENSE", "THIRD-PARTY-LICENSES")
MORE_FIXTURE_TESTS = """
shared, new = set(), set()

@pytest.mark.parametrize("count", [1, 2])
def test_scopes(kraftig_broker, kraftig_cluster, count):
    shared.add(kraftig_broker.directory)
    new.add(kraftig_cluster.directory)
    assert (len(shared), len(new), sum(path.exists() for path in new)) == (1, count, 1)
    assert (list(kraftig_broker.nodes()), list(kraftig_cluster.nodes())) == ([1, 101], [1, 2, 3, 101])

@pytest.mark.kraftig(2)
def test_marker(kraftig_cluster):
    assert list(kraftig_cluster.nodes()) == [1, 2, 101]
"""
# For each language: the file, the text around the recipe, and the command that runs it.
RECIPES: dict[str, tuple[str, str, list[object]]] = {
    "java": ("Recipe.java", "import java.io.*; import java.util.*; import org.apache.kafka.clients.producer.*; import org.apache.kafka.common.serialization.*;\n"
             "public class Recipe { public static void main(String[] args) throws Exception {\n%s}}", [KAFKA, "run"]),
    "go": ("recipe_test.go", 'package recipe\nimport ("os"; "strings"; "testing"; "github.com/twmb/franz-go/pkg/kgo")\nfunc TestRecipe(t *testing.T) {\n%s}',
           ["go", "test", "-count=1", "-vet=off"]),
    "js": ("recipe.mjs", "%s", ["node"]),
    "python": ("test_recipe.py", "%s", [sys.executable, "-m", "pytest"]),
}
PYTHON_RECIPE = """
import os, confluent_kafka
def test_recipe():
    producer = confluent_kafka.Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
    producer.produce("orders", "paid")
    assert producer.flush(60) == 0
"""


def examples(language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", (ROOT / "docs/in-tests.md").read_text(), re.M | re.S)


def pack(folder: Path) -> Path:
    """Returns the wheel of the binary in a folder."""
    for name in LICENSES:
        (folder / name).write_text(name)
    return Path(run(WHEEL, folder / "out", "--from", folder).stdout.strip())


def check_wheel(wheel: Path, directory: Path) -> None:
    """Installs a wheel into a new virtual environment in `directory`, and runs the page's examples with an empty PATH and no other variable."""
    with zipfile.ZipFile(wheel) as archive:  # pip does not compare the hashes
        for line in archive.read(archive.namelist()[-1]).decode().splitlines()[:-1]:
            name, digest, _ = line.split(",")
            assert digest + "=" == "sha256=" + base64.urlsafe_b64encode(hashlib.sha256(archive.read(name)).digest()).decode()
    home = directory / "venv"
    venv.create(home, symlinks=True)
    python = home / "bin/python"
    run(sys.executable, "-m", "pip", "--python", python, "install", "--no-index", wheel)
    # This provides confluent-kafka and pytest without a network.
    [site] = home.glob("lib/*/site-packages")
    (site / "tests.pth").write_text(sysconfig.get_path("platlib"))
    assert (site / "kraftig/py.typed").exists()
    assert {path.name for path in site.glob("kraftig-*.dist-info/licenses/*")} == set(LICENSES)
    assert run(home / "bin/kraftig", "--version").stdout.split()[1] == wheel.name.split("-")[1]

    isolated = ("env", "-i", "-C", home, "PATH=")
    script, test = examples("python")
    assert len(script.splitlines()) <= 15
    assert re.fullmatch(r"Killed broker 2 with \d+ records pending\n", run(*isolated, python, "-c", script).stdout)
    (home / "test_page.py").write_text(test + MORE_FIXTURE_TESTS)
    assert "4 passed" in run(*isolated, python, "-m", "pytest", "--strict-markers", "test_page.py").stdout
    assert "Cannot run /missing" in run(*isolated, "KRAFTIG=/missing", python, "-c", script, ok=False).stderr


def test_the_python_examples_run_with_the_installed_wheel(tmp_path: Path) -> None:
    (tmp_path / "kraftig").symlink_to(KRAFTIG)
    check_wheel(pack(tmp_path), tmp_path)


@pytest.mark.parametrize(("flag", "systems"), [("-pie", ["linux"]), ("-static-pie", ["manylinux2014", "manylinux_2_17", "musllinux_1_1"])])
def test_only_a_static_binary_is_tagged_for_every_linux(flag: str, systems: list[str], tmp_path: Path) -> None:
    run("cc", "-fPIE", flag, "-o", tmp_path / "kraftig", "-xc", "-", stdin='#include <stdio.h>\nint main() { puts("kraftig 1.2.3 (abc)"); }')
    without_licenses = run(WHEEL, tmp_path / "out", "--from", tmp_path, ok=False)
    assert without_licenses.returncode == 1 and re.fullmatch("Cannot build the wheel: .*LICENSE'\n", without_licenses.stderr)
    wheel, tags = pack(tmp_path), [f"{system}_{platform.machine()}" for system in systems]
    assert wheel.name == f"kraftig-1.2.3-py3-none-{'.'.join(tags)}.whl"
    assert re.findall("Tag: py3-none-(.*)", zipfile.Path(wheel, "kraftig-1.2.3.dist-info/WHEEL").read_text()) == tags


@pytest.mark.slow
@pytest.mark.parametrize("language", [pytest.param("java", marks=pytest.mark.kafka), "go", "js", "python"])
def test_a_recipe_writes_a_record(language: str, tmp_path: Path) -> None:
    name, frame, command = RECIPES[language]
    (tmp_path / name).write_text(frame % (PYTHON_RECIPE if language == "python" else examples(language)[0]))
    if language == "js":
        install("kafkajs", tmp_path)
    for file in ("go.mod", "go.sum"):
        shutil.copy(PROGRAMS / "franz" / file, tmp_path)
    script = '"$@" >&2 && "$0" consume orders'
    dev = (KRAFTIG, "dev", "--brokers", 3, "--topic", "orders:6", "--")
    assert run("env", "-C", tmp_path, *dev, "sh", "-c", script, KRAFTIG, *command, name, limit=10 * LIMIT_S).stdout == "paid\n"


@pytest.mark.slow
def test_the_script_kills_a_broker_and_reports_a_failed_command(tmp_path: Path) -> None:
    (tmp_path / "kraftig").symlink_to(KRAFTIG)
    (place := tmp_path / "place").mkdir()
    env = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "TMPDIR": str(place)}
    for node, status, output in [(2, 0, r"^(127\.0\.0\.1:\d+,?){3}$"), (7, 1, "No node has the id 7")]:
        (tmp_path / "script.mjs").write_text(examples("js")[1].replace("kill 2", f"kill {node}"))
        result = run("node", tmp_path / "script.mjs", env=env, ok=False, limit=3 * LIMIT_S)
        assert result.returncode == status and re.search(output, result.stdout + result.stderr, re.M), result
        until("the data is deleted", lambda: not list(place.glob("kraftig-*")))
