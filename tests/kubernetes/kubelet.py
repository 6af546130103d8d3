"""A stand-in for the kubelet and the container runtime.

Each scheduled pod is a process of its user, with a network namespace, a new address and a read-only root directory.
That root has this machine's /usr and the programs under test, instead of the image. Volumes, the readiness probe and
the restart policy work as in Kubernetes. Resource limits, capabilities and seccomp are ignored.
"""
import base64
import contextlib
import itertools
import os
import pathlib
import re
import signal
import subprocess
import threading
import time
import traceback
import urllib.error

from harness import BIN, TIMEOUT, output_of

BRIDGE, GATEWAY = "pods", "10.77.0.1"
POLL_S, RESTART_S, SYNC_S = 0.25, 2, 2


def make_root(root):
    for name in "usr", "opt/bin", "etc/alternatives", "proc", "dev":
        (root / name).mkdir(parents=True)
    for name in "bin", "lib", "lib64":
        (root / name).symlink_to(f"usr/{name}")
    (root / "etc/alternatives/awk").symlink_to("/usr/bin/mawk")  # As in Debian's image.
    (root / "etc/ld.so.cache").write_bytes(pathlib.Path("/etc/ld.so.cache").read_bytes())
    (root / "etc/resolv.conf").write_text(
        f"nameserver {GATEWAY}\nsearch default.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n")
    return root


class Kubelet:
    """Runs the pods of all machines. A pod whose name is in `down` is killed, and stays down."""

    def __init__(self, api, folder):
        self.api, self.folder = api, folder
        self.down, self.pods, self.errors = set(), {}, []
        self.newest = {}  # The latest Pod of each name.
        self.starts = []  # The name of a pod, for each process that was started.
        self.numbers = itertools.count(10)
        self.in_background(self.watch)

    def in_background(self, function):
        def guarded():
            try:
                function()
            except Exception:
                self.errors.append(traceback.format_exc())

        threading.Thread(target=guarded, daemon=True).start()

    def watch(self):
        seen = set()
        while True:
            self.pods = {pod["metadata"]["uid"]: pod for pod in self.api("pods")["items"]}
            for uid, pod in self.pods.items():
                if "nodeName" in pod["spec"] and uid not in seen:
                    seen.add(uid)
                    self.newest[pod["metadata"]["name"]] = started = Pod(self, pod)
                    self.in_background(started.run)
            time.sleep(POLL_S)

    def exec(self, name, *command):
        """As `kubectl exec`. Returns the output of a command that has to succeed."""
        process = self.newest[name].execute(command, stdout=subprocess.PIPE, text=True)
        output = process.communicate(timeout=TIMEOUT)[0]
        assert process.returncode == 0, output
        return output

    def log(self, name):
        """The file with the output of all pods that have had this name, or belong to this Job."""
        return self.folder / f"{name}.log"


