{{- include "ringlog.checkValues" . }}
{{- include "ringlog.checkUpgrade" . }}
{{- $name := include "ringlog.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
  annotations:
    ringlog/voters: {{ quote .Values.voters }}
    ringlog/pod-checksum: {{ include "ringlog.pod" . | sha256sum | quote }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # The first voter is not ready before the others run, at the first start and after a loss of all pods.
  podManagementPolicy: Parallel
  updateStrategy: {{- include "ringlog.updateStrategy" . | nindent 4 }}
  selector:
    matchLabels: {{- include "ringlog.selector" . | nindent 6 }}
  template: {{- include "ringlog.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.storage.size }}
