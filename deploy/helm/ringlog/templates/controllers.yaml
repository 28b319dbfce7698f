{{- if (.Values.controllers).enabled }}
{{- $own := .Values.controllers }}
{{- $name := include "ringlog.controllerName" . }}
{{- $small := dict "cpu" 1 "memory" "1Gi" }}
{{- $values := deepCopy .Values }}
{{- $_ := set $values "resources" ($own.resources | default (dict "requests" $small "limits" $small)) }}
{{- $_ := set $values "nodeSelector" ($own.nodeSelector | default dict) }}
{{- $_ := set $values "tolerations" ($own.tolerations | default list) }}
{{- $_ := set $values "affinity" ($own.affinity | default dict) }}
{{- $_ := set $values "external" dict }}
{{- $controller := dict "IsController" true "Values" $values "Release" .Release "Chart" .Chart -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" $controller | nindent 4 }}
data:
  server.properties: | {{- include "ringlog.properties" $controller | trim | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" $controller | nindent 4 }}
spec:
  clusterIP: None
  # The voters must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "ringlog.selector" $controller | nindent 4 }}
  ports:
    - {name: control, port: 9093}
    - {name: admin, port: 9644}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" $controller | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "ringlog.selector" $controller | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" $controller | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.voters }}
  # The first voter is not ready before the others run.
  podManagementPolicy: Parallel
  updateStrategy: {{- include "ringlog.updateStrategy" . | nindent 4 }}
  selector:
    matchLabels: {{- include "ringlog.selector" $controller | nindent 6 }}
  template: {{- include "ringlog.pod" $controller | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with ($own.storage).className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ ($own.storage).size | default "10Gi" | quote }}
{{- end }}
