"""The stages of check.sh: the gate, which tests each feature once, and the sweeps, which test other configurations.

Within a lane, steps start in the order in which they are listed. Each part of a sweep must end within 20 minutes on
two cores, including its builds. Only the soak test and the simulated week take longer.
"""
import os
import random
import re
from typing import Any

from harness import ROOT, releases

from .runner import Lane, Step
from .steps import AS_ROOT, CORES, build, ctest, isolated, provided, pytest, report

# ---- Checks that need no build ----

SOURCE_CHECKS = ("format", "tidy", "words", "names", "figures", "releases", "levels")
STYLE_OF_SOURCES = [Step(f"style-{check}", f"/usr/bin/python3 tests/check_{check}.py . build/none", purposes="style",
                         is_fatal=True) for check in (*SOURCE_CHECKS, "layers")]


def lint(linter: str, purposes: str, lane: Lane) -> Step:
    return Step(f"lint-{linter}", f"tests/lint.sh {linter}", purposes=purposes, lane=lane, is_fatal=True)


LINT = [*(lint(linter, "style", Lane.IDLE) for linter in ("flake8", "shellcheck", "mypy")),
        lint("ansible-lint", "lint", Lane.MAIN), lint("clang-tidy", "lint", Lane.IDLE)]
SOURCES = STYLE_OF_SOURCES + LINT

# ---- The gate ----

QUICK_FILES = [f"tests/integration/{name}.py" for name in (
    "concepts/test_crashes", "query/test_influxql_topics", "start/test_first_steps", "write/test_writes")]
PREVIOUS_RELEASE = Step(f"release-{releases.PREVIOUS}", "tests/support/old_release.sh", purposes="test")
OWN = "not sweep and not stock"  # These need no programs of other projects.
IN_GATE = f"{OWN} and not extra"
FOR_GATE = "test agents guest browser arrow lint"


def unit(preset: str, **options: Any) -> Step:
    """Many unit tests wait for timers, so there are more of them than cores."""
    return ctest(f"{preset}-unit", build(preset, "unit_tests", Lane.IDLE), "-R '^unit[.]'", CORES + 2, **options)


def clusters(name: str, preset: str, selection: str = "tests/integration", marks: str = OWN,
             **options: Any) -> Step:
    """The tests of a file stay with one worker, because many of them share a cluster."""
    options.setdefault("wants", (PREVIOUS_RELEASE,))
    return pytest(name, preset, f"{selection} -m '{marks}' --dist loadfile", **options)


def every_feature(preset: str, selection: str = "", **options: Any) -> Step:
    folders = "tests/clients tests/integration tests/sitesim tests/gate"
    return clusters(f"{preset}-clusters", preset, f"{folders} {selection}", IN_GATE,
                    jobs=3 * CORES + 2, purposes=FOR_GATE, **options)


def quick(preset: str, unit_preset: str) -> list[Step]:
    return [pytest(f"{preset}-quick-clusters", preset, " ".join(QUICK_FILES), purposes="quick"),
            ctest(f"{preset}-quick-sim", build(preset, "simulators"), "-R '^sim.default$'"), unit(unit_preset)]


def fleet(name: str, selection: str, packages: Step, environment: str = "") -> Step:
    return isolated(name, f"{environment} tests/fleet/run {selection} --junit-xml {report(name)}", packages,
                    purposes="fleet", wants=(PREVIOUS_RELEASE,))


QUICK_ALONE = quick("quick", "quick")
QUICK_IN_GATE = quick("checked", "asan")
INSPECT = 'tests/package/inspect.sh "$(dpkg --print-architecture)"'
OF_CHECKED = 'MILLRACE_BIN="$PWD/build/checked/bin" MILLRACE_PACKAGES="$PWD/build/checked/packages"'
CHECKED_PACKAGES = Step(  # The shipped packages use xz, which takes several times as long.
    "checked-packages", "cpack --config build/checked/CPackConfig.cmake -G DEB -D CPACK_DEBIAN_COMPRESSION_TYPE=gzip",
    (build("checked"),), purposes="package extension", lane=Lane.HOSTS, folder="checked")
ASAN_ALL = build("asan", "all", Lane.IDLE)
CORPORA = ctest("asan-corpora", ASAN_ALL, "-L fuzz", lane=Lane.IDLE)
LIBRARY = [ctest("asan-library", ASAN_ALL, "-L unit -E '^unit[.]'", lane=Lane.IDLE),
           ctest("checked-allocator", build("checked"), "-R '^allocator[.]'", lane=Lane.IDLE)]
