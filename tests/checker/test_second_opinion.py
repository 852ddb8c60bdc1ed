"""`--engine stateright` finds the same states and violations as the checker's own search, in every model."""

import json
import re

import pytest

from tests.harness.programs import KRAFTIG_CHECK, run

SMALL_BOUNDS = {
    "quorum": "--epochs 1 --values 0",
    "quorum-accidents": "--accident none --values 0 --crashes 0",
    "group": "--protocol consumer --generations 2",
    "partition": "--nodes 2",
    "lifecycle": "--nodes 1",
    "broker": "--nodes 3",
    "cluster": "--length 0",
    "transaction": "--producers 1 --late 0 --epochs 2",
    "client": "--records 0 --crashes 0",
    "cleanup": "--writes 1 --elections 0",
    "repair": "--brokers 2 --writes 0 --with cuts",
    "tiering": "--writes 0 --with retention,failures",
    "moves": "--moves 1 --stops 1",
    "coordinator": "--epochs 2 --requests 1 --faults 0",
    "authorizer": "--acls 1",
    "sasl": "--seconds 0 --exchanges 1",
    "quota": "--connections 1",
    "sender": "--records 3 --faults 1",
    "connection": "--requests 2",
    "fetch-session": "--records 1",
    "levels": "--directories 1",
    "share": "--offsets 1 --members 1 --faults 1",
    "share-group": "--changes 3 --faults 0",
    "streams-group": "--members 2 --changes 2",
    "kraft-tla": "--nodes 2 --elections 2",
}


def report(flags):
    return json.loads(run(KRAFTIG_CHECK, "check", *flags.split(), "--threads", "1", "--json", ok=False).stdout.splitlines()[-1])


def test_every_model_is_compared():
    assert re.findall(r"^  (\S+)  ", run(KRAFTIG_CHECK, "check", "--help").stdout.split("Options:")[0], re.M) == [*SMALL_BOUNDS, "help"]


@pytest.mark.parametrize("model", SMALL_BOUNDS)
def test_the_same_states(model):
    ours, theirs = (report(f"{model} {SMALL_BOUNDS[model]} --engine {engine}") for engine in ("kraftig", "stateright"))
    assert ours["verdict"] == "clean" and ours["unique"] > 1
    for field in ("verdict", "unique", "depth", "properties"):
        assert theirs[field] == ours[field], field


def test_the_same_states_up_to_a_depth():
    flags = "quorum --epochs 1 --values 0 --max-depth 4"
    assert report(f"{flags} --engine stateright")["unique"] == report(flags)["unique"] > 1


def test_a_known_bug_is_found():
    assert report("quorum --epochs 1 --values 0 --mutant grants-twice --engine stateright")["verdict"] == "violated"
