{{- $secret := include "akasa.tlsSecret" . }}
{{- if and $secret (not (.Values.cluster).tlsSecret) }}
# Mutual TLS between the nodes. The wildcard covers pods that are added later, so the CA's key is not kept.
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $secret }}
  labels: {{- include "akasa.labels" . | nindent 4 }}
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace $secret).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $ca := genCA "akasa-cluster" 36500 }}
  {{- $hosts := list (printf "*.%s-nodes.%s.svc" (include "akasa.name" .) .Release.Namespace) }}
  {{- $node := genSignedCert "akasa-node" nil $hosts 36500 $ca }}
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $node.Cert }}
  tls.key: {{ b64enc $node.Key }}
  {{- end }}
{{- end }}
