{{- define "akasa.name" -}}
{{- if contains "akasa" .Release.Name }}{{ .Release.Name | trunc 52 | trimSuffix "-" }}
{{- else }}{{ printf "%s-akasa" (.Release.Name | trunc 46 | trimSuffix "-") }}{{ end }}
{{- end }}

{{- define "akasa.selector" -}}
app.kubernetes.io/name: akasa
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "akasa.labels" -}}
{{ include "akasa.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- /* The volume of a Secret. Unlike a Secret name, a volume name has no dots and at most 63 characters. */}}
{{- define "akasa.secretVolume" -}}
{{- $name := printf "secret-%v" . }}
{{- if or (contains "." $name) (gt (len $name) 63) }}
{{- $name = printf "%s-%s" (replace "." "-" $name | trunc 54) (sha256sum $name | trunc 8) }}
{{- end }}
{{- $name }}
{{- end }}

{{- /* The defaults of a cluster node are derived in docs/reference/topics/cluster-size.md. */}}
{{- define "akasa.volumeSize" -}}
{{- /* Kubernetes rejects a change to the volume template, so an existing release keeps its size. */}}
{{- $size := "" }}
{{- range dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "akasa.name" .)) }}
{{- $size = .spec.resources.requests.storage }}
{{- end }}
{{- .Values.persistence.size | default $size | default (include "akasa.isCluster" . | empty | ternary "1Gi" "4Gi") }}
{{- end }}

{{- define "akasa.resources" -}}
{{- $resources := deepCopy (.Values.resources | default dict) }}
{{- if and (hasKey $resources "requests") (not (dig "requests" "memory" "" $resources)) }}
{{- $isDefault := and (include "akasa.isCluster" . | empty | not) (eq (dig "limits" "memory" "" $resources | toString) "1Gi") }}
{{- $_ := set $resources.requests "memory" ($isDefault | ternary "768Mi" "128Mi") }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{- /* Startup timeout: five minutes plus one minute per GiB of volume size, which allows for slow storage. */}}
{{- define "akasa.startSeconds" -}}
{{- $size := include "akasa.volumeSize" . }}
{{- $gib := regexFind "^[0-9]+" $size | int }}
{{- if regexMatch "Ti?$" $size }}{{ $gib = mul $gib 1024 }}{{ else if not (regexMatch "Gi?$" $size) }}{{ $gib = 1 }}{{ end }}
{{- add 300 (mul $gib 60) }}
{{- end }}

{{- /* The address of a cluster node, given its pod name. */}}
{{- define "akasa.node" -}}
{{ .pod }}.{{ include "akasa.name" .root }}-nodes.{{ .root.Release.Namespace }}.svc:7883
{{- end }}
