"""What the chart's pods can do. Every namespace enforces the "restricted" Pod Security level."""

import http.server
import json
import subprocess
import threading

from containers import eventually
from kubelet import node_address
from release import CHART, succeeds

QUEUE = 'a b: $(HIVE_CLIENT_TLS_KEY) $$ "{{ c }}" #'
POOL = {
    "image": "hive-worker",
    "secret": "hive-worker",
    "max": 1,
    "offers": {"cpus": "500m", "memory": "32Gi", "disk": "2G"},
    "taskSecret": "task-secrets",
    "labels": {"rack": "a&b"},
    "args": ["--name=pooled", f"--role={QUEUE}", "--label", "zone=eu", "--capability=fast", "--lifetime=2h"],
    "env": [{"name": "PLAIN", "value": "text"}],
    "envFrom": [{"secretRef": {"name": "task-secrets"}}],
    "volumes": [{"name": "scratch", "persistentVolumeClaim": {"claimName": "scratch"}}],
    "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}],
    "serviceAccount": {"create": True, "mountToken": True},
}
PLAN = """
params:
  word: {secret: true, default: "file:WORD"}
steps:
  - name: write
    resources: {cpus: 0.5, memory: 32GiB, disk: 2GB}
    env: {FROM_FILE: "${{ params.word }}"}
    run: |
      test -s /var/run/secrets/kubernetes.io/serviceaccount/token
      echo "$PLAIN $WORD $FROM_FILE" > words
    outputs: {words: words}
  - name: read
    needs: write
    files: {words: "${{ steps.write.files.words }}"}
    run: cp words /scratch/words
"""


def fetch(release, url, *options):
    """Returns the status and the body of the first node's answer."""
    route = ["--connect-to", f"::{node_address(1)}:", "--noproxy", "*"]
    command = ["curl", "--silent", "--show-error", *route, "--write-out", "\n%{http_code}", *options, url]
    body, _, status = subprocess.check_output(command, text=True, cwd=release.tls).rpartition("\n")
    return int(status), body


def test_a_worker_pod_runs_a_plan_with_files_secrets_and_volumes(release):
    release.create_secret("hive-worker", release.tls_files("worker", "scaler"))
    release.create_secret("task-secrets", {"WORD": "secret"})
    release.install(values={"files": {"claim": "shared"}, "workers": {"pool": POOL}})
    (release.tls / "plan.yaml").write_text(PLAN)
    plan = succeeds(release.hivectl("plan", "submit", "/tls/plan.yaml")).split()[0]

    # KEDA's part: ask for the demand, and create a job.
    scaled = release.get("scaledjobs", "hive-pool")["spec"]
    identity = ["--cacert", "authority.crt", "--cert", "scaler.crt", "--key", "scaler.key"]
    url = scaled["triggers"][0]["metadata"]["url"]
    eventually(lambda: json.loads(fetch(release, url, *identity)[1])["workers"] == 1)
    selection = ["--worker-label", "zone=eu", "--worker-label", "rack=a&b", "--require", "fast"]
    succeeds(release.hivectl("task", "create", *selection, "--", "true"))
    eventually(lambda: json.loads(fetch(release, url, *identity)[1])["startable"] == 2)
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "worker"}, "spec": scaled["jobTargetRef"]}
    succeeds(release.kubectl("create", "--warnings-as-errors", "-f", "-", text=json.dumps(job)))

    succeeds(release.hivectl("plan", "status", "--watch", plan))
    assert (release.kubelet.claim("scratch") / "words").read_text() == "text secret secret\n"
    assert (release.kubelet.claim("shared") / "hive-mark").exists()
    assert json.dumps(QUEUE) in succeeds(release.hivectl("worker", "get", "pooled", "-o", "json"))


def test_the_backup_job_keeps_the_newest_backups(release):
    release.create_secret("hive-backup", release.tls_files("backup"))
    release.install(values={"backup": {"enabled": True, "keep": 1, "claim": "backups", "secret": "hive-backup"}})
    kept = []
    for name in ("first", "second"):
        succeeds(release.kubectl("create", "job", name, "--from=cronjob/hive-backup", "--warnings-as-errors"))
        eventually(lambda name=name: release.get("jobs", name)["status"].get("succeeded"))
        (backup,) = release.kubelet.claim("backups").glob("hive-*.mdb")
        kept.append(backup)
    assert kept[0] < kept[1]


