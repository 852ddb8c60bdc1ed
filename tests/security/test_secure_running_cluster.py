"""The commands of docs/security.md. Needs root or user namespaces, OpenSSL 3, and `ip`, `mount`, `ss` and `unshare`."""

import subprocess
import sys

import pytest

from tests.harness.programs import ROOT

# The ports, /tmp/kraftig-replicated and the list of processes are those of a new machine.
NAMESPACES = ["--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


@pytest.mark.parametrize("mode", ["once", pytest.param("undo", marks=pytest.mark.slow)])
@pytest.mark.long
def test_running_cluster_gets_tls_users_and_acls(tmp_path, mode):
    subprocess.run(["unshare", *NAMESPACES, sys.executable, "-m", "tests.security.follow_security_page", tmp_path, mode], cwd=ROOT, check=True)
