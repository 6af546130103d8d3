#!/usr/bin/env python3
"""Write the reference parts of the manual from what the programs themselves say.

    docs/reference.py build/dev/bin             write them
    docs/reference.py build/dev/bin --check     write nothing; name what is stale; 1 if anything is
    docs/reference.py --links                   check only the links, which needs no programs
    docs/reference.py --self-test               show that --check finds each kind of fault

A part stands between two comments in its page, and everything outside of them is written by hand:

    <!-- reference: settings -->  ...  <!-- end of reference -->

--check also looks through all pages for links to files and headings that are not there, and for
settings and metrics that no node has.
"""
import collections
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import textwrap
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from harness import Cluster  # noqa: E402
from harness.tls import Pki, configure, settings  # noqa: E402

DOCS = pathlib.Path(__file__).resolve().parent
ROOT = DOCS.parent
SOURCE_FOLDERS = ["ansible", "client", "loadgen", "node", "replication", "storage", "tests"]
PART = re.compile(r"(<!-- reference: (\S+) -->\n).*?(<!-- end of reference -->)", re.DOTALL)
LINK = re.compile(r"\]\(([^)#\s]*)#?([^)\s]*)\)")
QUOTED = re.compile(r"`([a-z_]+(?:\.[a-z_]+)?)`")
# After a dot these are files, not settings.
FILES = ("c", "h", "py", "sh", "md", "yaml", "yml", "log", "key")
# These are valid although `millraced --print-config` lacks them: two settings of the gateway, whose section `site` has
# the name of a node's, and two that can only be stored.
OTHER_SETTINGS = {"site.buffer", "site.drain", "alertmanager.password", "alertmanager.token"}
COLUMNS = 120  # Of a page.
# An option in --help, or the definition of a word such as TIME. Either can continue on further lines.
ENTRY = re.compile(r"^(?:  -|[A-Z]+  ).*\n(?: {3,}.*\n)*", re.MULTILINE)
SUBCOMMANDS = ["cluster invite", "uplink invite", "uplink verify"]  # These have a --help of their own.
ALERTS = ROOT / "ansible/roles/observe/files/alerts.yml"


class Reference(typing.NamedTuple):
    parts: dict[str, str]  # Name of a part: its text.
    settings: set[str]
    metrics: set[str]


def run(*command: str | pathlib.Path) -> str:
    """What a program prints, whatever settings this environment has for it."""
    env = {name: value for name, value in os.environ.items() if not name.startswith("MILLRACE_")}
    return subprocess.run(command, check=True, capture_output=True, text=True, env=env).stdout


def item(text: str) -> str:
    """An item of a list."""
    return textwrap.fill(f"- {text}", COLUMNS, subsequent_indent="  ", break_on_hyphens=False) + "\n"


# ---- Settings ------------------------------------------------------------------------------------


def settings_in(config: str) -> typing.Iterator[tuple[str, list[str]]]:
    """(path, the lines of its comment) of all settings that --print-config shows."""
    section = ""
    comment: list[str] = []
    for line in config.splitlines():
        found = re.match(r"( *)([a-z_]+):(.*)", line)
        if line.lstrip().startswith("#"):
            comment.append(line.lstrip("# "))
        elif not found:
            comment = []
        elif not found[1] and not found[3]:
            section, comment = f"{found[2]}.", []
        else:
            yield (section if found[1] else "") + found[2], comment
            comment = []


def settings_list(config: str) -> str:
    """A list for each section: what a setting does, what is allowed, the default."""
    sections: dict[str, list[str]] = {}
    for path, comment in settings_in(config):
        if comment[-1] == "default: none":
            comment.pop()
        elif len(comment) > 1 and path != "cluster.nodes":
            comment[-1] = f"({comment[-1]})"
        text = " ".join(comment)
        if path.endswith("port"):
            text = re.sub(r"[01] to 65535; ", "", text)
        sections.setdefault(path.rpartition(".")[0], []).append(item(f"`{path}`: {text}"))
    return "\n".join(f"### {section or 'In no section'}\n\n{''.join(items)}"
                     for section, items in sections.items())


