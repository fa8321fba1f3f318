{{- $name := include "akasa.name" . }}
{{- $isCluster := include "akasa.isCluster" . }}
{{- $keySecret := include "akasa.apiKeySecret" . }}
{{- $node := include "akasa.node" (dict "root" . "pod" "$(POD_NAME)") }}
{{- include "akasa.checkUpgrade" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "akasa.labels" . | nindent 4 }}
spec:
  replicas: {{ (.Values.restore).claim | empty | ternary .Values.replicas 0 }}
  serviceName: {{ $name }}-nodes
  # OrderedReady would never start a second pod, because the first pod is not ready without a quorum.
  podManagementPolicy: Parallel
  {{- if $isCluster }}
  # A returning node takes its sessions back before the next pod stops.
  minReadySeconds: 10
  {{- end }}
  {{- if include "akasa.hasRolloutJob" . }}
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  {{- else }}
  updateStrategy: {{- .Values.updateStrategy | default (dict "type" "RollingUpdate") | toYaml | nindent 4 }}
  {{- end }}
  selector:
    matchLabels: {{- include "akasa.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "akasa.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "akasa.configChecksum" . }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ include "akasa.graceSeconds" . }}
      {{- include "akasa.podSettings" . | nindent 6 }}
      {{- if or $isCluster $keySecret }}
      initContainers:
        {{- if $isCluster }}{{ include "akasa.waitForDns" (dict "root" . "pod" "$(POD_NAME)") | nindent 8 }}{{ end }}
        {{- if $keySecret }}{{ include "akasa.installApiKey" . | nindent 8 }}{{ end }}
      {{- end }}
      containers:
        - name: akasa
          {{- include "akasa.containerSettings" . | nindent 10 }}
          args: [start, --config, /etc/akasa/config/akasa.yaml]
          env:
            {{- if $isCluster }}
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: AKASA_CLUSTER_NODE, value: {{ quote $node }} }
            # etcd still verifies a peer's certificate, but not its source address: reverse DNS is unreliable for pods.
            - { name: ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION, value: "true" }
            {{- end }}
            {{- include "akasa.env" . | nindent 12 }}
          ports:
            {{- range $port, $number := .Values.service.ports }}
            - { name: {{ $port }}, containerPort: {{ $number }} }
            {{- end }}
            - { name: http, containerPort: {{ (include "akasa.httpListener" . | fromYaml).port }} }
          {{- include "akasa.probes" . | nindent 10 }}
          resources: {{- include "akasa.resources" . | nindent 12 }}
          volumeMounts:
            - { name: config, mountPath: /etc/akasa/config }
            - { name: data, mountPath: /var/lib/akasa }
            {{- include "akasa.sharedMounts" . | nindent 12 }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        {{- with $keySecret }}
        - { name: admin-api-key, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- include "akasa.sharedVolumes" . | nindent 8 }}
      {{- if .Values.affinity }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "akasa.selector" . | nindent 20 }}
      {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: {{- include "akasa.claimSpec" . | nindent 8 }}
