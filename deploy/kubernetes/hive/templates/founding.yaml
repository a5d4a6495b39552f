{{- /*
Nodes that know their founders create a cluster whenever all of them are empty. The pods therefore read the list from
RELEASE-founders, and then RELEASE-founded, in which a job cancels it as soon as a node is ready. No manifest contains
that entry, so neither a rollback nor a sync by Argo CD removes it.
*/}}
{{- $founders := print .Release.Name "-founders" }}
{{- $founded := print .Release.Name "-founded" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $founded }}
  labels: {{- include "hive.labels" . | nindent 4 }}
{{- if and .Values.founding (not (include "hive.foundedBy" .)) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $founders }}
  labels: {{- include "hive.labels" . | nindent 4 }}
data:
  HIVE_CLUSTER_PEERS: {{ include "hive.peers" . | quote }}
{{- /* Releases before 1.2.0 lack the job's option. */}}
{{- if and (.Values.foundingJob).enabled (not (regexMatch "^v?1[.][01]([^0-9]|$)" (toString .Values.image.tag))) }}
{{- /* With a dot, so that no pool's account can have this name. */}}
{{- $name := print .Release.Name ".founding" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "hive.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "hive.labels" . | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $founded }}], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "hive.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
{{- $pod := include "hive.foundingPod" . }}
# Not a hook: `helm install --wait` and Argo CD would run it late or at every sync. A job's pod cannot be changed, so
# another pod gives the job another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ print .Release.Name "-founding" | trunc 54 | trimSuffix "-" }}-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "hive.labels" . | nindent 4 }}
spec:
  backoffLimit: 1000
  template: {{- $pod | nindent 4 }}
{{- end }}
{{- end }}

{{- /* Why the cluster counts as founded: "evidence", "assumption", or nothing if it does not. */}}
{{- define "hive.foundedBy" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name -}}
{{- $record := lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-founded") -}}
{{- if or $record.data (dig "status" "readyReplicas" 0 $live) -}}
evidence
{{- else if and (or $live $record) (not (lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-founders"))) -}}
assumption
{{- end -}}
{{- end }}

{{- /* It lacks the nodes' labels, which the services, the disruption budget and the anti-affinity select. */}}
{{- define "hive.foundingPod" -}}
{{- $job := .Values.foundingJob -}}
metadata:
  labels: {app.kubernetes.io/name: hive-founding, app.kubernetes.io/instance: {{ quote .Release.Name }}}
  {{- with $job.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  restartPolicy: OnFailure
  serviceAccountName: {{ .Release.Name }}.founding
  enableServiceLinks: false
  securityContext: {{- include "hive.restrictedPod" . | nindent 4 }}
  {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
  {{- with index $.Values $field }}
  {{ $field }}: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  containers:
    - name: record
      {{- include "hive.image" . | nindent 6 }}
      args: [--record-founding={{ .Release.Name }}]
      resources: {{ $job.resources | default dict | toJson }}
      securityContext:
        {{- include "hive.restrictedContainer" . | nindent 8 }}
        readOnlyRootFilesystem: true
{{- end }}