STYLE_OF_BUILD = ctest("checked-style", build("checked"), f"-L style -E '^style.({'|'.join(SOURCE_CHECKS)})$'",
                       lane=Lane.IDLE, purposes="test")
GROUPS = Step("style-groups", "tests/support/compile_groups.sh", purposes="quick", lane=Lane.IDLE)
SIMULATORS = ctest("checked-sim", build("checked", "simulators", Lane.IDLE), "-L sim -E '^sim.default$'",
                   environment="SIM_PERCENT=${SIM_PERCENT:-10}", lane=Lane.IDLE)
REST = [
    every_feature("checked", " ".join(f"--ignore {name}" for name in QUICK_FILES)),
    fleet("fleet-deploy", f"--short -m '{IN_GATE}'", CHECKED_PACKAGES, OF_CHECKED),
    Step("checked-inspect", f"{OF_CHECKED} {INSPECT}", (CHECKED_PACKAGES,), purposes="inspect", lane=Lane.HOSTS),
    STYLE_OF_BUILD, GROUPS, SIMULATORS, *LIBRARY, CORPORA]

# ---- The sweep sanitizers ----


def parts(count: int) -> list[tuple[int, str]]:
    return [(number, f"{number}/{count}") for number in range(1, count + 1)]


ASAN_CLUSTERS = [clusters(f"asan-clusters-{number}", "asan", f"tests/integration --part {part}")
                 for number, part in parts(5)]
ASAN_SIMULATORS = ctest("asan-sim", build("asan", "simulators"), "-L sim")
STRESS = ctest("tsan-stress", build("tsan", "stress"), "-L stress")
TSAN_CLUSTERS = pytest("tsan-clusters", "tsan",
                       " ".join([*QUICK_FILES, "tests/integration/write/test_workers.py", "tests/stress"]), CORES)

# ---- The sweep search ----

FRESH_SEED = f"SEED={os.environ.get('SEED') or random.randrange(2, 1 << 30)}"
SEEDED_FILES = " ".join(str(path.relative_to(ROOT)) for path in sorted(ROOT.glob("tests/integration/*/test_*.py"))
                        if re.search(r"SEED|mark\.simulated", path.read_text()))
FUZZERS = build("fuzz", "fuzzers")
FUZZING = [ctest(f"search-fuzz-{number}", FUZZERS, f"-L fuzz -I {number},,3",
                 environment=f"{FRESH_SEED} FUZZ_SECONDS=60") for number in (1, 2, 3)]
KILL_POINTS = [pytest(f"kill-points-{number}", "checked", "tests/integration/start/test_setup_kills.py",
                      environment=f"KILL_POINTS={part}") for number, part in parts(3)]


def site_search(name: str, preset: str, first: str, count: int) -> Step:
    return Step(name, f'{first}; PYTHONPATH=tests MILLRACE_BIN="$PWD/build/{preset}/bin" /usr/bin/python3 '
                f'-m sitesim.search --seeds "$SEED" {count} --long', (build(preset),), purposes="test")


SITE_SEARCH = site_search("search-sites", "checked", FRESH_SEED, 100)
SITE_TRIALS = [pytest(f"site-{name}", "checked", f"tests/sitesim/test_{name}.py -m sweep -rP", jobs=CORES)
               for name in ("commands", "holds", "progress", "fault_table")]
WEEK = pytest("week", "checked", "tests/sitesim/test_site_week.py -rP", timeout=2 * 3600)
# These measure time, so they belong to a sweep whose steps share one lane, and therefore run alone.
FAULTS = {kinds: Step(
    f"faults-{number}", f"tests/faults/run build/checked/bin --kinds {kinds} "
    f"--old build/old-{releases.PREVIOUS}/bin", (build("checked"), PREVIOUS_RELEASE), purposes="test")
    for number, kinds in enumerate(("joined arbiter", "listed five"), 1)}

# ---- The sweep platforms ----

PACKAGES = Step("package-build", "cmake --workflow --preset package", purposes="package test", folder="release")
PACKAGE = Step("package-inspect", INSPECT, (PACKAGES,), purposes="inspect")
# These depend on the optimizer, the allocator or the installed files.
SHIPPED = clusters("release-clusters", "release", "tests/integration/start/test_install.py tests/integration/query "
                   "tests/integration/operate/test_memory.py")
