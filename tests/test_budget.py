"""Limits the work of the gate and of README's builds, by counts that do not depend on the machine. Nothing is built.

docs/internals/build.md explains the limits. A check that does not fit belongs into a part of `.ci/run --all`.
"""

import json
import re
import tomllib
from collections import Counter
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest
import yaml

from tests.harness.programs import KRAFTIG_CHECK, ROOT, run

NODE, CHECKER, SIMULATOR = "build --release", "build --release -p kraftig-checker", "build --release -p kraftig-refinement"
MAX_CRATES_OF_FIRST_BUILD = 226
MAX_COMPILATIONS = 3  # of a library: for the node, for its unit tests, and with known bugs
COMPILED_ONCE = ("checker/src/lib.rs", "refinement/replay/src/lib.rs", "refinement/simulate/lib.rs")
MAX_SEEDS = 10
OPT_LEVELS_IN_GATE = {
    "kraftig-spec-instrumented": "1", "kraftig-engine": "1", "kraftig-log": "1", "kraftig-log-instrumented": "1", "crc-fast": "3", "crypto-bigint": "1", "sha2": "2",
    "libmimalloc-sys": "1"}
STEPS_OF_GATE = (
    r"setup (packages|toolchain)|python_packages|python -m tests.harness.minio|tests/kafka/apache/kafka install",
    r"format|scripts|no_warnings .*|server_has_own_features|exit_codes|python spec/prove --(no-papers|papers|link)",
    r"with_clippy cargo test --workspace( --no-run| --no-fail-fast| --test \w+)*( -- --ignored one_known_bug)?",
    r"system_tests tests/(manual|test_budget.py|\w+ -m not slow and not long and .*)",
    r"(model|known_bug) .*",
    r"target/debug/kraftig-simulate --cluster( --damage| --tiering| --mishaps| --seeds \d+| --workloads \S+)*")
IGNORED_TESTS = (  # the reasons of Rust tests, with the files in which a step finds them
    r'.*"long: bash .ci/run --all optimized"]',
    r'refinement/tests/cluster/known_bugs.rs:.*"long: the gate runs it"]',
    r'spec/.*"searches long: bash .ci/run --all liveness"]',
    r'(spec/src/authorizer/tests.rs|impl/wire/tests/wire/interop.rs):.*: run pytest tests/kafka/apache"]')
WITHOUT_SEARCH = {"kraft-tla"}  # it validates the engine, whose tests search it


class Compilation(NamedTuple):
    package: str
    source: Path
    features: tuple[str, ...]
    is_test: bool
    opt_level: str
    is_incremental: bool
    platform: str | None  # with `--target`, None for what only the build itself runs
    identity: int  # differs if profile, features or any dependency differ

    @property
    def name(self):
        return self.package.partition("@")[0]

    @property
    def is_ours(self):
        return self.package.startswith("kraftig")


@cache
def compilations(arguments):
    """Returns what a command of cargo compiles in an empty directory."""
    words = arguments.partition(" -- ")[0].split()
    # The option is unstable, but rust-toolchain.toml fixes the version of cargo.
    options = ("--manifest-path", ROOT / "Cargo.toml", "--locked", "-Zunstable-options", "--unit-graph")
    units = json.loads(run("cargo", *words, *options, env={"RUSTC_BOOTSTRAP": "1"}).stdout)["units"]

    @cache
    def identity(index):
        unit = units[index]
        own = json.dumps([unit[key] for key in ("pkg_id", "target", "profile", "mode", "features")])
        return hash((own, frozenset(identity(dependency["index"]) for dependency in unit["dependencies"])))
    return {
        Compilation(unit["pkg_id"].rpartition("#")[2], Path(unit["target"]["src_path"]).resolve(), tuple(unit["features"]), unit["mode"] == "test",
                    unit["profile"]["opt_level"], unit["profile"]["incremental"], unit["platform"], identity(index))
        for index, unit in enumerate(units) if unit["mode"] not in ("run-custom-build", "doctest")}


def steps(*arguments):
    """Returns the command of each step of `.ci/run`, by name."""
    lines = run("bash", ROOT / ".ci/run", "--list", *arguments, env={"RUSTC_WORKSPACE_WRAPPER": ""}).stdout.splitlines()
    return dict(line.split("\t") for line in lines)


def parts():
    return run("bash", "-c", f'. {ROOT}/.ci/steps.sh && echo "${{parts[@]}}"').stdout.split()


