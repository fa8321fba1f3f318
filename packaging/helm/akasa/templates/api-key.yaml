{{- $secret := include "akasa.apiKeySecret" . }}
{{- if and $secret (not (.Values.apiKey).secret) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {{- include "akasa.labels" . | nindent 4 }}
data:
  key: {{ dig "data" "key" "" (lookup "v1" "Secret" .Release.Namespace $secret) | default (randAlphaNum 43 | b64enc) }}
{{- end }}