def stored_list(shown: str) -> str:
    """The settings in the JSON of `millrace config show`, with an item for each section."""
    sections: dict[str, list[str]] = {}
    for setting in json.loads(shown)["settings"]:
        sections.setdefault(setting["path"].partition(".")[0], []).append(f"`{setting['path']}`")
    return "".join(item(", ".join(paths)) for _, paths in sorted(sections.items()))


# ---- Metrics -------------------------------------------------------------------------------------


def read_node(programs: pathlib.Path) -> tuple[str, str]:
    """/metrics and the stored settings of a node that runs only for that.

    It has a certificate, or it would not export the metrics of TLS.
    """
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, nodes=1, shards=1, programs=programs) as cluster:
        node, pki = cluster.nodes[0], Pki(f"{folder}/pki")
        pki.node(node.number)
        configure(node, settings(pki, node, "accept"))
        cluster.start()
        return str(node.get("/metrics")[1]), str(node.run("config", "show", "--json").stdout)


def metrics_lists(text: str) -> str:
    """A list for each type, one for what each shard has, and one for what only the meta leader has."""
    by_shard = set(re.findall(r"^(\w+)\{shard=", text, re.MULTILINE))
    helps = dict(re.findall(r"^# HELP (\S+) (.*)$", text, re.MULTILINE))
    lists: dict[str, list[str]] = {}
    for name, kind in sorted(re.findall(r"^# TYPE (\S+) (.*)$", text, re.MULTILINE)):
        description, on_leader = re.subn(r"; only on the meta leader$", "", helps[name].rstrip("."))
        title = f"{kind}s".title() + " that only the meta leader has" * on_leader
        lists.setdefault("Of each shard, by the label `shard`" if name in by_shard else title, []).append(
            item(f"`{name}`: {description}"))
    return "\n".join(f"### {title}\n\n{''.join(items)}" for title, items in sorted(lists.items()))


def alerts_list(rules: str) -> str:
    """The names of the alerts that have a fixed severity."""
    names: dict[str, list[str]] = {}
    for rule in rules.split("- alert: ")[1:]:
        if found := re.search(r"severity: (\w+)", rule):
            names.setdefault(found[1], []).append(f"`{rule.split()[0]}`")
    return "".join(item(f"**{severity.title()}:** {', '.join(sorted(set(names[severity])))}")
                   for severity in sorted(names))


# ---- Commands ------------------------------------------------------------------------------------


def words_of(entry: str) -> str:
    return " ".join(entry.split())


def shared_entries(helps: list[str]) -> tuple[dict[str, str], dict[str, str]]:
    """The entries that most commands have, which are the connection options, and those that several have.

    Each maps the words of an entry to its lines. A name must have one meaning, so only its most frequent text counts.
    """
    entries = [entry for text in helps for entry in ENTRY.findall(text)]
    lines = {words_of(entry): entry for entry in entries}
    connection: dict[str, str] = {}
    common: dict[str, str] = {}
    counts = collections.Counter(map(words_of, entries))
    for words, count in counts.items():
        namesakes = (other for other in counts if other.split()[0] == words.split()[0])
        if count > 1 and words == max(namesakes, key=counts.__getitem__):
            (connection if count > len(helps) / 2 else common)[words] = lines[words]
    return connection, common


def without_shared(text: str, connection: dict[str, str], common: dict[str, str]) -> tuple[str, bool]:
    """A command's help without the shared descriptions, and whether it has all connection options.

    The other shared options keep their names and places, since a help can refer to a range of its options.
    """
    connects = set(connection) <= set(map(words_of, ENTRY.findall(text)))

    def shorten(found: re.Match[str]) -> str:
        entry, words = found[0], words_of(found[0])
        if words not in connection | common:
            return entry
        if not entry.startswith(" ") or (connects and words in connection):
            return ""
        name = re.sub(r"(?s)(?<= )[a-z].*", "", entry)  # The description begins with the first word in lowercase.
        return f"{name}({'connection' if words in connection else 'common'})\n"

    return ENTRY.sub(shorten, text), connects


