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
{{- if .Values.schemaRegistry }}
---
# Every broker answers. Unlike the service above, this one leads only to those that are ready.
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
{{- with $type := include "ringlog.externalType" . }}
{{- range until (int $.Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ . }}
  labels: {{- include "ringlog.labels" $ | nindent 4 }}
  {{- $annotations := deepCopy ($.Values.external.annotations | default dict) }}
  {{- if $.Values.external.domain }}
  {{- $_ := merge $annotations (dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s-%d.%s" $name . $.Values.external.domain)) }}
  {{- end }}
  annotations: {{ toJson $annotations }}
spec:
  type: {{ $type }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}
  ports:
    - name: external
      port: 9094
      {{- if eq $type "NodePort" }}
      nodePort: {{ add (include "ringlog.firstNodePort" $) . }}
      {{- end }}
{{- end }}
{{- end }}