COMPILERS = isolated("compilers", AS_ROOT + "tests/support/debian_13.sh compilers", purposes="trees")
ALL_PACKAGES = Step("debian-build", "node/package/build.sh", purposes="package wheel extension arm64 debian test",
                    folder="release")
EXTENSION_17 = isolated("debian-postgresql", AS_ROOT + "tests/support/debian_13.sh postgresql", purposes="trees")


def fresh_trees(name: str, selection: str, *needs: Step) -> Step:
    return isolated(name, f"{AS_ROOT}/usr/bin/python3 -B -m pytest {selection} --junit-xml {report(name)}", *needs,
                    purposes="debian test")


DEBIAN = [Step("debian-inspect-arm64", "tests/package/inspect.sh arm64", (ALL_PACKAGES,), purposes="inspect"),
          fresh_trees("debian", "tests/package --ignore tests/package/test_container.py", ALL_PACKAGES, EXTENSION_17)]
CONTAINER = fresh_trees("debian-container", "tests/package/test_container.py")
README = isolated("debian-readme", AS_ROOT + "tests/support/debian_13.sh readme", purposes="trees")
CROSS = [Step("cross", f"JUNIT={report('cross')} tests/cross/run.sh", purposes="armhf"),
         pytest("armhf-clusters", "armhf/emulated", "tests/integration/write/test_writes.py")]
RISCV64_PACKAGES = isolated("riscv64-build", AS_ROOT + "tests/support/debian_13.sh riscv64", purposes="trees package")
RISCV64 = isolated(
    "riscv64", f"{AS_ROOT}env {OF_CHECKED} /usr/bin/python3 -B -m pytest tests/cross --junit-xml {report('riscv64')}",
    RISCV64_PACKAGES, build("checked"), purposes="test emulated-trees")
ARMHF_UNIT = [ctest(f"armhf-unit-{number}", build("armhf", "unit_tests"), f"-L unit -I {number},,2",
                    wants=(build("armhf"),)) for number in (1, 2)]

# ---- The sweep deploy ----

FLEET = [fleet(f"fleet-{name}", f"-k '{files}'", PACKAGES) for name, files in (
    ("playbooks", "test_playbooks.py"), ("growth", "test_growth.py"), ("uplinks", "uplinks.py"),
    ("years", "TestFleet"), ("upgraded-sites", "TestUpgradedSites"), ("ways-back", "test_ways_back.py"),
    ("restores", "test_restored_hosts.py"),
    ("others", "not (test_playbooks.py or test_growth.py or uplinks.py or test_years.py or test_ways_back.py "
               "or test_restored_hosts.py)"))]
FOR_CLIENTS = "test agents arrow browser clients devices guest prometheus python rust spark targets webhooks"
BROWSER_FILES = [f"tests/clients/test_{name}.py" for name in (
    "wall_display", "dashboards", "web_ui", "web_alarms", "web_alarm_cases", "web_charts", "web_drawing",
    "web_devices", "web_panels", "web_plant", "web_states", "web_webhooks")]
CLIENTS = clusters("clients", "checked", "tests/clients", "not stock", purposes=FOR_CLIENTS)
BROWSER = clusters("browser", "checked", " ".join(BROWSER_FILES), "sweep", purposes="test browser", wants=())
OTHER_CLIENTS = clusters("other-clients", "checked", " --ignore ".join(["tests/clients", *BROWSER_FILES]),
                         "sweep", purposes=FOR_CLIENTS)
RUST = pytest("rust", "checked", "tests/clients/test_rust.py", jobs=1, purposes="test rust")
CROWD = pytest("crowd", "checked", "tests/clients/test_crowd.py -rP", purposes="test guest", timeout=3 * 3600,
               environment='CROWD_DEVICES="${CROWD_DEVICES:-1000000}"')
OPCUA = pytest("opcua", "checked", "tests/opcua -rP", purposes="test node-opcua asyncua")
EMBEDDED = pytest("embedded", "checked", "tests/embedded -rP", purposes="test embedded")
SQL = pytest("sql", "checked", "tests/sql")
SQL_VERSIONS = Step(
    "sql-versions", provided("command -v micromamba", "it needs micromamba, to install other versions of PostgreSQL")
    + 'MILLRACE_BIN="$PWD/build/checked/bin" tests/sql/other_versions.sh -n 4', (build("checked"),), purposes="test")