def section(title: str, text: str, connects: bool = False) -> str:
    note = "Accepts the [connection options](#millrace-connection-options).\n\n" if connects else ""
    text = re.sub(r"\n{3,}", "\n\n", text.rstrip())
    return f"## {title}\n\n{note}```text\n{text}\n```\n"


def commands_text(programs: pathlib.Path) -> str:
    """What --help prints for each command and program. What several commands share is stated once."""
    overview = run(programs / "millrace", "--help")
    exit_codes = overview.splitlines(keepends=True)[-1]
    helps = {name: run(programs / "millrace", *name.split(), "--help").removesuffix(exit_codes)
             for name in re.findall(r"^  millrace ([a-z]+)  ", overview, re.MULTILINE) + SUBCOMMANDS}
    connection, common = shared_entries(list(helps.values()))
    return "\n".join([
        section("millrace", overview),
        section("millrace connection options", "".join(connection.values())),
        section("millrace common options", "".join(sorted(common.values()))),
        *(section(f"millrace {name}", *without_shared(text, connection, common)) for name, text in helps.items()),
        *(section(name, run(programs / name, "--help"))
          for name in ("millraced", "millrace-gateway", "millrace-loadgen"))])


# ---- The pages -----------------------------------------------------------------------------------


def read_programs(programs: pathlib.Path) -> Reference:
    config = run(programs / "millraced", "--dev", "/var/lib/millrace", "--print-config")
    metrics, stored = read_node(programs)
    return Reference(
        {"settings": settings_list(config), "stored": stored_list(stored), "metrics": metrics_lists(metrics),
         "alerts": alerts_list(ALERTS.read_text()), "commands": commands_text(programs)},
        {path for path, _ in settings_in(config)},
        set(re.findall(r"^# TYPE (\S+)", metrics, re.MULTILINE)))


def renew(text: str, reference: Reference) -> str:
    """The page with its reference parts as they have to be."""
    return PART.sub(lambda found: f"{found[1]}\n{reference.parts[found[2]]}\n{found[3]}", text)


def unknown_names(text: str, reference: Reference, others: str) -> typing.Iterator[str]:
    """Settings and metrics in `quotes` that no node has."""
    sections = {path.split(".")[0] for path in reference.settings if "." in path}
    for name in QUOTED.findall(text):
        section, _, key = name.partition(".")
        if key and section in sections and key not in FILES and name not in reference.settings | OTHER_SETTINGS:
            yield f"there is no setting {name}"
        if (name.startswith("millrace_") and key not in FILES and name not in reference.metrics
                and name not in others):
            yield f"there is no metric {name}"


def anchors(text: str) -> set[str]:
    """What browsers call the headings of a page."""
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.*)$", text, re.MULTILINE)}


def faults_of(page: pathlib.Path, reference: Reference, others: str) -> typing.Iterator[str]:
    text = page.read_text()
    if renew(text, reference) != text:
        yield "its reference is stale: run docs/reference.py build/dev/bin"
    yield from unknown_names(text, reference, others)
    yield from dead_links(page)


def dead_links(page: pathlib.Path) -> typing.Iterator[str]:
    for target, heading in LINK.findall(page.read_text()):
        linked = page.parent / target if target else page
        if "://" in target:
            continue
        if not linked.exists():
            yield f"links to {target}, which is not there"
        elif heading and heading not in anchors(linked.read_text()):
            yield f"links to #{heading}, which is no heading of {linked.name}"


def all_pages(root: pathlib.Path) -> list[pathlib.Path]:
    return sorted([*root.glob("*.md"), *root.glob("docs/**/*.md"),
                   *(page for top in SOURCE_FOLDERS for page in (root / top).rglob("README.md"))])


