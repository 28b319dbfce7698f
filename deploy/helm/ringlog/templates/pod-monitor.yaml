{{- if ((.Values.metrics).podMonitor).enabled }}
{{- $monitor := .Values.metrics.podMonitor }}
{{- $name := include "ringlog.name" . }}
{{- /* The alerts expect one job for each cluster, and an instance that a broker keeps when its pod gets another address. */}}
{{- $relabelings := list
  (dict "action" "replace" "targetLabel" "job" "replacement" (printf "%s/%s" .Release.Namespace $name))
  (dict "action" "replace" "targetLabel" "instance" "sourceLabels" (list "__meta_kubernetes_pod_name"))
}}
{{- $endpoint := dict "port" "admin" "path" "/metrics" }}
{{- with .Values.metrics.secretName }}
{{- $_ := set $endpoint "basicAuth" (dict "username" (dict "name" . "key" "username") "password" (dict "name" . "key" "password")) }}
{{- end }}
{{- if include "ringlog.adminHasTls" . }}
{{- $_ := set $endpoint "scheme" "https" }}
{{- with .Values.tls.secretName }}
{{- $entries := lookup "v1" "Secret" $.Release.Namespace . | dig "data" (dict "ca.crt" "") }}
{{- $ca := dict "secret" (dict "name" . "key" (ternary "ca.crt" "tls.crt" (hasKey $entries "ca.crt"))) }}
{{- /* Prometheus connects to the pod's address, which no certificate names. */}}
{{- $_ := set $endpoint "tlsConfig" (dict "ca" $ca "serverName" (include "ringlog.domain" $)) }}
{{- end }}
{{- end }}
{{- range $field, $value := $monitor.endpoint }}
{{- $_ := set $endpoint $field $value }}
{{- end }}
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
