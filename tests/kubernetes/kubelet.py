"""A stand-in for the kubelet: runs the pods of one namespace as processes, and reports their readiness."""

from __future__ import annotations

import base64
import http.client
import os
import re
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from containers import PROGRAMS, Container, Mount, Process
from control_plane import PORT, ControlPlane

# The programs and the entry point of each image. A pod with another image stays pending.
IMAGES = {
    r"hive:1\.1\.0": (Path(os.environ["OLD_HIVED"]).parent, "hived"),
    r"hive:([0-9.]+|next)": (PROGRAMS, "hived"),
    r"hive-worker": (PROGRAMS, "hive-worker"),
}


def node_address(number: int | str) -> str:
    return f"127.0.0.1{number}"


def _expand(text: str, environment: dict[str, str]) -> str:
    return re.sub(r"\$\$|\$\((\w+)\)", lambda match: environment.get(match[1], match[0]) if match[1] else "$", text)


@dataclass
class _Pod:
    uid: str
    finished_containers: int = 0
    process: Process | None = None


class Kubelet:
    def __init__(self, plane: ControlPlane, namespace: str, folder: Path) -> None:
        self.folder = folder
        self.hosts = folder / "hosts"
        self.hosts.write_text(
            "".join(f"{node_address(n)} hive-{n}.hive.{namespace}.svc.cluster.local\n" for n in range(1, 6))
        )
        self.down: set[str] = set()  # pods whose machine has failed
        self.lock = threading.Lock()  # held while pods start and stop
        self.most_nodes_down = 0  # at once, counting those that are not ready; tests reset it
        self._plane = plane
        self._api = f"/api/v1/namespaces/{namespace}"
        self._pods: dict[str, _Pod] = {}
        self._ending = threading.Event()
        self._loop = ThreadPoolExecutor(1).submit(self._run)

    def stop(self) -> None:
        self._ending.set()
        try:
            self._loop.result()
        finally:
            for name in self._pods:
                self.kill(name)

    def kill(self, name: str, how: signal.Signals = signal.SIGKILL) -> None:
        """Stops the pod's container, which then restarts."""
        if process := self._pods[name].process:
            process.stop(how)

    def claim(self, name: str) -> Path:
        return self.folder / "claims" / name

    def _run(self) -> None:
        while not self._ending.wait(0.3):
            with self.lock:
                self._synchronize()

    def _synchronize(self) -> None:
        listed = {pod["metadata"]["name"]: pod for pod in self._plane.request("GET", f"{self._api}/pods")["items"]}
        for name, known in list(self._pods.items()):
            if name not in listed or listed[name]["metadata"]["uid"] != known.uid:
                self.kill(name, signal.SIGTERM)
                del self._pods[name]
        nodes_down = 0
        for name, pod in listed.items():
            known = self._pods.setdefault(name, _Pod(pod["metadata"]["uid"]))
            phase = self._advance(pod, known)
            is_ready = phase == "Running" and self._is_ready(pod)
            nodes_down += not is_ready and "apps.kubernetes.io/pod-index" in pod["metadata"].get("labels", {})
            status = {"phase": phase, "conditions": [{"type": "Ready", "status": str(is_ready)}]}
            reported = [one["status"] for one in pod["status"].get("conditions", [])]
            if (pod["status"]["phase"], reported) != (phase, [str(is_ready)]):
                patch = {"metadata": {"uid": known.uid}, "status": status}
                self._plane.request("PATCH", f"{self._api}/pods/{name}/status", patch)
        self.most_nodes_down = max(self.most_nodes_down, nodes_down)

    def _advance(self, pod: dict[str, Any], known: _Pod) -> str:
        """Starts or restarts the pod's next container, and returns the pod's phase."""
        name, spec = pod["metadata"]["name"], pod["spec"]
        containers = [*spec.get("initContainers", []), *spec["containers"]]
        if name in self.down:
            self.kill(name)
            return "Pending"
        if known.process and known.process.status() is not None:
            if known.process.status() == 0 and spec["restartPolicy"] != "Always":
                known.finished_containers += 1
            elif spec["restartPolicy"] == "Never":
                return "Failed"
            known.process = None
        if known.finished_containers == len(containers):
            return "Succeeded"
        if not known.process and (container := self._container(pod, containers[known.finished_containers])):
            with (self.folder / f"{name}.log").open("a") as log:
                known.process = Process(container, log)
        return "Running" if known.process else "Pending"

    def _is_ready(self, pod: dict[str, Any]) -> bool:
        container = pod["spec"]["containers"][0]
        if "readinessProbe" not in container:
            return True
        probe = container["readinessProbe"]["httpGet"]
        (port,) = (port["containerPort"] for port in container["ports"] if port["name"] == probe["port"])
        connection = http.client.HTTPConnection(self._address(pod), port, timeout=10)
        try:
            connection.request("GET", probe["path"])
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()

    def _address(self, pod: dict[str, Any]) -> str:
        return node_address(pod["metadata"].get("labels", {}).get("apps.kubernetes.io/pod-index", 0))

    def _container(self, pod: dict[str, Any], spec: dict[str, Any]) -> Container | None:
        image = next((image for pattern, image in IMAGES.items() if re.fullmatch(pattern, spec["image"])), None)
        environment = self._environment(pod, spec)
        if image is None or environment is None:
            return None
        volumes = {volume["name"]: volume for volume in pod["spec"]["volumes"]}
        mounts = [
            Mount(self._volume(pod, volumes[mount["name"]]), mount["mountPath"], mount.get("readOnly", False))
            for mount in spec["volumeMounts"]
        ]
        return Container(
            [_expand(word, environment) for word in [*spec.get("command", [image[1]]), *spec.get("args", [])]],
            self.hosts,
            environment,
            mounts,
            address=self._address(pod),
            programs=image[0],
            user=pod["spec"]["securityContext"]["runAsUser"],
            has_tmp=not spec["securityContext"].get("readOnlyRootFilesystem"),
        )

    def _environment(self, pod: dict[str, Any], spec: dict[str, Any]) -> dict[str, str] | None:
        environment = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(PORT)}
        for source in spec.get("envFrom", []):
            ((kind, reference),) = source.items()
            data = self._data("secrets" if kind == "secretRef" else "configmaps", reference["name"])
            if data is None and not reference.get("optional"):
                return None
            environment |= data or {}
        fields = {f"metadata.labels['{key}']": value for key, value in pod["metadata"].get("labels", {}).items()}
        fields["metadata.name"] = pod["metadata"]["name"]
        for variable in spec.get("env", []):
            if "valueFrom" in variable:
                environment[variable["name"]] = fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            else:
                environment[variable["name"]] = _expand(variable.get("value", ""), environment)
        return environment

    def _data(self, kind: str, name: str) -> dict[str, str] | None:
        found = self._plane.request("GET", f"{self._api}/{kind}/{name}")
        if found and kind == "secrets":
            return {key: base64.b64decode(value).decode() for key, value in found["data"].items()}
        return found and found.get("data", {})

    def _volume(self, pod: dict[str, Any], volume: dict[str, Any]) -> Path:
        """As in Kubernetes, root owns the volume, and the pod's fsGroup can use it."""
        folder = self.folder / "volumes" / pod["metadata"]["uid"] / volume["name"]
        files: dict[str, str] = {}
        if "persistentVolumeClaim" in volume:
            folder = self.claim(volume["persistentVolumeClaim"]["claimName"])
        elif secret := volume.get("secret"):
            files = self._data("secrets", secret["secretName"]) or {}
            if "items" in secret:
                files = {item["path"]: files[item["key"]] for item in secret["items"]}
        elif "projected" in volume:  # the service account's, which the API server adds
            path = f"{self._api}/serviceaccounts/{pod['spec']['serviceAccountName']}/token"
            answer = self._plane.request("POST", path, {"spec": {}})
            files = {"ca.crt": self._plane.authority.read_text(), "namespace": pod["metadata"]["namespace"]}
            files["token"] = answer["status"]["token"] if answer else ""
        if not folder.exists():
            folder.mkdir(parents=True)
            os.chown(folder, 0, pod["spec"]["securityContext"]["fsGroup"])
            folder.chmod(0o2775)
        for name, text in files.items():
            (folder / name).write_text(text)
            (folder / name).chmod(0o440)
        return folder
