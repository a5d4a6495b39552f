{{- $pod := include "hive.nodePod" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $annotations := dict "hive/pod-checksum" (sha256sum $pod) }}
{{- $before := dig "metadata" "annotations" dict $live }}
{{- $earlier := get $before "hive/earlier-overrides" | splitList "," }}
{{- range $check := list "quorum" "shrink" }}
{{- with get $before (print "hive/override-" $check) }}{{ $earlier = append $earlier (include "hive.overrideId" (list $check .)) }}{{ end }}
{{- end }}
{{- with compact $earlier }}{{ $_ := set $annotations "hive/earlier-overrides" (uniq . | join ",") }}{{ end }}
{{- range $check, $reason := .Values.override }}
{{- if $reason }}{{ $_ := set $annotations (print "hive/override-" $check) (toString $reason) }}{{ end }}
{{- end }}
{{- $change := dict "root" . "live" $live "before" $before "after" $annotations }}
{{- include "hive.checkShrink" $change }}
{{- include "hive.checkQuorum" $change }}
{{- include "hive.checkStorage" $change }}
{{- include "hive.serviceAccount" (list . .Values .Release.Name) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{- include "hive.labels" . | nindent 4 }}
  annotations: {{- toYaml $annotations | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name | quote }}
  # The first pod is number 1, as node ids begin with 1.
  ordinals: {start: 1}
  # A new cluster is founded once all its nodes are there.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "hive.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
