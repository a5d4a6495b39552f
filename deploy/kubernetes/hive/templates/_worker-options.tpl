{{/* A pool's options for hive-worker, and what follows from them. */}}

{{/* The options that the pool's values stand for, and then its `args`, as JSON. Takes the root and the pool's name. */}}
{{- define "hive.workerOptions" -}}
{{- $root := index . 0 -}}
{{- $name := index . 1 -}}
{{- $pool := get $root.Values.workers $name -}}
{{- $options := list (printf "--slots=%d" ($pool.slots | default 1 | int)) -}}
{{- $options = append $options (printf "--label=pool=%s-%s" $root.Release.Name $name) -}}
{{- $options = append $options (print "--idle-exit=" ($pool.idleExit | default "1m")) -}}
{{- range $key, $value := $pool.labels }}{{ $options = append $options (printf "--label=%s=%s" $key $value) }}{{ end -}}
{{- range $pool.queues }}{{ $options = append $options (print "--queue=" .) }}{{ end -}}
{{- range $pool.capabilities }}{{ $options = append $options (print "--capability=" .) }}{{ end -}}
{{- /* The worker detects its GPUs, because only a list of them assigns devices. */ -}}
{{- range $resource, $quantity := omit ($pool.offers | default dict) "gpus" -}}
{{- $options = append $options (printf "--resource=%s=%s" $resource (include "hive.amount" (list $name $resource $quantity))) -}}
{{- end -}}
{{- if $pool.taskSecret }}{{ $options = append $options "--secrets-dir=/task-secrets" }}{{ end -}}
{{ concat $options ($pool.args | default list) | toJson }}
{{- end }}

{{/* Takes a list of arguments. Gives the list of values of each option, such as {"--queue": ["a"]}, as JSON. */}}
{{- define "hive.optionValues" -}}
{{- $values := dict -}}
{{- $previous := "" -}}
{{- range . -}}
{{- $parts := splitn "=" 2 (ternary . (print $previous "=" .) (hasPrefix "--" .)) -}}
{{- if eq (len $parts) 2 }}{{ $_ := set $values $parts._0 (append (get $values $parts._0 | default list) $parts._1) }}{{ end -}}
{{- $previous = . -}}
{{- end -}}
{{ toJson $values }}
{{- end }}

{{/*
The templates below take a map: the pool's `name`, the `pool`, and the `options` from hive.optionValues.

hive-worker would exit at once if an option or a label were repeated, and KEDA would start it again and again.
*/}}
{{- define "hive.checkWorkerOptions" -}}
{{- range $option, $value := dict "--slots" "slots" "--idle-exit" "idleExit" "--secrets-dir" "taskSecret" -}}
{{- if gt (get $.options $option | len) 1 -}}
{{- fail (printf "workers.%s.args: remove %s, which the chart derives from workers.%s.%s" $.name $option $.name $value) -}}
{{- end -}}
{{- end -}}
{{- if hasKey .options "--endpoint" }}{{ fail (printf "workers.%s.args: remove --endpoint, which the chart sets" .name) }}{{ end -}}
{{- $keys := list -}}
{{- range get .options "--label" -}}
{{- $key := splitList "=" . | first -}}
{{- if has $key $keys -}}
{{- fail (printf "workers.%s: the label %s is set twice. Check labels and args; the chart sets the label pool." $.name $key) -}}
{{- end -}}
{{- $keys = append $keys $key -}}
{{- end -}}
{{- end }}

{{/* The query for /demand. It must describe the worker exactly, or the pool starts for the wrong tasks. */}}
{{- define "hive.demandQuery" -}}
{{- $grants := get .options "--grants-max" | default (list "256") | last -}}
task_types=process&slots={{ get .options "--slots" | last }}&grants_max={{ urlquery $grants }}
{{- range index .options "--label" }}&labels={{ urlquery . }}{{ end -}}
{{- range index .options "--queue" }}&queues={{ urlquery . }}{{ end -}}
{{- range index .options "--capability" }}&capabilities={{ urlquery . }}{{ end -}}
{{- $offers := dict -}}
{{- with (.pool.offers).gpus }}{{ $_ := set $offers "gpus" (print "gpus=" (include "hive.amount" (list $.name "gpus" .))) }}{{ end -}}
{{- range index .options "--resource" }}{{ $_ := set $offers (splitList "=" . | first) . }}{{ end -}}
{{- range $offers }}{{ if not (hasSuffix "=0" .) }}&resources={{ urlquery . }}{{ end }}{{ end -}}
{{- if hasKey .options "--lifetime" }}&lifetime_ms={{ include "hive.milliseconds" (list . "--lifetime" "0") }}{{ end -}}
{{- end }}

{{/* The seconds that a worker needs to drain, to kill the tasks that are left, and to report that. */}}
{{- define "hive.workerGracePeriod" -}}
{{- $drain := include "hive.milliseconds" (list . "--drain-timeout" "30s") -}}
{{- $kill := include "hive.milliseconds" (list . "--kill-grace" "5s") -}}
{{ div (add $drain $kill) 1000 | add 25 }}
{{- end }}

{{/* An option's duration, such as 1h30m. Takes the map, the option and its default. */}}
{{- define "hive.milliseconds" -}}
{{- $text := get (index . 0).options (index . 1) | default (list (index . 2)) | last -}}
{{- if not (regexMatch "^(0|([0-9.]+(ms|s|m|h|d) ?)+)$" $text) -}}
{{- fail (printf "workers.%s.args: %s must be a duration such as 90s or 1h30m, not %q" (index . 0).name (index . 1) $text) -}}
{{- end -}}
{{- $units := dict "ms" 1 "s" 1000 "m" 60000 "h" 3600000 "d" 86400000 -}}
{{- $total := 0.0 -}}
{{- range regexFindAll "[0-9.]+[a-z]+" $text -1 -}}
{{- $total = mulf (regexFind "[0-9.]+" .) (get $units (regexFind "[a-z]+" .)) | addf $total -}}
{{- end -}}
{{ int64 $total }}
{{- end }}

{{/*
A Kubernetes quantity as an amount that every release of hive reads the same way. Other text stays as it is.
Takes the pool's name, the resource's name and the quantity.
*/}}
{{- define "hive.amount" -}}
{{- $quantity := index . 2 -}}
{{- if not (kindIs "string" $quantity) -}}
{{ toJson $quantity }}
{{- else if regexMatch "^[0-9.]+([KMGT]i|[kMGT])$" $quantity -}}
{{ $quantity }}B
{{- else if regexMatch "^[0-9.]+[eE][0-9]+$" $quantity -}}
{{ float64 $quantity | toJson }}
{{- else if not (regexMatch "^[0-9]+m$" $quantity) -}}
{{ $quantity }}
{{- else if eq (index . 1) "memory" -}}
{{ fail (printf "workers.%s.offers.memory: m means thousandths of a byte; write %sMi" (index . 0) (trimSuffix "m" $quantity)) }}
{{- else -}}
{{ divf (trimSuffix "m" $quantity) 1000 | toJson }}
{{- end -}}
{{- end }}
