{{- /* The parts that the broker pods and the jobs share. */}}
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

{{- define "akasa.sharedMounts" -}}
{{- if include "akasa.tlsSecret" . }}
- { name: nodes-tls, mountPath: /etc/akasa/nodes-tls, readOnly: true }
{{- end }}
{{- range .Values.secrets }}
- { name: {{ include "akasa.secretVolume" . }}, mountPath: /etc/akasa/secrets/{{ . }}, readOnly: true }
{{- end }}
{{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{- define "akasa.sharedVolumes" -}}
{{- with include "akasa.tlsSecret" . }}
- { name: nodes-tls, secret: { secretName: {{ quote . }} } }
{{- end }}
{{- range .Values.secrets }}
- { name: {{ include "akasa.secretVolume" . }}, secret: { secretName: {{ toString . | quote }} } }
{{- end }}
{{- with .Values.extraVolumes }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{- define "akasa.waitForDns" -}}
# A node listens on the address of its DNS name, which is missing or stale for a few seconds in a new pod.
- name: wait-for-dns
  {{- include "akasa.containerSettings" .root | nindent 2 }}
  command:
    - sh
    - -c
    - until getent ahosts "$NODE_HOST" | grep -qwF "$POD_IP"; do echo "waiting for $NODE_HOST"; sleep 1; done
  env:
    - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
    - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
    - { name: NODE_HOST, value: {{ trimSuffix ":7883" (include "akasa.node" .) | quote }} }
  resources: {{- include "akasa.resources" .root | nindent 4 }}
{{- end }}

{{- define "akasa.claimSpec" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.persistence.storageClass }}
storageClassName: {{ . }}
{{- end }}
resources: { requests: { storage: {{ include "akasa.volumeSize" . }} } }
{{- end }}
