{{- if not .Values.clusterSecretName }}
{{- $name := printf "%s-cluster" (include "ringlog.name" .) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
data:
  {{- /* Brokers with a new secret could not join those that an upgrade has yet to restart. */}}
  secret: {{ lookup "v1" "Secret" .Release.Namespace $name | dig "data" "secret" (randAlphaNum 48 | b64enc) | quote }}
{{- end }}
