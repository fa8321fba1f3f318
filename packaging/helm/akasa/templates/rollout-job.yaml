{{- if include "akasa.hasRolloutJob" . }}
{{- $set := include "akasa.name" . }}
{{- /* Before the update, a job switches an existing StatefulSet to OnDelete. Afterwards, a job replaces its pods. */}}
{{- range $task, $hooks := dict "strategy" "pre-upgrade,pre-rollback" "rollout" "post-upgrade,post-rollback" }}
{{- with $ }}
{{- $name := printf "%s-%s" $set $task }}
{{- $hook := dict "helm.sh/hook" $hooks "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := dict "name" $name "labels" (include "akasa.labels" . | fromYaml) }}
{{- /* The rollout's permissions are no hooks, so that it can continue after Helm's timeout. */}}
{{- if eq $task "strategy" }}{{ $_ := set $metadata "annotations" (merge (dict "helm.sh/hook-weight" "1") $hook) }}{{ end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- toYaml $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
rules:
  {{- if eq $task "strategy" }}
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $set }}], verbs: [get, patch] }
  {{- else }}
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $set }}], verbs: [get] }
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, delete]
    resourceNames:
      {{- range until (int .Values.replicas) }}
      - {{ $set }}-{{ . }}
      {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }} }]
---
apiVersion: v1
kind: ConfigMap
metadata: {{- toYaml $metadata | nindent 2 }}
data:
  rollout.mts: |
    {{- .Files.Get "files/rollout.ts" | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{- include "akasa.labels" . | nindent 4 }}
  annotations: {{- merge (dict "helm.sh/hook-weight" "2") $hook | toYaml | nindent 4 }}
spec:
  backoffLimit: 1
  template:
    metadata:
      labels: { app.kubernetes.io/name: akasa-{{ $task }}, app.kubernetes.io/instance: {{ quote .Release.Name }} }
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- omit (include "akasa.podSettings" . | fromYaml) "automountServiceAccountToken" | toYaml | nindent 6 }}
      containers:
        - name: {{ $task }}
          {{- include "akasa.containerSettings" . | nindent 10 }}
          command: [/usr/lib/akasa/node, /etc/akasa/rollout/rollout.mts, {{ $task }}, {{ $set }}]
          env: [{ name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }]
          resources: { requests: { cpu: 100m, memory: 128Mi }, limits: { memory: 256Mi } }
          volumeMounts: [{ name: script, mountPath: /etc/akasa/rollout }]
      volumes: [{ name: script, configMap: { name: {{ $name }} } }]
{{- end }}
{{- end }}
{{- end }}
