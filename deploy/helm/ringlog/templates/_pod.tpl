{{/* The template of the brokers' pods, and of the controllers'. A change of it restarts them. */}}
{{- define "ringlog.pod" -}}
{{- $name := include "ringlog.name" . }}
{{- $external := include "ringlog.externalType" . }}
{{- $zones := .Values.zones | default dict }}
{{- $zoneKey := "topology.kubernetes.io/zone" }}
{{- $zoneField := printf "metadata.%ss['%s']" ($zones.source | default "label") $zoneKey }}
{{- $spreadOver := .Values.spreadOver | default list }}
{{- $resources := include "ringlog.withoutNulls" .Values.resources | fromJson }}
{{- $clientSecret := (.Values.decommission).clientSecretName }}
{{- if $zones.enabled }}
{{- $spreadOver = append $spreadOver $zoneKey | uniq }}
{{- end -}}
metadata:
  labels: {{- merge (include "ringlog.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    checksum/config: {{ include "ringlog.properties" . | sha256sum | quote }}
    kubectl.kubernetes.io/default-container: ringlog
    # In the ConfigMap, an upgrade would change it before the pod.
    ringlog/client-properties: {{ include "ringlog.profile" . | quote }}
    ringlog/profile: release
    {{- if eq $external "NodePort" }}
    ringlog/first-node-port: {{ include "ringlog.firstNodePort" . | quote }}
    {{- end }}
    {{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
    {{- if (.Values.metrics).annotations }}
    {{- $_ := merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9644" "prometheus.io/path" "/metrics") }}
    {{- if include "ringlog.adminHasTls" . }}
    {{- $_ := merge $annotations (dict "prometheus.io/scheme" "https") }}
    {{- end }}
    {{- end }}
    {{- with $annotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- with include "ringlog.serviceAccount" . }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 300
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ quote . }}
  {{- end }}
  securityContext: {{ include "ringlog.podSecurityContext" . }}
  nodeSelector: {{ toJson .Values.nodeSelector }}
  tolerations: {{ toJson .Values.tolerations }}
  affinity: {{ include "ringlog.affinity" . }}
  topologySpreadConstraints:
    {{- range $spreadOver }}
    - topologyKey: {{ quote . }}
      maxSkew: 1
      whenUnsatisfiable: {{ and $zones.enabled (eq . $zoneKey) $zones.whenUnsatisfiable | default "DoNotSchedule" }}
      # A tainted node, such as one of the control plane, would count as a place without a broker.
      nodeTaintsPolicy: Honor
      labelSelector:
        matchLabels: {{- include "ringlog.selector" $ | nindent 10 }}
    {{- end }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- if or $zones.enabled .Values.extraInitContainers }}
  initContainers:
  {{- end }}
    {{- with .Values.extraInitContainers }}{{ toYaml . | nindent 4 }}{{ end }}
  {{- if $zones.enabled }}
    # Kubernetes turns a missing label into an empty variable, and the broker would start without its rack.
    - name: zone
      {{- include "ringlog.container" . | nindent 6 }}
      command:
        - bash
        - -c
        - |
          [[ -n $ZONE ]] && exit
          echo "This pod has no {{ $zones.source | default "label" }} {{ $zoneKey }}, which zones.enabled needs for broker.rack." >&2
          echo "Its node must have that label, and Kubernetes 1.35 or a webhook must copy it. Then delete the pod." >&2
          exit 1
      terminationMessagePolicy: FallbackToLogsOnError
      env:
        - name: ZONE
          valueFrom: {fieldRef: {fieldPath: {{ quote $zoneField }}}}
  {{- end }}
  containers:
    - name: ringlog
      {{- include "ringlog.container" . | nindent 6 }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: {{ if .IsController }}POD_INDEX{{ else }}KAFKA_NODE_ID{{ end }}
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
        {{- if $zones.enabled }}
        - name: KAFKA_BROKER_RACK
          valueFrom: {fieldRef: {fieldPath: {{ quote $zoneField }}}}
        {{- end }}
        {{- if eq $external "NodePort" }}
        - name: HOST_IP
          valueFrom: {fieldRef: {fieldPath: status.hostIP}}
        - name: NODE_NAME
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        {{- end }}
        {{- if .IsController }}
        - name: KAFKA_NODE_ID
          value: 900$(POD_INDEX)
        {{- else }}
        - name: KAFKA_ADVERTISED_LISTENERS
          value: INTERNAL://$(POD_NAME).{{ include "ringlog.domain" . }}:9092{{ if $external }},EXTERNAL://{{ include "ringlog.externalAddress" . }}{{ end }}
        {{- end }}
        {{- if and ($resources.requests).cpu (not ($resources.limits).cpu) (not (hasKey (.Values.config | default dict) "ringlog.shards.max")) }}
        # Otherwise the broker would start a shard for each core of its node. Kubernetes rounds the request up.
        - name: KAFKA_RINGLOG_SHARDS_MAX
          valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: "1"}}
        {{- end }}
        # The profile in use is there. Unlike RINGLOG_PROFILE, it does not apply to a command that names another address.
        - name: XDG_CONFIG_HOME
          value: /etc/ringlog/profiles
        - name: KAFKA_RINGLOG_CLUSTER_SECRET
          valueFrom: {secretKeyRef: {name: {{ .Values.clusterSecretName | default (printf "%s-cluster" $name) | quote }}, key: secret}}
        {{- with .Values.login.secretName }}
        - name: FIRST_USER
          valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
        - name: FIRST_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}
        {{- end }}
        {{- with (.Values.metrics).secretName }}
        - name: METRICS_USER
          valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
        - name: METRICS_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}
        {{- end }}
        {{- with .Values.env }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      ports:
        {{- if not .IsController }}
        - {name: kafka, containerPort: 9092}
        {{- end }}
        - {name: control, containerPort: 9093}
        - {name: admin, containerPort: 9644}
        {{- if and .Values.schemaRegistry (not .IsController) }}
        - {name: registry, containerPort: 8081}
        {{- end }}
        {{- if $external }}
        - {name: external, containerPort: 9094}
        {{- end }}
      {{- include "ringlog.lifecycle" . | nindent 6 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/kafka/data}
        - {name: config, mountPath: /mnt/shared/config, readOnly: true}
        - {name: ringlog-profile, mountPath: /etc/ringlog/profiles/ringlog, readOnly: true}
        {{- if $clientSecret }}
        - {name: ringlog-client, mountPath: /etc/ringlog/client, readOnly: true}
        {{- end }}
        {{- if .Values.tls.secretName }}
        - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
        - {name: ringlog-trust, mountPath: /etc/ringlog/trust, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
    {{- with .Values.extraContainers }}{{ toYaml . | nindent 4 }}{{ end }}
  volumes:
    - name: config
      configMap: {name: {{ if .IsController }}{{ include "ringlog.controllerName" . }}{{ else }}{{ $name }}{{ end }}}
    - name: ringlog-profile
      downwardAPI:
        items:
          - {path: release.properties, fieldRef: {fieldPath: "metadata.annotations['ringlog/client-properties']"}}
          - {path: in-use, fieldRef: {fieldPath: "metadata.annotations['ringlog/profile']"}}
    {{- with $clientSecret }}
    - name: ringlog-client
      secret: {secretName: {{ quote . }}, defaultMode: 288, optional: true} # 0440
    {{- end }}
    {{- with .Values.tls.secretName }}
    {{- include "ringlog.tlsVolumes" (dict "name" . "optional" false) | nindent 4 }}
    {{- end }}
    {{- with .Values.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}

{{/* The fields that all containers of the pod share. With smaller resources, an init container could change the pod's QoS class. */}}
{{- define "ringlog.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{ include "ringlog.withoutNulls" .Values.resources }}
{{- $strict := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{ .Values.containerSecurityContext | default $strict | toJson }}
{{- end }}

{{- define "ringlog.podSecurityContext" -}}
{{- $ids := dict "runAsNonRoot" true "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000 }}
{{- /* Without OnRootMismatch, each start would first change the group of every file. */}}
{{- $always := dict "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" .Values.seccompProfile }}
{{- merge (.Values.podSecurityContext | default $ids | deepCopy) $always | toJson }}
{{- end }}

{{/* The spread over the nodes counts all brokers alike, so two voters could share a node while other brokers have one each. */}}
{{- define "ringlog.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- if and (gt (int .Values.voters) 1) (or .IsController (not (.Values.controllers).enabled)) }}
{{- $isVoter := dict "key" "apps.kubernetes.io/pod-index" "operator" "In" "values" (until (int .Values.voters) | toStrings) }}
{{- $voters := dict "matchLabels" (include "ringlog.selector" . | fromYaml) "matchExpressions" (list $isVoter) }}
{{- $apart := dict "weight" 100 "podAffinityTerm" (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $voters) }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $key := "preferredDuringSchedulingIgnoredDuringExecution" }}
{{- $_ := set $affinity "podAntiAffinity" (set $anti $key (append (get $anti $key | default list) $apart)) }}
{{- end }}
{{- toJson $affinity }}
{{- end }}

{{/* A Secret may lack ca.crt. The second volume then has tls.crt in its place; a later source replaces the file of an earlier one. */}}
{{- define "ringlog.tlsVolumes" -}}
- name: tls
  secret: {secretName: {{ quote .name }}, defaultMode: 288, optional: {{ .optional }}} # 0440
- name: ringlog-trust
  projected:
    defaultMode: 288
    sources:
      - secret: {name: {{ quote .name }}, optional: true, items: [{key: tls.crt, path: ca.crt}]}
      - secret: {name: {{ quote .name }}, optional: true}
{{- end }}
