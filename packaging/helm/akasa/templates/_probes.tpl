{{- /* The port of the HTTP listener, and the scheme with which the kubelet reaches it, as YAML. The scheme is empty if
the listener demands a client certificate or a PROXY header, which the kubelet cannot send. */}}
{{- define "akasa.httpListener" -}}
{{- $http := ((include "akasa.config" . | fromYaml).listeners).http | default dict }}
{{- $env := .Values.env | default dict }}
{{- $hasTls := kindIs "map" $http.tls }}
{{- $needsCertificate := dig "AKASA_LISTENERS_HTTP_TLS_FAIL_IF_NO_PEER_CERT" ($http.tls).fail_if_no_peer_cert $env | toString | lower | eq "true" }}
{{- range $key, $value := $env }}
{{- if eq $key "AKASA_LISTENERS_HTTP_TLS" }}{{ $hasTls = not (has (toString $value) (list "null" "<nil>")) }}{{ end }}
{{- if hasPrefix "AKASA_LISTENERS_HTTP_TLS_" $key }}{{ $hasTls = true }}{{ end }}
{{- end }}
{{- $isProxied := dig "AKASA_LISTENERS_HTTP_PROXY_MODE" $http.proxy_mode $env | default "null" | ne "null" }}
port: {{ dig "AKASA_LISTENERS_HTTP_ADDR" $http.addr $env | toString | regexFind ":[0-9]+$" | trimPrefix ":" | default "8881" }}
scheme: {{ or $isProxied (and $hasTls $needsCertificate) | ternary "" ($hasTls | ternary "HTTPS" "HTTP") | quote }}
{{- end }}

{{- define "akasa.probes" -}}
{{- $scheme := (include "akasa.httpListener" . | fromYaml).scheme }}
{{- $live := empty $scheme | ternary "tcpSocket: { port: http }" (printf "httpGet: { path: /health/live, port: http, scheme: %s }" $scheme) -}}
# A standalone broker responds once it has verified all stored data, and a cluster node while it still joins.
startupProbe: { {{ $live }}, periodSeconds: 2, failureThreshold: {{ div (include "akasa.startSeconds" . | int) 2 }} }
# A node that is not ready may still serve clients, or be needed by its peers, so it must not be restarted.
livenessProbe: { {{ $live }}, timeoutSeconds: 5, failureThreshold: 6 }
{{- if $scheme }}
readinessProbe: { httpGet: { path: /health/ready, port: http, scheme: {{ $scheme }} }, timeoutSeconds: 2, periodSeconds: 5 }
{{- else }}
readinessProbe:
  exec: { command: [akasa, health, --config, /etc/akasa/config/akasa.yaml] }
  timeoutSeconds: 10
  periodSeconds: 10
{{- end }}
{{- end }}
