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
