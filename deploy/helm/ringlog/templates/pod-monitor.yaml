{{- if ((.Values.metrics).podMonitor).enabled }}
{{- $monitor := .Values.metrics.podMonitor }}
{{- $name := include "ringlog.name" . }}
{{- /* The alerts expect one job for each cluster, and an instance that a broker keeps when its pod gets another address. */}}
{{- $relabelings := list
  (dict "action" "replace" "targetLabel" "job" "replacement" (printf "%s/%s" .Release.Namespace $name))
  (dict "action" "replace" "targetLabel" "instance" "sourceLabels" (list "__meta_kubernetes_pod_name"))
}}
{{- $endpoint := merge (deepCopy ($monitor.endpoint | default dict)) (dict "port" "admin" "path" "/metrics") }}
{{- $_ := set $endpoint "relabelings" (concat $relabelings ($endpoint.relabelings | default list)) -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (include "ringlog.labels" . | fromYaml) ($monitor.labels | default dict) | toYaml | nindent 4 }}
spec:
  selector:
    {{- if (.Values.controllers).enabled }}
    matchLabels: {app.kubernetes.io/instance: {{ quote .Release.Name }}}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [ringlog, ringlog-controller]}
    {{- else }}
    matchLabels: {{- include "ringlog.selector" . | nindent 6 }}
    {{- end }}
  podMetricsEndpoints: {{- list $endpoint | toYaml | nindent 4 }}
{{- end }}
