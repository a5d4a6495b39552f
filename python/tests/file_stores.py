"""File stores that a test can take away and bring back."""

import json
import os
import subprocess
import urllib.error
import urllib.request

from cluster import free_ports
from file_rig import objects_in
from waiting_for import eventually

_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class FolderStore:
    """A shared folder, which goes away as if it were unmounted."""

    def __init__(self, folder):
        self._path = folder / "store"
        self.settings = {"HIVE_FILES_STORE": str(self._path)}

    def kill(self):
        self._path.rename(self._path.with_name("away"))

    def start(self):
        if self._path.with_name("away").exists():
            self._path.with_name("away").rename(self._path)

    def close(self):
        pass

    def objects(self):
        return objects_in(self._path)


class SeaweedStore:
    """SeaweedFS on loopback, without telemetry. scripts/dev/stress/test-files installs it."""

    def __init__(self, folder):
        self._folder = folder / "seaweedfs"
        self._folder.mkdir()
        names = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
        self._ports = dict(zip(names, free_ports(len(names)), strict=False))
        identity = {"name": "hive", "credentials": [{"accessKey": "test", "secretKey": "secret"}], "actions": ["Admin"]}
        (self._folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
        (self._folder / "keys").write_text("test:secret\n")
        self._process = None
        self.settings = {
            "HIVE_FILES_STORE": "s3://hive/some/prefix",
            "HIVE_FILES_S3_ENDPOINT": f"http://127.0.0.1:{self._ports['s3.port']}",
            "HIVE_FILES_S3_KEYS_FILE": str(self._folder / "keys"),
        }

    def start(self):
        options = {
            **self._ports,
            "ip": "127.0.0.1",
            "ip.bind": "127.0.0.1",
            "master.telemetry": "false",
            "master.volumeSizeLimitMB": 256,
            "dir": self._folder,
            "s3": "true",
            "s3.config": self._folder / "s3.json",
            "s3.port.iceberg": 0,
            "s3.localSocket": self._folder / "s3.sock",
            "filer.localSocket": self._folder / "filer.sock",
            "volume.max": 32,
        }
        command = [os.environ["HIVE_TEST_WEED"], "server", *(f"-{name}={value}" for name, value in options.items())]
        with (self._folder / "log").open("a") as log:
            self._process = subprocess.Popen(command, cwd=self._folder, env={}, stdout=log, stderr=log)
        eventually(self._has_bucket, "SeaweedFS serves")

    def _has_bucket(self):
        request = ["curl", "-so", os.devnull, "-w", "%{http_code}", "-X", "PUT", "--noproxy", "*", "-m", "5"]
        request += [
            "--aws-sigv4",
            "aws:amz:us-east-1:s3",
            "-u",
            "test:secret",
            "-H",
            "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        ]
        url = self.settings["HIVE_FILES_S3_ENDPOINT"] + "/hive"
        return subprocess.run([*request, url], capture_output=True, text=True, check=False).stdout in ("200", "409")

    def kill(self):
        self._process.kill()
        self._process.wait()

    close = kill

    def objects(self):
        folders = [entry["FullPath"] for entry in self._list("/buckets/hive/some/prefix")]
        return [entry for folder in folders if not folder.endswith("hive-mark") for entry in self._list(folder)]

    def _list(self, folder):
        url = f"http://127.0.0.1:{self._ports['filer.port']}{folder}/?limit=10000"
        try:
            with _DIRECT.open(urllib.request.Request(url, headers={"Accept": "application/json"}), timeout=10) as page:
                return json.load(page)["Entries"] or []
        except urllib.error.HTTPError as failure:
            if failure.code != 404:  # it removes empty folders by itself
                raise
            return []
