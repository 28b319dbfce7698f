{{- $name := include "ringlog.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Brokers must find each other before any of them is ready, and one that catches up may already lead partitions.
  publishNotReadyAddresses: true
  selector: {{- include "ringlog.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: control, port: 9093}
    - {name: admin, port: 9644}
---
# Unlike the service above, this one keeps its address, and leads only to brokers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-bootstrap
  labels: {{- include "ringlog.labels" . | nindent 4 }}
spec:
  selector: {{- include "ringlog.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
{{- if .Values.schemaRegistry }}
---
# Every broker that is ready answers.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-registry
  labels: {{- include "ringlog.labels" . | nindent 4 }}
spec:
  selector: {{- include "ringlog.selector" . | nindent 4 }}
  ports:
    - {name: registry, port: 8081}
{{- end }}
{{- if include "ringlog.externalType" . }}
{{- if include "ringlog.hasExternalBootstrap" . }}
{{- $ready := include "ringlog.selector" . | fromYaml }}
{{- include "ringlog.externalService" (list . (printf "%s-external" $name) $ready .Values.external.bootstrapNodePort) }}
{{- end }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $name . }}
{{- $port := add (include "ringlog.firstNodePort" $) . }}
{{- include "ringlog.externalService" (list $ $pod (dict "statefulset.kubernetes.io/pod-name" $pod) $port) }}
  publishNotReadyAddresses: true
{{- end }}
{{- end }}

{{- /* The arguments are the context, the name, the selector, and the node port if Kubernetes must not choose it. */}}
{{- define "ringlog.externalService" }}
{{- $ := index . 0 }}
{{- $name := index . 1 }}
{{- $type := include "ringlog.externalType" $ }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" $ | nindent 4 }}
  {{- $annotations := deepCopy ($.Values.external.annotations | default dict) }}
  {{- with $.Values.external.domain }}
  {{- $_ := merge $annotations (dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $name .)) }}
  {{- end }}
  annotations: {{ toJson $annotations }}
spec:
  type: {{ $type }}
  {{- with $.Values.external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{ index . 2 | toJson }}
  ports:
    - name: external
      port: 9094
      {{- if and (eq $type "NodePort") (index . 3) }}
      nodePort: {{ index . 3 | int }}
      {{- end }}
{{- end }}