@pytest.fixture(scope="module")
def gate():
    return list(steps().values())


@pytest.fixture(scope="module")
def compiled_by_gate(gate):
    return set().union(*(compilations(command.partition("cargo ")[2]) for command in gate if "cargo " in command))


def test_the_gate_has_only_known_kinds_of_steps(gate):
    """Another command could hide a build or a long search."""
    assert [command for command in gate if not re.fullmatch("|".join(STEPS_OF_GATE), command)] == []


def test_the_gate_hides_no_build_in_a_function_or_variable(gate):
    names = {command.split()[0] for command in gate}
    functions = run("bash", "-c", 'for file in "$0"/*.sh; do . "$file"; done; declare -f "$@"', ROOT / ".ci/commands", *names, ok=False).stdout
    assert set(re.findall(r"\bcargo (\w+)\b(?! --version)", functions)) == {"fmt", "tree"}
    assert re.findall(r"\w*(?:RUSTFLAGS|CARGO_PROFILE)\w*", (ROOT / ".ci/steps.sh").read_text()) == []


def test_the_gate_lints_each_build_and_runs_the_tests_of_readme(gate):
    [lints] = [command.split()[1:] for command in gate if command.startswith("no_warnings")]
    assert lints == [f"target/ci/{name.replace(' ', '-')}.log" for name, command in steps().items() if "--no-run" in command]
    assert "with_clippy cargo test --workspace --no-fail-fast" in gate


def test_the_gate_optimizes_few_crates(compiled_by_gate):
    assert {each.name: each.opt_level for each in compiled_by_gate if each.opt_level != "0"} == OPT_LEVELS_IN_GATE


def test_the_gate_compiles_our_libraries_few_times(compiled_by_gate):
    counts = Counter(str(each.source.relative_to(ROOT)) for each in compiled_by_gate if each.is_ours)
    assert {source: count for source, count in counts.items() if count > MAX_COMPILATIONS} == {}
    assert {source: counts[source] for source in COMPILED_ONCE} == dict.fromkeys(COMPILED_ONCE, 1)


def test_libraries_that_are_compiled_once_have_no_unit_tests():
    """They would never run."""
    folders = [Path(source).parent for source in COMPILED_ONCE]
    assert run("git", "-C", ROOT, "grep", "--untracked", "-lE", r"#\[(tokio::)?test\b", "--", *folders, ok=False).stdout == ""


def test_the_gate_compiles_the_models_once(compiled_by_gate):
    assert len([each for each in compiled_by_gate if each.source == ROOT / "spec/src/lib.rs" and "model" in each.features]) == 1


def test_the_gate_compiles_other_crates_once(compiled_by_gate):
    counts = Counter((each.package, each.source.name) for each in compiled_by_gate if not each.is_ours)
    assert {crate: count for crate, count in counts.items() if count > 1} == {}


def test_a_trial_shares_the_build_of_the_tests(monkeypatch):
    """And that build is incremental, on a developer's machine."""
    for variable in ("CARGO_INCREMENTAL", "CI"):  # either one turns that off
        monkeypatch.delenv(variable, raising=False)
    [build] = re.findall(r"^ *cargo (build .*)", (ROOT / ".ci/try").read_text(), re.M)
    trial = compilations(build)
    assert {each.name for each in trial - compilations("test --workspace")} == set()
    assert {each.source.relative_to(ROOT).as_posix() for each in trial if each.source.name == "main.rs"} == {"impl/tools/src/main.rs", "checker/src/main.rs"}
    assert {each.name for each in trial if each.is_ours and not each.is_incremental} == set()


def test_dist_optimizes_every_crate():
    """It inherits each exception of the profile `release` that it does not override."""
    host = run("rustc", "--print", "host-tuple").stdout.strip()
    linked = [each for each in compilations(f"build --profile dist --workspace --target {host}") if each.platform]
    assert {each.opt_level for each in linked} == {"2"}, {each.name for each in linked if each.opt_level != "2"}


def test_the_first_build_has_few_crates():
    assert len({each.package for each in compilations(NODE) if not each.is_ours}) <= MAX_CRATES_OF_FIRST_BUILD


def again(arguments, *earlier):
    """Returns what a build compiles although earlier ones have compiled its source."""
    done = set().union(*map(compilations, earlier))
    sources = {(each.package, each.source) for each in done}
    return {each for each in compilations(arguments) - done if (each.package, each.source) in sources}


