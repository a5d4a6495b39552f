# Number of nodes: 3 or 5.
replicas: 3
# Create a new cluster once all nodes are up. An upgrade cannot turn this on; see docs/reference/helm-chart.md.
founding: true
# Records that the cluster exists, so that pods with empty volumes never create another. It runs the nodes' image,
# and needs a Role.
foundingJob:
  enabled: true
  podAnnotations: {}
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {cpu: 500m, memory: 256Mi}

# Each value skips one check of an upgrade. Give a reason as text. A reason counts only in the upgrade that introduces it.
override:
  quorum: ""                            # restart nodes although one is not ready
  shrink: ""                            # lower `replicas`
# Let the API server make these checks too, for Argo CD, helm rollback and kubectl. Needs Kubernetes 1.30, and the right
# to create a ValidatingAdmissionPolicy.
admissionPolicy: false

image:
  repository: hive                      # built from deploy/container/Containerfile, target node
  tag: ""                               # default: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The cluster name that you gave to `hivectl tls init`.
clusterName: demo

# A secret with authority.crt and, for each pod, POD.crt and POD.key, such as hive-1.crt and hive-1.key.
tlsSecret: hive-tls

# The domain of the Kubernetes cluster; certificates are for POD.SERVICE.NAMESPACE.svc.DOMAIN.
clusterDomain: cluster.local

# Settings (docs/reference/configuration.md) as environment variables, such as HIVE_WORKERS_GRACE_MS: "5000".
settings: {}

# To change these later, see docs/operate/kubernetes-volumes.md.
storage:
  size: 20Gi
  className: ""                         # default: the cluster's default storage class

# The file store: a claim or a bucket. Without one, the cluster refuses files.
files:
  claim: ""                             # an existing ReadWriteMany PersistentVolumeClaim
  s3:
    url: ""                             # s3://BUCKET/PREFIX
    endpoint: ""                        # such as https://s3.eu-west-1.amazonaws.com
    region: ""
    secret: ""                          # a secret whose entry `keys` is ACCESS_KEY:SECRET_KEY

# A CronJob that adds a verified backup to a volume, and keeps the newest ones. See docs/operate/scheduled-backups.md.
backup:
  enabled: false
  schedule: "0 2 * * *"
  keep: 7
  withFiles: true
  claim: ""                             # an existing PersistentVolumeClaim with room for keep + 2 backups
  secret: ""                            # authority.crt, and an operator's backup.crt and backup.key
  podAnnotations: {}
  resources: {}

http:
  withoutTls: false                     # plain HTTP on port 7119, for an ingress; every API request needs a token
  publicUrl: ""                         # the ingress's URL

resources:
  requests: {cpu: 500m, memory: 512Mi}

# Pod anti-affinity, which puts each node on its own machine: required, preferred or none.
spread: required

# A node takes at most 8 s to stop.
terminationGracePeriodSeconds: 30

# Lets the Prometheus Operator scrape each node's /metrics.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""

# Additions to the nodes' pods, in Kubernetes' own format.
env: []
envFrom: []
volumes: []
volumeMounts: []
podAnnotations: {}
podLabels: {}

serviceAccount:
  create: false
  name: ""                              # default with `create`: the release's name
  annotations: {}
  mountToken: false                     # mount the account's token for the Kubernetes API

# The workers' Pod Security level: restricted, or baseline, which lets tasks use sudo and namespaces. auto is restricted
# if the namespace enforces that level. Under `helm template`, which cannot tell, it is restricted for hive's own image.
workerPodSecurity: auto

# Workers on demand, by the name of their pool. Each pool is a KEDA ScaledJob, so KEDA must be installed.
workers: {}
#  training:
#    image: hive-worker:2.0.0           # its entry point is hive-worker
#    secret: hive-worker                # authority.crt, worker.crt, worker.key, and an unscoped client's scaler.crt and scaler.key
#    max: 10
#    slots: 4
#    queues: [training]
#    offers: {cpus: 8, memory: 32Gi, gpus: 1}   # every resource that its tasks ask for
#    capabilities: []
#    labels: {zone: eu}                 # for tasks that select workers
#    idleExit: 1m
#    resources: {limits: {cpu: 8, memory: 32Gi, nvidia.com/gpu: 1}}
#    nodeSelector: {}
#    tolerations: []
#    priorityClassName: ""
#    taskSecret: training-secrets       # each entry becomes a secret file:NAME
#    args: [--keep-failed=1h]           # more options for hive-worker
#    env: []                            # also envFrom, volumes, volumeMounts, podAnnotations, podLabels and serviceAccount
#    securityContext: {}                # replaces the container's; podSecurityContext replaces the pod's
