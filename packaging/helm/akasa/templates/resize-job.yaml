{{- $installed := include "akasa.installedConfig" . | fromYaml }}
{{- $before := dig "cluster" "nodes" list $installed }}
{{- $isWanted := and (include "akasa.isCluster" .) (int .Values.replicas) (not (.Values.restore).claim) (dig "resizeJob" true (.Values.cluster | default dict)) }}
{{- if and $isWanted (or $before (not $installed)) }}
{{- $name := printf "%s-resize" (include "akasa.name" .) }}
{{- $config := include "akasa.config" . }}
# Hooks run before Helm updates the release's ConfigMap, so the job has its own copy.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "akasa.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  akasa.yaml: |
    {{- $config | nindent 4 }}
---
# Adds and removes nodes before the StatefulSet is scaled. Pods never change the membership themselves, so a restart or
# a rolling update cannot remove a node.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{- include "akasa.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 1
  template:
    metadata:
      # Not the labels of the broker pods, which the services select.
      labels: { app.kubernetes.io/name: akasa-resize, app.kubernetes.io/instance: {{ quote .Release.Name }} }
    spec:
      restartPolicy: Never
      {{- include "akasa.podSettings" . | nindent 6 }}
      containers:
        - name: resize
          {{- include "akasa.containerSettings" . | nindent 10 }}
          args:
            - cluster
            - resize
            - --config
            - /etc/akasa/config/akasa.yaml
            {{- /* An upgrade that keeps the nodes may be the repair of a cluster that is down. */}}
            {{- if or .Release.IsInstall (deepEqual $before (fromYaml $config).cluster.nodes) }}
            - --if-running
            {{- end }}
          env: {{- include "akasa.env" . | nindent 12 }}
          resources: { requests: { cpu: 100m, memory: 128Mi }, limits: { memory: 256Mi } }
          volumeMounts:
            - { name: config, mountPath: /etc/akasa/config }
            {{- include "akasa.sharedMounts" . | nindent 12 }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        {{- include "akasa.sharedVolumes" . | nindent 8 }}
{{- end }}
