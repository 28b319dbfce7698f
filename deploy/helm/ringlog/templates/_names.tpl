{{/* The name of all objects. A pod's labels have it with eleven more characters, and may have 63. */}}
{{- define "ringlog.name" -}}
{{- ternary .Release.Name (printf "%s-ringlog" .Release.Name) (contains "ringlog" .Release.Name) | trunc 48 | trimSuffix "-" -}}
{{- end }}

{{/* The name of the headless service. Each pod has its own name below it. */}}
{{- define "ringlog.domain" -}}
{{ include "ringlog.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The name of the service that leads to the ready brokers. */}}
{{- define "ringlog.bootstrapHost" -}}
{{ include "ringlog.name" . }}-bootstrap.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The name of the dedicated controllers' objects, and of their headless service. */}}
{{- define "ringlog.controllerName" -}}
{{ include "ringlog.name" . | trunc 41 | trimSuffix "-" }}-controller
{{- end }}

{{/* controllers.yaml renders this and other templates with IsController. The brokers' selector cannot change, so it must not match. */}}
{{- define "ringlog.selector" -}}
app.kubernetes.io/name: ringlog{{ if .IsController }}-controller{{ end }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the pods of brokers and of controllers. */}}
{{- define "ringlog.nodeSelector" -}}
matchLabels: {app.kubernetes.io/instance: {{ quote .Release.Name }}}
matchExpressions:
  - {key: app.kubernetes.io/name, operator: In, values: [ringlog, ringlog-controller]}
{{- end }}

{{- define "ringlog.labels" -}}
{{ merge (include "ringlog.ownLabels" . | fromYaml) (.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{- define "ringlog.ownLabels" -}}
{{ include "ringlog.selector" . }}
app.kubernetes.io/component: {{ if .IsController }}controller{{ else }}broker{{ end }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/*
After `helm upgrade --reuse-values`, the values that an earlier chart lacked are missing, and have no defaults. So the
templates reach them with parentheses, and repeat each default that is not empty.
*/}}

{{/* A map as JSON, without null values at any depth. Helm 4 keeps the null that removes a default, and Kubernetes reads it as zero. */}}
{{- define "ringlog.withoutNulls" -}}
{{- $kept := dict }}
{{- range $key, $value := . }}
{{- if kindIs "map" $value }}
{{- $_ := set $kept $key (include "ringlog.withoutNulls" $value | fromJson) }}
{{- else if not (kindIs "invalid" $value) }}
{{- $_ := set $kept $key $value }}
{{- end }}
{{- end }}
{{- toJson $kept }}
{{- end }}

{{/* In maintenance, only the pods that the operator deletes may stop. */}}
{{- define "ringlog.updateStrategy" -}}
{{- if or .Values.maintenance (eq "OnDelete" (toString .Values.updateStrategy)) -}}
type: OnDelete
{{- else -}}
type: RollingUpdate
# Without a partition, a pod that is deleted before its turn would return with the old template.
rollingUpdate: {partition: 0}
{{- end }}
{{- end }}

{{/* Empty: the default account of the namespace. */}}
{{- define "ringlog.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (ternary (include "ringlog.name" .) "" (not (empty (.Values.serviceAccount).create))) }}
{{- end }}

{{/* The type of the services for clients outside of Kubernetes. Empty: there are none. */}}
{{- define "ringlog.externalType" -}}
{{- with .Values.external }}
{{- if eq "NodePort" (toString .type) }}NodePort{{ else if .domain }}LoadBalancer{{ end }}
{{- end }}
{{- end }}

{{/* Not empty unless external.bootstrapService is false. */}}
{{- define "ringlog.hasExternalBootstrap" -}}
{{- if ne "false" (toString .Values.external.bootstrapService) }}true{{ end }}
{{- end }}

{{- define "ringlog.firstNodePort" -}}
{{ .Values.external.firstNodePort | default 30094 | int }}
{{- end }}

{{/* The address that a broker advertises to those clients. Kubernetes replaces $(...), and the broker ${...}. */}}
{{- define "ringlog.externalAddress" -}}
{{- $host := ternary "$(HOST_IP)" (printf "$(POD_NAME).%s" .Values.external.domain) (empty .Values.external.domain) }}
{{- if eq (include "ringlog.externalType" .) "NodePort" }}
{{- .Values.external.host | default $host }}:${ports:/mnt/shared/config/node-ports.properties:$(KAFKA_NODE_ID)}
{{- else }}
{{- $host }}:9094
{{- end }}
{{- end }}

{{/* Not empty if the chart installs the admission policy. Kubernetes has such policies from 1.30 on. */}}
{{- define "ringlog.hasUpdatePolicy" -}}
{{- if and .Values.admissionPolicy (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}true{{ end }}
{{- end }}

{{/* Not empty for the image of 0.3.0. It can run no script: neither the decommission job, nor the checks of the zone and of a stop. */}}
{{- define "ringlog.hasImageWithoutShell" -}}
{{- if eq "0.3.0" (toString .Values.image.tag) }}true{{ end }}
{{- end }}

{{/* Not empty unless decommission.enabled is false. */}}
{{- define "ringlog.wantsDecommission" -}}
{{- if ne "false" (toString (.Values.decommission).enabled) }}true{{ end }}
{{- end }}
