{{/* The name of all objects. A pod's labels have it with eleven more characters, and may have 63. */}}
{{- define "ringlog.name" -}}
{{- ternary .Release.Name (printf "%s-ringlog" .Release.Name) (contains "ringlog" .Release.Name) | trunc 48 | trimSuffix "-" -}}
{{- end }}

{{/* The name of the headless service. Each pod has its own name below it. */}}
{{- define "ringlog.domain" -}}
{{ include "ringlog.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "ringlog.selector" -}}
app.kubernetes.io/name: ringlog
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "ringlog.labels" -}}
{{ include "ringlog.selector" . }}
app.kubernetes.io/component: broker
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}
