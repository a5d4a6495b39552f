{{/*
Parts of pods. `helm upgrade --reuse-values` does not read this chart's values.yaml, so every template must work
without the keys that an earlier chart lacked.
*/}}

{{/* What the "restricted" Pod Security level asks of a pod, and of a container. */}}
{{- define "hive.restrictedPod" -}}
runAsNonRoot: true
runAsUser: 10001
runAsGroup: 10001
fsGroup: 10001
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "hive.restrictedContainer" -}}
allowPrivilegeEscalation: false
capabilities: {drop: [ALL]}
{{- end }}

{{/*
A pool's Pod Security level. Takes the root and the pool's image. "restricted" breaks tasks that use sudo or namespaces,
so `auto` chooses it if the namespace enforces it. With no API server to ask, it chooses it only for hive's own image,
which is known to work there. With --create-namespace, only kube-system can be found.
*/}}
{{- define "hive.workerSecurity" -}}
{{- $root := index . 0 -}}
{{- $level := $root.Values.workerPodSecurity | default "auto" -}}
{{- if eq $level "auto" -}}
{{- $namespace := lookup "v1" "Namespace" "" $root.Release.Namespace -}}
{{- $level = dig "metadata" "labels" "pod-security.kubernetes.io/enforce" "baseline" $namespace -}}
{{- $isOwnImage := regexMatch "(^|/)hive-worker(:(latest|[0-9.]+))?(@.*)?$" (index . 1) -}}
{{- if and $isOwnImage (not $namespace) -}}
{{- if not (lookup "v1" "Namespace" "" "kube-system") }}{{ $level = "restricted" }}{{ end -}}
{{- end -}}
{{- end -}}
{{ $level }}
{{- end }}

{{/* The image of the nodes and of the founding job. */}}
{{- define "hive.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* A quoted argument or variable value, in which Kubernetes expands no $(NAME). */}}
{{- define "hive.literal" -}}
{{ replace "$" "$$" . | quote }}
{{- end }}

{{/* Takes the chart's variables as YAML, and the user's list. The user's replace those of the same name. */}}
{{- define "hive.env" -}}
{{- $added := index . 1 | default list -}}
{{- $names := list -}}
{{- range $added }}{{ $names = append $names .name }}{{ end -}}
{{- $kept := list -}}
{{- range index . 0 | fromYamlArray }}{{ if not (has .name $names) }}{{ $kept = append $kept . }}{{ end }}{{ end -}}
{{ concat $kept $added | toYaml }}
{{- end }}

{{- define "hive.workerEnv" -}}
- {name: HIVE_CLIENT_TLS_CERTIFICATE, value: /tls/worker.crt}
- {name: HIVE_CLIENT_TLS_KEY, value: /tls/worker.key}
- {name: HIVE_CLIENT_TLS_AUTHORITY, value: /tls/authority.crt}
{{- end }}

{{/* A pod's fields for its service account. Takes the values that hold `serviceAccount`, and the default name. */}}
{{- define "hive.podAccount" -}}
{{- $account := (index . 0).serviceAccount | default dict -}}
automountServiceAccountToken: {{ $account.mountToken | default false }}
{{- if or $account.create $account.name }}
serviceAccountName: {{ $account.name | default (index . 1) | quote }}
{{- end }}
{{- end }}

{{/* The ServiceAccount, if the chart creates it. Takes the root, then the same as hive.podAccount. */}}
{{- define "hive.serviceAccount" -}}
{{- $account := (index . 1).serviceAccount | default dict -}}
{{- if $account.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account.name | default (index . 2) | quote }}
  labels: {{- include "hive.labels" (index . 0) | nindent 4 }}
  {{- with $account.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- else if $account.annotations }}
{{- fail (printf "serviceAccount.annotations of %s needs serviceAccount.create: true" (index . 2)) }}
{{- end }}
{{- end }}