def test_the_notes_name_the_resources_that_a_pool_does_not_start_for(release):
    pools = {"whole": POOL, "gpu": {**POOL, "offers": {"gpus": 1, "cpus": 1}}}
    output = succeeds(release.helm("install", "hive", str(CHART), "--dry-run=server", values={"workers": pools}))
    assert "The pool gpu does not start for tasks that ask for memory." in output
    assert "The pool whole" not in output


def test_workers_are_restricted_only_where_that_is_needed(release):
    def is_restricted(*options):
        install = ["install", "hive", str(CHART), "--dry-run=server", *options]
        manifests = succeeds(release.helm(*install, values={"workers": {"pool": POOL}}))
        scaled_job = manifests.partition("kind: ScaledJob")[2].partition("---")[0]
        assert ("seccompProfile" in scaled_job) == ("allowPrivilegeEscalation" in scaled_job)
        return "seccompProfile" in scaled_job

    assert is_restricted()
    assert not is_restricted("--set", "workerPodSecurity=baseline")
    assert not is_restricted("--namespace", "default")
    assert not is_restricted("--namespace", "new", "--create-namespace")
    assert is_restricted("--namespace", "default", "--set", "workerPodSecurity=restricted")

    # Reading the label needs no right beyond the namespace.
    succeeds(release.kubectl("create", "rolebinding", "editor", "--clusterrole=edit", "--user=editor"))
    eventually(lambda: release.kubectl("get", "namespace", release.namespace, "--as=editor").returncode == 0)


def test_a_node_gets_its_variables_volumes_and_service_account(release):
    release.create_secret("more", {"FOLDER": "/logs"})
    values = {
        "env": [{"name": "HIVE_LOG_FORMAT", "value": "text"}, {"name": "FILE", "value": "node.log"}],
        "settings": {"HIVE_LOG_FILE": "$(FOLDER)/$(FILE)"},
        "envFrom": [{"secretRef": {"name": "more"}}],
        "volumes": [{"name": "logs", "persistentVolumeClaim": {"claimName": "logs"}}],
        "volumeMounts": [{"name": "logs", "mountPath": "/logs"}],
        "podLabels": {"team": "no", "app.kubernetes.io/name": "ignored"},
        "serviceAccount": {"create": True, "annotations": {"role": "arn:a: b"}},
    }
    release.install(values=values)
    assert not (release.kubelet.claim("logs") / "node.log").read_text().startswith("{")
    pod = release.get("pods", "hive-1")
    assert (pod["spec"]["serviceAccountName"], pod["metadata"]["labels"]["team"]) == ("hive", "no")
    assert release.get("serviceaccounts", "hive")["metadata"]["annotations"]["role"] == "arn:a: b"


def test_a_node_signs_its_s3_requests_with_the_keys_from_the_secret(release):
    requests = []

    class Recorder(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append((self.path, self.headers["Authorization"]))
            self.send_error(404)

    with http.server.HTTPServer(("127.0.0.1", 0), Recorder) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        release.create_secret("s3", {"keys": "made-up:secret"})
        endpoint = f"http://127.0.0.1:{server.server_port}"
        s3 = {"url": "s3://bucket/prefix", "endpoint": endpoint, "region": "north", "secret": "s3"}
        release.install(values={"files": {"s3": s3}})
        path, authorization = eventually(lambda: requests)[0]
        server.shutdown()
    assert path.startswith("/bucket/prefix/")
    assert "Credential=made-up/" in authorization
    assert "/north/s3/" in authorization


def test_plain_http_needs_a_token_under_each_of_its_names(release):
    http = {"withoutTls": True, "publicUrl": "https://hive.example.org"}
    settings = {"HIVE_HTTP_ALLOWED_HOSTS": "second.example.org"}
    release.install(values={"http": http, "settings": settings, "workers": {"pool": POOL}})
    token = json.loads(succeeds(release.hivectl("token", "create", "--role", "reader", "-o", "json")))["secret"]
    trigger = release.get("scaledjobs", "hive-pool")["spec"]["triggers"][0]["metadata"]
    assert trigger["authMode"] == "bearer"
    assert release.get("services", "hive-http")
    hosts = ["second.example.org", "hive-http", f"hive-http.{release.namespace}.svc.cluster.local"]
    requests = [[trigger["url"]], *([f"http://{host}:7119/api/v1/status"] for host in hosts)]
    requests += [["http://hive-http:7119/api/v1/status", "--header", "Host: hive.example.org"]]
    for request in requests:
        assert fetch(release, *request)[0] == 401
        eventually(lambda request=request: fetch(release, *request, "--oauth2-bearer", token)[0] == 200)
