{{- if (.Values.networkPolicy).enabled }}
{{- $values := .Values.networkPolicy }}
{{- $nodes := include "ringlog.nodeSelector" . | fromYaml }}
{{- $job := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "ringlog-decommission")) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ringlog.name" . }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
spec:
  podSelector: {{ toJson $nodes }}
  policyTypes: [Ingress]
  ingress:
    - from: [{{ dict "podSelector" $nodes | toJson }}]
    - from: [{{ toJson $job }}]
      ports: [{port: 9092}, {port: 9644}]
    # A rule without sources admits everybody.
    - from: {{ $values.clients | default list | toJson }}
      ports: [{port: 9092}{{ if .Values.schemaRegistry }}, {port: 8081}{{ end }}]
    - from: {{ $values.admin | default list | toJson }}
      ports: [{port: 9644}]
    {{- if include "ringlog.externalType" . }}
    - ports: [{port: 9094}]
    {{- end }}
    {{- with $values.extraIngress }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