class Pod:
    def __init__(self, kubelet, pod):
        self.kubelet, self.spec, self.number = kubelet, pod["spec"], next(kubelet.numbers)
        self.name, self.uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        self.log = kubelet.log(pod["metadata"]["labels"].get("job-name", self.name))
        self.container, = self.spec["containers"]
        self.group = self.spec["securityContext"]["fsGroup"]
        self.address, self.enter = f"10.77.0.{self.number}", []
        self.process = self.reported = None
        self.environment = {"PATH": "/opt/bin:/usr/bin"}
        for variable in self.container.get("env", []):
            if "value" not in variable:
                label = variable["valueFrom"]["fieldRef"]["fieldPath"].split("'")[1]
                variable = variable | {"value": pod["metadata"]["labels"][label]}
            self.environment[variable["name"]] = variable["value"]

    # ---- Volumes ----

    def folder_of(self, volume):
        folder = self.kubelet.folder / self.uid / volume["name"]
        if claim := volume.get("persistentVolumeClaim"):
            found = self.kubelet.api(f"persistentvolumeclaims/{claim['claimName']}")
            folder = self.kubelet.folder / found["metadata"]["uid"]
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, 0, self.group)
        folder.chmod(0o2775)
        return folder

    def project(self, volume, folder):
        """Bring a ConfigMap or Secret up to date. All its files change at once, through the link ..data."""
        if source := volume.get("configMap"):
            found, decode = self.kubelet.api(f"configmaps/{source['name']}"), str.encode
        elif source := volume.get("secret"):
            found, decode = self.kubelet.api(f"secrets/{source['secretName']}"), base64.b64decode
        else:
            return
        version = folder / f"..{found['metadata']['resourceVersion']}"
        if version.exists():
            return
        version.mkdir()
        paths = {item["path"]: item["key"] for item in source.get("items", [])} or {key: key for key in found["data"]}
        for path, key in paths.items():
            (version / path).write_bytes(decode(found["data"][key]))
            (version / path).chmod(source["defaultMode"])
        (folder / "..new").symlink_to(version.name)
        (folder / "..new").rename(folder / "..data")
        for path in paths:
            if not (folder / path).is_symlink():
                (folder / path).symlink_to(f"..data/{path}")

    # ---- Processes ----

    def make_sandbox(self, folders):
        """Start a process that holds the pod's namespaces. The mounts exist nowhere else."""
        root = make_root(self.kubelet.folder / self.uid / "root")
        script = [f"mount --bind -o ro {root} {root}", f"mount --bind -o ro /usr {root}/usr",
                  f"mount --bind -o ro {BIN} {root}/opt/bin", f"mount -t proc proc {root}/proc",
                  f"mount --bind /dev {root}/dev"]
        for mount in self.container["volumeMounts"]:
            os.makedirs(f"{root}{mount['mountPath']}", exist_ok=True)
            script.append(f"mount --bind {folders[mount['name']]} {root}{mount['mountPath']}")
        sandbox = subprocess.Popen(["unshare", "--net", "--mount", "sh", "-ec", "; ".join(script) + "; echo; exec cat"],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert sandbox.stdout and sandbox.stdout.readline()
        enter = ["/usr/bin/nsenter", "--target", str(sandbox.pid), "--net", "--mount"]
        output_of("ip", "link", "add", f"pod{self.number}", "up", "master", BRIDGE, "type", "veth", "peer", "eth0",
                  "netns", sandbox.pid)
        output_of(*enter, "ip", "-batch", "-",
                  data=f"link set lo up\nlink set eth0 up\naddress add {self.address}/24 dev eth0\n")
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        self.enter = [*enter, "/usr/sbin/chroot", f"--userspec={user}", str(root)]
        return sandbox

    def execute(self, command, **options):
        words = [re.sub(r"\$\((\w+)\)", lambda match: self.environment[match[1]], word) for word in command]
        return subprocess.Popen(self.enter + words, env=self.environment, stdin=subprocess.DEVNULL,
                                stderr=subprocess.STDOUT, start_new_session=True, **options)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def stop(self, grace_s):
        if self.process is None:
            return
        if grace_s > 0:
            self.process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(grace_s)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.process = None

    def report(self, phase, ready=False):
        if (phase, ready) != self.reported:
            self.kubelet.api(f"pods/{self.name}/status", "PATCH", {"metadata": {"uid": self.uid}, "status": {
                "phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}],
                "conditions": [{"type": "Ready", "status": str(ready)}]}})
        self.reported = phase, ready

    def step(self):
        """Start or probe the container. Returns the seconds until the next step."""
        probe = self.container.get("readinessProbe")
        if self.name in self.kubelet.down:
            self.report("Running")
        elif self.process is None:
            with open(self.log, "a", encoding="utf-8") as log:
                self.process = self.execute(self.container["command"], stdout=log)
            self.kubelet.starts.append(self.name)
            self.report("Running")
        elif self.is_running():
            self.report("Running", not probe or self.execute(probe["exec"]["command"],
                                                             stdout=subprocess.DEVNULL).wait() == 0)
            return probe["periodSeconds"] if probe else POLL_S
        elif self.spec["restartPolicy"] == "Never":
            self.report("Failed" if self.process.returncode else "Succeeded")
        else:
            self.stop(0)
            self.report("Running")
            return RESTART_S
        return POLL_S

    def grace_s(self):
        """None while the pod is to run. A pod that was deleted by force gets no time."""
        pod = self.kubelet.pods.get(self.uid)
        return pod["metadata"].get("deletionGracePeriodSeconds") if pod else 0

    def run(self):
        folders = {volume["name"]: self.folder_of(volume) for volume in self.spec["volumes"]}
        next_step = next_sync = 0.0
        with self.make_sandbox(folders):
            while (grace_s := self.grace_s()) is None:
                if self.name in self.kubelet.down:
                    self.stop(0)
                with contextlib.suppress(urllib.error.HTTPError):  # What it needs is missing, or was just deleted.
                    if time.monotonic() >= next_sync:
                        for volume in self.spec["volumes"]:
                            self.project(volume, folders[volume["name"]])
                        next_sync = time.monotonic() + SYNC_S
                    if time.monotonic() >= next_step:
                        next_step = self.step() + time.monotonic()
                time.sleep(POLL_S)
            self.stop(grace_s)
        with contextlib.suppress(urllib.error.HTTPError):
            self.kubelet.api(f"pods/{self.name}", "DELETE",
                             {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
