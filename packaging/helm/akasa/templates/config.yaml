apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "akasa.name" . }}
  labels: {{- include "akasa.labels" . | nindent 4 }}
data:
  akasa.yaml: |
    {{- include "akasa.config" . | nindent 4 }}
