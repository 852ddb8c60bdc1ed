"""The unit and the script of the Debian package, without a build of it."""

import os

import pytest

from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, ROOT, run

DEBIAN = ROOT / "packaging/debian"


def test_the_unit_keeps_data_and_waits_for_a_disk():
    lines = (DEBIAN / "kraftig.service").read_text().splitlines()
    unit = dict(line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))
    assert not {"PrivateTmp", "DynamicUser"} & unit.keys()
    assert (unit["Restart"], unit["RestartSec"], unit["StartLimitIntervalSec"]) == ("on-failure", "5s", "0")
    assert lines.index("StartLimitIntervalSec=0") < lines.index("[Service]"), "systemd ignores it in another section"


def test_a_temporary_log_directory_is_reported(tmp_path):
    node = Node("kraftig", tmp_path / "node")
    for directory, is_reported in (("/var/tmp/missing-kraftig", True), ("/var/tmp-missing", False)):
        (file := tmp_path / "file").write_text("".join(f"{key}={value}\n" for key, value in (node.properties | {"log.dirs": directory}).items()))
        log = run(KRAFTIG, "server", "prepare", "--if-exists", tmp_path / "marker", file).stderr
        assert ("deletes old files" in log) == is_reported


@pytest.mark.parametrize(("previous", "drop_in", "mode"), [("", "", 0o640), ("0.2.0", "User=kraftig", 0o640), ("0.2.0", "User=kafka", 0o644)])
def test_only_the_node_may_read_its_settings(previous, drop_in, mode, tmp_path):
    files = {"etc/kraftig/server.properties": "", "etc/systemd/system/kraftig.service.d/own.conf": f"[Service]\n{drop_in}\n"}
    files |= {f"bin/{name}": f'#!/bin/sh\necho {name} "$@"\n' for name in ("getent", "useradd", "systemctl", "chgrp")}
    files["bin/dpkg-statoverride"] = "#!/bin/sh\nexit 1\n"
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755 if name.startswith("bin/") else 0o644)
    env = {"DPKG_ROOT": str(tmp_path), "PATH": f"{tmp_path}/bin:{os.environ['PATH']}"}
    calls = run("sh", DEBIAN / "postinst", "configure", previous, env=env).stdout
    assert ((tmp_path / "etc/kraftig/server.properties").stat().st_mode & 0o777, "chgrp kraftig" in calls) == (mode, mode == 0o640)
    assert ("another user" in calls) == (mode != 0o640)