BI = isolated("bi", f"tests/bi/run --junit-xml {report('bi')}", PACKAGES, purposes="fleet drivers superset")
KUBERNETES = isolated(
    "kubernetes", provided("test -x build/kubernetes/bin/helm", "it needs micromamba, to install Kubernetes and Helm")
    + f"MILLRACE_BIN=build/checked/bin tests/kubernetes/run -rP --junit-xml {report('kubernetes')}", build("checked"),
    purposes="kubernetes")
SOAK = isolated("soak", f"tests/soak/run --junit-xml {report('soak')}", PACKAGES, PREVIOUS_RELEASE,
                purposes="fleet soak", timeout=2 * 3600)

# ---- The sweep stock ----

DEFAULTS = pytest("stock-defaults", "checked", "tests/clients tests/integration tests/sitesim -m stock",
                  jobs=3 * CORES + 2, purposes=f"{FOR_CLIENTS} proxies")
STOCK_DEBIAN = isolated(
    "stock-debian", f"{AS_ROOT}env {OF_CHECKED} /usr/bin/python3 -B -m pytest tests/stock -rP "
    f"--junit-xml {report('stock-debian')}", CHECKED_PACKAGES, purposes="test guest trees")

# ---- Coverage ----

RESET = Step("coverage-reset", r"find build/coverage \( -name '*.gcda' -o -path '*.counts*' \) -delete",
             (build("coverage"),))
COVERAGE = Step("coverage", "/usr/bin/python3 -m gate.coverage build/coverage", wants=(
    every_feature("coverage", wants=(RESET, PREVIOUS_RELEASE)), unit("coverage", wants=(RESET,)),
    ctest("coverage-corpora", build("coverage", "fuzzers", Lane.IDLE), "-L fuzz", wants=(RESET,), lane=Lane.IDLE)))

# ---- The names ----

Stage = tuple[str, list[Step]]

SWEEPS: dict[str, list[Stage]] = {
    "sanitizers": [
        *(("a fifth of the cluster tests under ASan", [step]) for step in ASAN_CLUSTERS),
        ("the simulators under ASan", [ASAN_SIMULATORS]),
        ("stress tests and a real cluster under TSan", [STRESS, TSAN_CLUSTERS]),
        ("simulated sites under ASan", [site_search("asan-sites", "asan", "SEED=${SEED:-1}", 20)])],
    "search": [
        ("the simulators and property tests", [
            ctest("search-sim", build("checked", "simulators"), "-L search", environment=FRESH_SEED),
            ctest("search-unit", build("checked", "unit_tests"), "-R '^unit[.]'",
                  environment=f"{FRESH_SEED} UNIT_PERCENT=100")]),
        *(("a third of the fuzzers, each for a minute", [step]) for step in FUZZING),
        ("the cluster tests that have a seed", [
            clusters("search-clusters", "checked", SEEDED_FILES, environment=FRESH_SEED)]),
        *(("init and join, killed at a third of all points", [step]) for step in KILL_POINTS),
        *((f"sick hosts and links, on these kinds of sites: {kinds}", [step]) for kinds, step in FAULTS.items()),
        ("simulated sites, with long seeds", [SITE_SEARCH]),
        ("simulated sites: each command with a freeze at each step", SITE_TRIALS[:2]),
        ("simulated sites: long and thin links, overload, and two faults in turn", SITE_TRIALS[2:]),
        ("the stage week", [WEEK])],
    "platforms": [
        ("the shipped build, with link-time optimization, and its packages", [SHIPPED, PACKAGE]),
        ("the compilers of Debian 13; clang-tidy on all files", [COMPILERS, lint("clang-tidy-all", "lint", Lane.IDLE)]),
        ("the packages in fresh trees of Debian 12 and 13, and for arm64", DEBIAN),
        ("the container image", [CONTAINER]),
        ("both commands of the README on Debian 13", [README]),
        ("a cluster on armhf, and the codec on arm64 and riscv64 too, emulated", CROSS),
        *(("half of the unit tests on armhf, emulated", [step]) for step in ARMHF_UNIT),
        ("the packages for riscv64, and a site with such a node, emulated", [RISCV64])],
    "deploy": [
        *((f"real hosts: {step.name.removeprefix('fleet-')}", [step]) for step in FLEET),
        ("the stage kubernetes", [KUBERNETES]),
        ("other projects' clients and servers, and the example in Rust", [OTHER_CLIENTS, RUST]),
        ("the stage sql", [SQL, SQL_VERSIONS, BI]),
        ("the stages opcua and embedded", [OPCUA, EMBEDDED]),
        ("the web UI in Chromium", [BROWSER]),
        ("the stage crowd", [CROWD]),
        ("the stage soak", [SOAK])],
    "stock": [
        ("the packages on Debian's kernel, emulated: the sizing guide and the tutorial", [STOCK_DEBIAN]),
        ("other programs with their default settings", [DEFAULTS])],
}

