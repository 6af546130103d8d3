"""Defining, storing and awaiting dashboards."""
import json
from typing import Any

from harness import Node, must, wait_until
from .browser import Browser

IN_RANGE = "time >= $from AND time < $to"


def store(node: Node, name: str, dashboard: dict[str, Any]) -> None:
    must(node.run("config", "put", f"dashboards/{name}", "-", data=json.dumps(dashboard)))


def stored(node: Node, name: str) -> Any:
    return json.loads(node.run("config", "get", f"dashboards/{name}").stdout)


def value(title: str, table: str, field: str, **more: Any) -> dict[str, Any]:
    return {"kind": "value", "title": title, "db": "mill",
            "query": f"SELECT last({field}) FROM {table} WHERE time < $to GROUP BY *", **more}


def chart(title: str, table: str, field: str, **more: Any) -> dict[str, Any]:
    return {"kind": "chart", "title": title, "db": "mill",
            "query": f"SELECT mean({field}) FROM {table} WHERE {IN_RANGE} GROUP BY time($interval), * fill(none)",
            **more}


def settle(browser: Browser) -> None:
    wait_until(lambda: browser.texts(".panel") and not browser.texts(".loading, #panels[aria-busy=true]"),
               lambda: "the panels do not load: " + browser.value("document.body.innerText"))


def past_alert(fired: int, resolved: int, **labels: str) -> str:
    """The last checkpoint of an alert that fired between two times in seconds, as line protocol."""
    text = "".join(f"{len(part)}:{part}\\," for label in sorted(labels.items()) for part in label)
    return (f"ALERTS_CHECKPOINT,alert={text},rule=1 evaluated={resolved}000,active=0,fired={fired}000,"
            f"resolved={resolved}000 {resolved}000000000\n")
