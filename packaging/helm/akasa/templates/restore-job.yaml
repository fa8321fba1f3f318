{{- if (.Values.restore).claim }}
{{- if not (and (include "akasa.isCluster" .) (int .Values.replicas)) }}
{{- fail "restore.claim creates a cluster: set replicas to its size, and cluster.enabled for one replica" }}
{{- end }}
{{- $name := include "akasa.name" . }}
{{- $first := dict "root" . "pod" (printf "%s-0" $name) }}
# The volume of the first pod. The StatefulSet finds it by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $first.pod }}
  labels: {{- include "akasa.selector" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
spec: {{- include "akasa.claimSpec" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels: {{- include "akasa.labels" . | nindent 4 }}
spec:
  backoffLimit: 1
  template:
    metadata:
      labels: {{- include "akasa.selector" . | nindent 8 }}
    spec:
      restartPolicy: Never
      # The restore creates the etcd member of the first pod, so it needs the DNS name of that pod.
      hostname: {{ $first.pod }}
      subdomain: {{ $name }}-nodes
      {{- include "akasa.podSettings" . | nindent 6 }}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity: { nodeAffinity: {{ toJson . }} }
      {{- end }}
      initContainers: {{- include "akasa.waitForDns" $first | nindent 8 }}
      containers:
        - name: restore
          {{- include "akasa.containerSettings" . | nindent 10 }}
          args:
            - cluster
            - restore
            - --config
            - /etc/akasa/config/akasa.yaml
            - {{ printf "/etc/akasa/backup/%s" (required "restore.path is missing" .Values.restore.path) | quote }}
          env:
            - { name: AKASA_CLUSTER_NODE, value: {{ include "akasa.node" $first | quote }} }
            {{- include "akasa.env" . | nindent 12 }}
          resources: {{- include "akasa.resources" . | nindent 12 }}
          volumeMounts:
            - { name: config, mountPath: /etc/akasa/config }
            - { name: data, mountPath: /var/lib/akasa }
            - { name: restore-source, mountPath: /etc/akasa/backup, readOnly: true }
            {{- include "akasa.sharedMounts" . | nindent 12 }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        - { name: data, persistentVolumeClaim: { claimName: data-{{ $first.pod }} } }
        - { name: restore-source, persistentVolumeClaim: { claimName: {{ quote .Values.restore.claim }} } }
        {{- include "akasa.sharedVolumes" . | nindent 8 }}
{{- end }}
