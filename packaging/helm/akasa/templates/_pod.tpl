{{- /* The parts that the broker pods and the resize job share. */}}
{{- define "akasa.podSettings" -}}
enableServiceLinks: false
automountServiceAccountToken: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 1883
  runAsGroup: 1883
  fsGroup: 1883
  # Otherwise Kubernetes checks the ownership of every file on the volume at each start.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "akasa.containerSettings" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "akasa.env" -}}
{{- range $key, $value := .Values.env }}
- { name: {{ $key }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }} }
{{- end }}
{{- end }}

{{- define "akasa.secretMounts" -}}
{{- if include "akasa.tlsSecret" . }}
- { name: nodes-tls, mountPath: /etc/akasa/nodes-tls, readOnly: true }
{{- end }}
{{- range .Values.secrets }}
- { name: {{ include "akasa.secretVolume" . }}, mountPath: /etc/akasa/secrets/{{ . }}, readOnly: true }
{{- end }}
{{- end }}

{{- define "akasa.secretVolumes" -}}
{{- with include "akasa.tlsSecret" . }}
- { name: nodes-tls, secret: { secretName: {{ quote . }} } }
{{- end }}
{{- range .Values.secrets }}
- { name: {{ include "akasa.secretVolume" . }}, secret: { secretName: {{ toString . | quote }} } }
{{- end }}
{{- end }}
