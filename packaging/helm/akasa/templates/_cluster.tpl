{{- /* akasa.yaml of the installed release. Empty on the first install and with `helm template`. */}}
{{- define "akasa.installedConfig" -}}
{{- dig "data" "akasa.yaml" "" (lookup "v1" "ConfigMap" .Release.Namespace (include "akasa.name" .)) }}
{{- end }}

{{- /* Not empty if the pods form a cluster. A cluster that shrinks to one node stays a cluster. */}}
{{- define "akasa.isCluster" -}}
{{- $installed := include "akasa.installedConfig" . | fromYaml }}
{{- $isSeveral := gt (int .Values.replicas) 1 }}
{{- if (.Values.cluster).enabled }}true
{{- else if dig "cluster" "nodes" "" $installed }}{{ if or $isSeveral (not (dig "cluster" "nodes" "" .Values.config)) }}true{{ end }}
{{- else if and $isSeveral $installed }}
{{- fail "this release is a standalone broker, whose data a cluster node cannot open: see docs/guide/kubernetes.md#from-one-broker-to-a-cluster" }}
{{- else if $isSeveral }}true
{{- end }}
{{- end }}

{{- /* The Secret with the nodes' certificate. Empty if the values already say how the nodes trust each other. */}}
{{- define "akasa.tlsSecret" -}}
{{- $own := .Values.config.cluster | default dict }}
{{- $env := .Values.env | default dict }}
{{- $isSet := or $own.tls $own.trusted_network $env.AKASA_CLUSTER_TLS_CA_FILE (eq (toString $env.AKASA_CLUSTER_TRUSTED_NETWORK) "true") }}
{{- if and (include "akasa.isCluster" .) (not $isSet) }}
{{- (.Values.cluster).tlsSecret | default (printf "%s-nodes-tls" (include "akasa.name" .)) }}
{{- end }}
{{- end }}

{{- /* The content of akasa.yaml. */}}
{{- define "akasa.config" -}}
{{- $listeners := dict "mqtt" (dict "addr" "0.0.0.0:1883") "http" (dict "addr" "0.0.0.0:8881") }}
{{- $config := dict "listeners" $listeners "data_dir" "/var/lib/akasa" }}
{{- if include "akasa.isCluster" . }}
{{- $nodes := list }}
{{- range $index := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "akasa.name" $) $index }}
{{- $nodes = append $nodes (include "akasa.node" (dict "root" $ "pod" $pod)) }}
{{- end }}
{{- /* With zero replicas, the cluster is stopped and keeps its nodes. */}}
{{- $cluster := dict "nodes" ($nodes | default (dig "cluster" "nodes" list (include "akasa.installedConfig" . | fromYaml))) }}
{{- if include "akasa.tlsSecret" . }}
{{- $folder := "/etc/akasa/nodes-tls" }}
{{- $_ := set $cluster "tls" (dict "ca_file" (print $folder "/ca.crt") "cert_file" (print $folder "/tls.crt") "key_file" (print $folder "/tls.key")) }}
{{- end }}
{{- $config = merge $config (dict "durability" "quorum" "cluster" $cluster) }}
{{- end }}
{{- if not (or (hasKey .Values.config "auth") (hasKey .Values.config "authenticators")) }}
{{- /* No client can connect until an operator adds a user. The dashboard is meant for kubectl port-forward. */}}
{{- $config = merge $config (dict "auth" (dict "enable" true) "managed_files" true) }}
{{- end }}
{{- if include "akasa.apiKeySecret" . }}
{{- $_ := set $config.listeners.http "keys_file" (include "akasa.keysFile" .) }}
{{- end }}
{{- if or $config.managed_files .Values.config.managed_files $config.listeners.http.keys_file }}
{{- $_ := set $config.listeners.http "allow_plaintext" true }}
{{- end }}
{{- mergeOverwrite $config (deepCopy .Values.config) | toYaml }}
{{- end }}

{{- /* Excludes the node list, which running nodes get from etcd, so that scaling restarts no pod. */}}
{{- define "akasa.configChecksum" -}}
{{- $config := include "akasa.config" . | fromYaml }}
{{- if include "akasa.isCluster" . }}{{ $_ := unset $config.cluster "nodes" }}{{ end }}
{{- toYaml $config | sha256sum }}
{{- end }}

{{- /* Converts a number of seconds, or a duration such as 1m30s, to seconds. */}}
{{- define "akasa.seconds" -}}
{{- $factors := dict "" 1 "ms" 0.001 "s" 1 "m" 60 "min" 60 "h" 3600 "d" 86400 }}
{{- $sum := 0.0 }}
{{- range regexFindAll "[0-9.]+ *[a-z]*" (toString .) -1 }}
{{- $sum = addf $sum (mulf (regexFind "[0-9.]+" .) (get $factors (regexFind "[a-z]+" .))) }}
{{- end }}
{{- int (ceil $sum) }}
{{- end }}

{{- /* The drain, the shutdown, and six seconds for etcd and the last commit. */}}
{{- define "akasa.graceSeconds" -}}
{{- $config := include "akasa.config" . | fromYaml }}
{{- $env := .Values.env | default dict }}
{{- $drain := dig "AKASA_CLUSTER_DRAIN_TIMEOUT_SECONDS" (dig "cluster" "drain_timeout_seconds" 20 $config) $env }}
{{- $shutdown := dig "AKASA_SHUTDOWN_TIMEOUT_SECONDS" (dig "shutdown_timeout_seconds" 4 $config) $env }}
{{- max 30 (add (include "akasa.isCluster" . | empty | ternary 0 (include "akasa.seconds" $drain)) (include "akasa.seconds" $shutdown) 6) }}
{{- end }}
