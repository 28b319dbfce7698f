{{- if (.Values.serviceAccount).create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "ringlog.serviceAccount" . | quote }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
  annotations: {{ .Values.serviceAccount.annotations | default dict | toJson }}
# The brokers never call Kubernetes. IRSA and workload identities mount tokens of their own.
automountServiceAccountToken: false
{{- end }}