STAGES: dict[str, Stage] = {
    "quick": ("the default: all unit tests, a short simulation, a few clusters",
              QUICK_IN_GATE if os.environ.get("MILLRACE_GATE") == "true" else QUICK_ALONE),
    "changed": ("what the uncommitted work or else the last commit can affect; or all since $SINCE", []),  # changed.py
    "all": ("the gate: sources, quick on optimized and ASan builds, and rest", SOURCES + QUICK_IN_GATE + REST),
    "sources": ("the linters, and the style checks that need no build", SOURCES),
    "rest": ("the gate without sources and quick", REST),
    "coverage": ("branch coverage, and the functions that never run", [COVERAGE]),
    "style": ("layers, sizes, names and format", [*STYLE_OF_SOURCES, STYLE_OF_BUILD]),
    "lint": ("shellcheck, flake8, mypy, ansible-lint and clang-tidy", LINT),
    "unit": ("unit tests and the fuzzers' corpora, under ASan", [unit("asan"), *LIBRARY, CORPORA]),
    "stress": ("threads against each other, under TSan", [STRESS]),
    "fuzz": ("each fuzzer for 10 seconds", [ctest("fuzz-fuzz", FUZZERS, "-L fuzz")]),
    "sim": ("the simulators, also under ASan", [QUICK_IN_GATE[1], SIMULATORS, ASAN_SIMULATORS]),
    "sitesim": ("whole sites in a simulation: its own tests, and short seeds of the search", [
        clusters("sitesim", "checked", "tests/sitesim", wants=())]),
    "week": ("a simulated week of a site with devices, alarms, a rollup, retention and backups", [WEEK]),
    "integration": ("the cluster tests without a mark", [
        clusters("integration", "checked", marks=f"{IN_GATE} and not long")]),
    "long": ("the cluster tests that are marked long", [clusters("long", "checked", marks=f"{IN_GATE} and long")]),
    "extra": ("the cluster tests that are marked extra", [clusters("extra", "checked", marks=f"{OWN} and extra")]),
    "compilers": ("gcc and clang of Debian 13 compile the product", [COMPILERS]),
    "package": ("the Debian packages, with lintian and systemd-analyze", [PACKAGE]),
    "fleet-short": ("the playbooks on one site of real hosts", [fleet("fleet-short", "--short", PACKAGES)]),
    "fleet": ("all playbooks, init and join, on real hosts", FLEET),
    "debian": ("the packages, the container image and the README in fresh trees", [*DEBIAN, CONTAINER, README]),
    "cross": ("armhf, arm64 and riscv64, emulated", [*CROSS, *ARMHF_UNIT, RISCV64]),
    "clients": ("other projects' clients and servers, and Chromium", [CLIENTS]),
    "kubernetes": ("the Helm chart on a real control plane", [KUBERNETES]),
    "opcua": ("the gateway against three OPC UA servers, through outages", [OPCUA]),
    "embedded": ("the library for microcontrollers: its size, power cuts and QEMU", [EMBEDDED]),
    "sql": ("the PostgreSQL extension under faults, and the drivers of BI tools", [SQL, SQL_VERSIONS, BI]),
    "faults": ("sites in network namespaces, each with one sick host or link", list(FAULTS.values())),
    "crowd": ("a million MQTT connections to one node, in an emulated machine with 17 GiB", [CROWD]),
    "soak": ("a site on real hosts for 75 minutes: everything at once, with an upgrade and faults", [SOAK]),
}
for sweep, stages in SWEEPS.items():
    STAGES[sweep] = ("all parts of this sweep:", [step for _, steps in stages for step in steps])
    STAGES |= {f"{sweep}:{number}": stage for number, stage in enumerate(stages, 1)}
# These check what is shipped. A search for faults is worth as much on another commit, so those rotate.
FOR_RELEASE = "platforms:1", "platforms:3", "platforms:4", "deploy:1", "deploy:5", "stock:2", "extra"
STAGES["release"] = ("what a release needs on its final commit: " + " ".join(FOR_RELEASE),
                     [step for name in FOR_RELEASE for step in STAGES[name][1]])