def test_the_checker_reuses_the_crates_of_the_node():
    """Otherwise, add the node's features of these crates to checker/features/Cargo.toml."""
    assert {each.package: each.features for each in again(CHECKER, NODE)} == {}


def test_the_simulator_reuses_models_and_replay():
    ours = {each.name for each in again(SIMULATOR, NODE, CHECKER) if each.is_ours}
    assert ours == {"kraftig-host", "kraftig-http", "kraftig-tiering"}, "only these depend on tokio, to which the simulation adds features"


def test_the_gate_has_one_search_and_one_known_bug_of_each_model(gate):
    models = set(re.findall(r"^(\S+) ", run(KRAFTIG_CHECK, "list").stdout, re.M)) - WITHOUT_SEARCH
    of_checker = [command for command in gate if command.startswith(("model ", "known_bug "))]
    assert Counter(tuple(command.split()[:2]) for command in of_checker) == {(kind, model): 1 for kind in ("model", "known_bug") for model in models}


def test_the_gate_has_few_seeds(gate):
    simulations = [command for command in gate if "kraftig-simulate" in command]
    assert all("--seeds" in command for command in simulations), "the default is 100"
    assert 0 < sum(int(seeds) for command in simulations for seeds in re.findall(r"--seeds (\d+)", command)) <= MAX_SEEDS


def test_each_part_runs_nightly():
    workflow = yaml.safe_load((ROOT / ".github/workflows/nightly.yml").read_text())
    assert ["gate", *workflow["jobs"]["part"]["strategy"]["matrix"]["part"]] == parts()
    assert workflow["jobs"]["part"]["steps"][0]["with"] == {"fetch-depth": 0}, "two parts build earlier releases"


def test_each_part_sets_up_the_machine_as_the_gate_does():
    """Only the function `setup` decides whether anything is installed."""
    for part in parts():
        commands = list(steps("--all", part).values())
        assert [command for command in commands if ".ci/setup" in command] == [], part
        if "python_packages" in commands:
            assert "setup packages" in commands[:commands.index("python_packages")], part


def test_a_part_runs_each_long_rust_test():
    """It builds only the packages that have such tests."""
    built = {each.name for each in compilations(steps("--all", "optimized")["long tests"].partition("cargo ")[2]) if each.is_test}
    for file in run("git", "-C", ROOT, "grep", "-lF", "-e", "--all optimized", "--", "*.rs").stdout.split():
        manifest = next(folder / "Cargo.toml" for folder in (ROOT / file).parents if (folder / "Cargo.toml").exists())
        assert tomllib.loads(manifest.read_text())["package"]["name"] in built, f"add the package of {file} to the step 'long tests'"


def test_each_ignored_rust_test_names_what_runs_it():
    lines = run("git", "-C", ROOT, "grep", "--untracked", "-F", "#[ignore", "--", "*.rs").stdout.splitlines()
    assert [line for line in lines if not re.fullmatch("|".join(IGNORED_TESTS), line)] == []


def test_a_part_runs_each_system_test():
    assert [path.name for path in ROOT.glob("tests/test_*.py")] == ["test_budget.py"], "the steps select folders"
    selected = [match.groups() for command in steps("--all").values() if (match := re.fullmatch(r"system_tests (\S+) -m (.*) and kafka", command))]
    for file in (path.relative_to(ROOT) for path in ROOT.glob("tests/*/**/test_*.py") if path.parent.name != "manual"):
        markers = {markers for folder, markers in selected if file.is_relative_to(folder)}
        assert markers >= {"not slow and not long", "not slow"}, file
        assert "slow" in markers or "mark.slow" not in (ROOT / file).read_text(), file


@pytest.mark.parametrize(("part", "build"), [
    ("models", CHECKER), ("liveness", CHECKER), ("liveness", "test -p kraftig-spec-instrumented --lib"), ("simulation", SIMULATOR), ("damage", SIMULATOR)])
def test_due_knows_the_sources_of_the_programs(part, build):
    folders = run("bash", "-c", f'. {ROOT}/.ci/inputs.sh && select_sources {part} && echo "${{paths[@]}}"').stdout.split()
    sources = {each.source.relative_to(ROOT) for each in compilations(build) if each.is_ours}
    assert {source for source in sources if not any(source.is_relative_to(folder) for folder in folders)} == set()
