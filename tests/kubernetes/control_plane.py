"""Kubernetes' real API server, etcd and controllers on loopback, with RBAC and Pod Security."""

from __future__ import annotations

import http.client
import json
import os
import ssl
import subprocess
from pathlib import Path
from typing import Any

from containers import REPOSITORY, eventually

KUBERNETES_PROGRAMS = Path(os.environ["KUBERNETES_PROGRAMS"])
PORT = 6443  # the tests have a network namespace of their own
TOKEN = "made-up"
CONTROLLERS = ("statefulset", "job", "garbage-collector", "serviceaccount", "clusterrole-aggregation")


class ControlPlane:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.authority = folder / "apiserver.crt"
        self._processes: list[subprocess.Popen[bytes]] = []
        cluster = {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": str(self.authority)}
        configuration = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": TOKEN}}],
        }
        (folder / "kubeconfig").write_text(json.dumps(configuration))
        (folder / "kubeconfig").chmod(0o600)
        (folder / "tokens").write_text(f"{TOKEN},admin,1,system:masters\n")
        self._environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "XDG_CACHE_HOME": os.environ.get("XDG_CACHE_HOME", str(Path.home() / ".cache")),  # has the pinned helm
            "HELM_CACHE_HOME": str(folder / "helm"),
            "KUBECONFIG": str(folder / "kubeconfig"),
        }

    def start(self) -> None:
        subprocess.run(["openssl", "genrsa", "-out", self.folder / "accounts.key"], check=True, capture_output=True)
        etcd = "http://127.0.0.1:2379"
        self._spawn("etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", "--unsafe-no-fsync")
        self._spawn(
            "kube-apiserver",
            f"--etcd-servers={etcd}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            f"--secure-port={PORT}",
            "--endpoint-reconciler-type=none",
            "--cert-dir=.",
            "--token-auth-file=tokens",
            "--authorization-mode=RBAC",
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
            "--service-account-issuer=https://127.0.0.1",
            "--service-cluster-ip-range=10.96.0.0/24",
        )
        eventually(lambda: self.kubectl("get", "--raw=/readyz").returncode == 0, 180)
        controllers = "--controllers=" + ",".join(f"{name}-controller" for name in CONTROLLERS)
        options = ["--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0", controllers]
        self._spawn("kube-controller-manager", *options)
        for kind in ("ScaledJob", "TriggerAuthentication"):
            self._define_keda_resource(kind)

    def stop(self) -> None:
        for process in self._processes:
            process.kill()
            process.wait()

    def kubectl(self, *arguments: str, text: str | None = None) -> subprocess.CompletedProcess[str]:
        return self._run([str(KUBERNETES_PROGRAMS / "kubectl"), *arguments], text)

    def helm(self, *arguments: str, text: str | None = None) -> subprocess.CompletedProcess[str]:
        return self._run([str(REPOSITORY / "scripts/dev/setup/tool"), "helm", *arguments], text)

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Returns None if the object does not exist, or has been replaced."""
        context = ssl.create_default_context(cafile=self.authority)
        connection = http.client.HTTPSConnection("127.0.0.1", PORT, context=context, timeout=60)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        answer = json.load(response)
        connection.close()
        if response.status in (404, 409) or "metadata.uid" in answer.get("message", ""):
            return None
        assert response.status < 300, answer
        return answer

    def _run(self, command: list[str], text: str | None) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            command, env=self._environment, input=text, text=True, capture_output=True, timeout=180, check=False
        )

    def _spawn(self, name: str, *arguments: str) -> None:
        with (self.folder / f"{name}.log").open("w") as log:
            command = [str(KUBERNETES_PROGRAMS / name), *arguments]
            process = subprocess.Popen(command, cwd=self.folder, env=self._environment, stdout=log, stderr=log)
        self._processes.append(process)

    def _define_keda_resource(self, kind: str) -> None:
        """Without a schema; check-deploy checks these objects against KEDA's."""
        plural = f"{kind.lower()}s"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        spec = {
            "group": "keda.sh",
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1alpha1", "served": True, "storage": True, "schema": schema}],
        }
        body = {"metadata": {"name": f"{plural}.keda.sh"}, "spec": spec}
        self.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", body)
