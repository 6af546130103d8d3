"""Which transport the tests use: the native one if the package has its extension module, and otherwise HTTP."""
import importlib.util

from harness import Cluster

IS_NATIVE = importlib.util.find_spec("millrace._native") is not None


def http_url(site: Cluster) -> str:
    return f"{site.nodes[0].scheme()}://" + ",".join(f"127.0.0.1:{node.http}" for node in site.nodes)


def url(site: Cluster) -> str:
    return f"millrace://{site.natives()}" if IS_NATIVE else http_url(site)
