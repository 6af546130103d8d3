"""A real control plane with six machines: etcd, the API server, the scheduler, the controllers and CoreDNS.

It needs the namespaces that ./run creates. There is no kube-proxy, so forward() stands in for a Service's address and
for `kubectl port-forward`. The tests reach the pods' addresses, but cannot resolve their names.
"""
import contextlib
import json
import os
import random
import socket
import subprocess
import threading
import urllib.error
import urllib.request

from harness import TIMEOUT, must, output_of, run, spawn, wait_until
from kubelet import BRIDGE, GATEWAY, Kubelet

PROXY = "http://127.0.0.1:8001"
MACHINES, VOLUMES = 6, 40
CONTROLLERS = ("statefulset,deployment,replicaset,job,endpointslice,persistentvolume-binder,pvc-protection,disruption,"
               "garbagecollector,serviceaccount")


def api(path, method="GET", body=None):
    """A request to the API server. A relative path is that of a core resource in the default namespace."""
    url = PROXY + (path if path.startswith("/") else f"/api/v1/namespaces/default/{path}")
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    request = urllib.request.Request(url, body and json.dumps(body).encode(), {"Content-Type": kind}, method=method)
    with urllib.request.urlopen(request, timeout=TIMEOUT) as response:
        return json.load(response)


def exists(path):
    with contextlib.suppress(urllib.error.URLError):
        return api(path)
    return None


def kubectl(*arguments, **options):
    return must(run("kubectl", *arguments, **options))


def start(folder):
    """Start everything, and return the kubelet. The processes end with the namespace."""
    def daemon(*command):
        with open(folder / f"{command[0]}.log", "w", encoding="utf-8") as log:
            spawn(*command, cwd=folder, stdout=log, stderr=subprocess.STDOUT)

    assert os.getpid() == 1, "start these tests with tests/kubernetes/run"
    os.environ.update(HOME=str(folder), KUBECONFIG=str(folder / "kubeconfig"))
    # Without a MAC address of its own, a bridge changes it as pods come and go, and the others lose their DNS server.
    output_of("ip", "-batch", "-", data=f"link set lo up\nlink add {BRIDGE} address 02:00:00:00:00:01 up type bridge\n"
                                        f"address add {GATEWAY}/24 dev {BRIDGE}\n")
    output_of("openssl", "genrsa", "-out", folder / "accounts.key", 2048)
    (folder / "tokens.csv").write_text("lab,admin,admin,system:masters\n")
    (folder / "Corefile").write_text(
        f".:53 {{\n bind {GATEWAY}\n kubernetes cluster.local {{\n  endpoint {PROXY}\n }}\n cache 30\n}}\n")
    kubectl("config", "set-cluster", "lab", "--server", "https://127.0.0.1:6443", "--insecure-skip-tls-verify")
    kubectl("config", "set-credentials", "admin", "--token", "lab")
    kubectl("config", "set-context", "lab", "--cluster", "lab", "--user", "admin")
    kubectl("config", "use-context", "lab")

    daemon("etcd", "--unsafe-no-fsync", "--listen-client-urls", "http://127.0.0.1:2379",
           "--advertise-client-urls", "http://127.0.0.1:2379", "--listen-peer-urls", "http://127.0.0.1:2380")
    daemon("kube-apiserver", "--etcd-servers", "http://127.0.0.1:2379", "--bind-address", "127.0.0.1",
           "--advertise-address", GATEWAY, "--cert-dir", "certs", "--token-auth-file", "tokens.csv",
           "--service-cluster-ip-range", "10.78.0.0/24", "--service-account-issuer", "lab",
           "--service-account-key-file", "accounts.key", "--service-account-signing-key-file", "accounts.key",
           "--disable-admission-plugins", "TaintNodesByCondition")
    daemon("kubectl", "proxy")
    wait_until(lambda: exists("/api/v1/namespaces/default"), f"no API server; see {folder}", pause_max=1)
    common = "--kubeconfig", "kubeconfig", "--secure-port", 0, "--leader-elect=false"
    daemon("kube-controller-manager", *common, "--controllers", CONTROLLERS)
    daemon("kube-scheduler", *common)
    daemon("coredns")

    kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
    for name in (f"machine{number}" for number in range(MACHINES)):
        api("/api/v1/nodes", "POST", {"metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
                                      "status": {"allocatable": {"pods": 10, "cpu": 4, "memory": "8Gi"}}})
    for number in range(VOLUMES):
        api("/api/v1/persistentvolumes", "POST", {"metadata": {"name": f"volume{number}"}, "spec": {
            "capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/unused"}}})
    wait_until(lambda: exists("serviceaccounts/default"), f"no controllers; see {folder}", pause_max=1)
    return Kubelet(api, folder / "pods")


def endpoints(service, port):
    """The addresses of the ready pods to which the control plane routes this port of a Service."""
    slices = api("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
                 f"?labelSelector=kubernetes.io/service-name={service}")["items"]
    return [endpoint["addresses"][0] for part in slices for endpoint in part["endpoints"] or []
            if endpoint["conditions"]["ready"] and any(entry["port"] == port for entry in part["ports"])]


def forward(service, port):
    """Relay each connection to this port of loopback to a ready pod of the Service, until the listener is shut down."""
    def copy(source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def relay(client):
        with client, contextlib.suppress(OSError, IndexError):
            with socket.create_connection((random.choice(endpoints(service, port)), port), 1) as pod:
                pod.settimeout(None)
                threading.Thread(target=copy, args=(pod, client), daemon=True).start()
                copy(client, pod)

    def accept():
        with listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=relay, args=listener.accept()[:1], daemon=True).start()

    listener = socket.create_server(("127.0.0.1", port))
    threading.Thread(target=accept, daemon=True).start()
    return listener