def check(root: pathlib.Path, reference: Reference) -> list[str]:
    sources = [*root.glob("client/millrace*.h"), *root.glob("ansible/roles/*/meta/*.yml"),
               *root.glob("client/postgresql/*.cmake"), *root.glob("client/cli/sql/*.py")]
    # Functions of the library, targets of CMake, variables of the playbooks and names in SQL begin as metrics do.
    others = "".join(path.read_text() for path in sources)
    # The gateway has metrics of its own, most of them only while it has devices or uplinks.
    for path in root.glob("client/gateway/gateway_metrics.c"):
        others += " ".join(f"millrace_gateway_{name}" for name in re.findall(r'"([a-z_]+)"', path.read_text()))
    pages = all_pages(root)
    faults = [f"{page.relative_to(root)}: {fault}"
              for page in pages for fault in faults_of(page, reference, others)]
    found = {name for page in pages for _, name, _ in PART.findall(page.read_text())}
    return faults + [f"no page has the reference of {name}"
                     for name in sorted(set(reference.parts) - found)]


def self_test() -> int:
    reference = Reference({"settings": "a table"}, {"log.bytes_max", "site.name"}, {"millrace_ready"})
    good = ("<!-- reference: settings -->\n\na table\n<!-- end of reference -->\n"
            "# By hand\n`log.bytes_max`, `log.h`, `fault.name`, `millrace_ready`, [a](#by-hand)\n")
    cases = [("a good page", good, None),
             ("a stale part", good.replace("a table", "a tablet"), "stale"),
             ("no part", "nothing", "no page has the reference of settings"),
             ("a setting", f"{good}`log.bytes`", "no setting log.bytes"),
             ("files and the gateway", f"{good}`site.key`, `site.yml`, `site.drain`", None),
             ("a setting beside them", f"{good}`site.title`", "no setting site.title"),
             ("a metric", f"{good}`millrace_steady`", "no metric millrace_steady"),
             ("a link", f"{good}[gone](b.md)", "links to b.md"),
             ("a heading", f"{good}[gone](#by-foot)", "links to #by-foot")]
    failures = 0
    for title, text, words in cases:
        with tempfile.TemporaryDirectory() as scratch:
            (pathlib.Path(scratch) / "docs").mkdir()
            (pathlib.Path(scratch) / "docs/a.md").write_text(text)
            faults = check(pathlib.Path(scratch), reference)
        if (words is None and faults) or (words and not any(words in fault for fault in faults)):
            failures += 1
            print(f"{title}: expected {words or 'no fault'}, found {faults}")
    # An option that only one command has must never count as shared, whichever command that is.
    node, db = "  --node HOST  nodes\n", "  --db NAME    database\n"
    helps = [f"{node}  --role ROLE  roles\n", node + db, node + db, f"{node}  --db NAME    a filter\n"]
    shortened = [without_shared(text, *shared_entries(helps))[0] for text in helps]
    if shortened != ["  --role ROLE  roles\n", *["  --db NAME    (common)\n"] * 2, "  --db NAME    a filter\n"]:
        failures += 1
        print(f"shared options: found {shortened}")
    print(f"self-test: {len(cases) + 1} cases, {failures} failures")
    return 1 if failures else 0


def report(faults: list[str]) -> int:
    print("\n".join([*faults, f"{len(faults)} faults"]))
    return 1 if faults else 0


def main(arguments: list[str]) -> int:
    if arguments == ["--self-test"]:
        return self_test()
    if arguments == ["--links"]:
        return report([f"{page.relative_to(ROOT)}: {fault}" for page in all_pages(ROOT) for fault in dead_links(page)])
    if len(arguments) not in (1, 2) or arguments[1:] not in ([], ["--check"]):
        print(__doc__, file=sys.stderr)
        return 2
    reference = read_programs(pathlib.Path(arguments[0]).resolve())
    if arguments[1:]:
        return report(check(ROOT, reference))
    for page in sorted(DOCS.glob("*/*.md")):
        text = page.read_text()
        if renew(text, reference) != text:
            page.write_text(renew(text, reference))
            print(f"wrote {page.relative_to(ROOT)}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
