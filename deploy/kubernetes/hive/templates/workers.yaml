{{- range $name, $pool := .Values.workers }}
{{- $full := printf "%s-%s" $.Release.Name $name }}
{{- $arguments := include "hive.workerOptions" (list $ $name) | fromJsonArray }}
{{- $worker := dict "name" $name "pool" $pool "options" (include "hive.optionValues" $arguments | fromJson) }}
{{- include "hive.checkWorkerOptions" $worker }}
{{- $query := include "hive.demandQuery" $worker }}
{{- $endpoints := list }}
{{- $triggers := list }}
{{- range $number := untilStep 1 (add1 (int $.Values.replicas) | int) 1 }}
{{- $host := printf "%s-%d.%s" $.Release.Name $number (include "hive.domain" $) }}
{{- $endpoints = append $endpoints (printf "%s:7117" $host) }}
{{- $triggers = append $triggers (printf "%s://%s:7119/api/v1/demand?%s" (include "hive.scheme" $) $host $query) }}
{{- end }}
{{- $isPlain := ($.Values.http).withoutTls }}
{{- $isRestricted := eq (include "hive.workerSecurity" (list $ $pool.image)) "restricted" }}
{{- $security := ternary (include "hive.restrictedContainer" . | fromYaml) dict $isRestricted | toJson }}
{{- if hasKey $pool "securityContext" }}{{ $security = toJson $pool.securityContext }}{{ end }}
{{- include "hive.serviceAccount" (list $ $pool $full) }}
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: {{ $full }}
  labels: {{- include "hive.labels" $ | nindent 4 }}
spec:
  secretTargetRef:
    {{- if $isPlain }}
    - {parameter: token, name: {{ $pool.secret | quote }}, key: scaler.token}
    {{- else }}
    - {parameter: cert, name: {{ $pool.secret | quote }}, key: scaler.crt}
    - {parameter: key, name: {{ $pool.secret | quote }}, key: scaler.key}
    - {parameter: ca, name: {{ $pool.secret | quote }}, key: authority.crt}
    {{- end }}
---
# Jobs, because Kubernetes then never stops a busy worker to scale down: each one exits when it is idle.
apiVersion: keda.sh/v1alpha1
kind: ScaledJob
metadata:
  name: {{ $full }}
  labels: {{- include "hive.labels" $ | nindent 4 }}
spec:
  pollingInterval: 10
  maxReplicaCount: {{ $pool.max }}
  rollout: {strategy: gradual}
  # KEDA subtracts the unfinished jobs from the number of workers that are needed. Any node can tell that number.
  scalingStrategy: {strategy: default, multipleScalersCalculation: max}
  triggers:
    {{- range $triggers }}
    - type: metrics-api
      # With TLS, not a token: recent versions of KEDA trust `ca` only together with a client certificate.
      metadata: {url: {{ . | quote }}, valueLocation: workers, targetValue: "1", authMode: {{ if $isPlain }}bearer{{ else }}tls{{ end }}}
      authenticationRef: {name: {{ $full }}}
    {{- end }}
  jobTargetRef:
    backoffLimit: 0
    template:
      metadata:
        {{- $annotations := dict "cluster-autoscaler.kubernetes.io/safe-to-evict" "false" }}
        annotations: {{- mergeOverwrite $annotations ($pool.podAnnotations | default dict) | toYaml | nindent 10 }}
        {{- with $pool.podLabels }}
        labels: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        terminationGracePeriodSeconds: {{ include "hive.workerGracePeriod" $worker }}
        restartPolicy: Never
        {{- include "hive.podAccount" (list $pool $full) | nindent 8 }}
        enableServiceLinks: false
        {{- if hasKey $pool "podSecurityContext" }}
        securityContext: {{ toJson $pool.podSecurityContext }}
        {{- else if $isRestricted }}
        securityContext: {{- include "hive.restrictedPod" . | nindent 10 }}
        {{- else }}
        securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001}
        {{- end }}
        {{- with $.Values.imagePullSecrets }}
        imagePullSecrets: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- with $pool.nodeSelector }}
        nodeSelector: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- with $pool.tolerations }}
        tolerations: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- with $pool.priorityClassName }}
        priorityClassName: {{ quote . }}
        {{- end }}
        {{- if $pool.taskSecret }}
        # The worker refuses a secret file that its group can read, and Kubernetes mounts no other kind for a user.
        initContainers:
          - name: task-secrets
            image: {{ $pool.image | quote }}
            command: [/bin/sh, -c, "install -m 600 /mounted/* /task-secrets"]
            resources: {{- toYaml ($pool.resources | default dict) | nindent 14 }}
            securityContext: {{ $security }}
            volumeMounts:
              - {name: mounted-task-secrets, mountPath: /mounted, readOnly: true}
              - {name: task-secrets, mountPath: /task-secrets}
        {{- end }}
        containers:
          - name: worker
            image: {{ $pool.image | quote }}
            args:
              - {{ print "--endpoint=" (join "," $endpoints) | quote }}
              {{- range $arguments }}
              - {{ include "hive.literal" . }}
              {{- end }}
            env: {{- include "hive.env" (list (include "hive.workerEnv" .) $pool.env) | nindent 14 }}
            {{- with $pool.envFrom }}
            envFrom: {{- toYaml . | nindent 14 }}
            {{- end }}
            securityContext: {{ $security }}
            resources: {{- toYaml ($pool.resources | default dict) | nindent 14 }}
            volumeMounts:
              - {name: tls, mountPath: /tls, readOnly: true}
              {{- if $pool.taskSecret }}
              - {name: task-secrets, mountPath: /task-secrets, readOnly: true}
              {{- end }}
              {{- with $pool.volumeMounts }}{{ toYaml . | nindent 14 }}{{ end }}
        volumes:
          - name: tls
            secret:
              secretName: {{ $pool.secret | quote }}
              defaultMode: 0440
              items:
                - {key: authority.crt, path: authority.crt}
                - {key: worker.crt, path: worker.crt}
                - {key: worker.key, path: worker.key}
          {{- with $pool.taskSecret }}
          - name: mounted-task-secrets
            secret: {secretName: {{ quote . }}, defaultMode: 0440}
          - name: task-secrets
            emptyDir: {medium: Memory}
          {{- end }}
          {{- with $pool.volumes }}{{ toYaml . | nindent 10 }}{{ end }}
{{- end }}
