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
  selector: {{- include "ringlog.nodeSelector" . | nindent 4 }}
  podMetricsEndpoints: {{- list $endpoint | toYaml | nindent 4 }}
{{- end }}
