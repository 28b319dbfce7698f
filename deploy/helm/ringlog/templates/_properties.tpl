{{/* The properties of all brokers. They do not depend on `replicas`, so that a new broker restarts no other. */}}
{{- define "ringlog.properties" -}}
{{- $voters := list }}
{{- range until (int .Values.voters) }}
{{- if ($.Values.controllers).enabled }}
{{- $name := include "ringlog.controllerName" $ }}
{{- $voters = append $voters (printf "900%d@%s-%d.%s.%s.svc.%s:9093" . $name . $name $.Release.Namespace $.Values.clusterDomain) }}
{{- else }}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . (include "ringlog.name" $) . (include "ringlog.domain" $)) }}
{{- end }}
{{- end }}
{{- $protocol := include "ringlog.protocol" . }}
{{- $all := dict
  "ringlog.store" (printf "quorum://%s" (join "," $voters))
  "ringlog.control.listener" ":9093"
  "ringlog.admin.listener" ":9644"
  "ringlog.admin.probes.open" true
  "listeners" (ternary "INTERNAL://:9092" "INTERNAL://:9092,EXTERNAL://:9094" (empty (include "ringlog.externalType" .)))
  "listener.security.protocol.map" (printf "INTERNAL:%s,EXTERNAL:%s" $protocol $protocol)
  "inter.broker.listener.name" "INTERNAL"
  "log.dirs" "/var/lib/kafka/data/log"
}}
{{- /* A topic that is created before all pods have started must wait for them. With one voter, the defaults follow the brokers. */}}
{{- if gt (len $voters) 1 }}
{{- $_ := merge $all (dict "default.replication.factor" (min 3 (len $voters)) "min.insync.replicas" 2) }}
{{- end }}
{{- if .Values.tls.secretName }}
{{- $_ := merge $all (dict
  "ringlog.control.tls" "required"
  "ssl.keystore.type" "PEM"
  "ssl.truststore.type" "PEM"
  "ssl.truststore.location" "/etc/ringlog/trust/ca.crt"
) }}
{{- if .Values.tls.combinedKey }}
{{- $_ := set $all "ssl.keystore.location" (printf "/etc/kafka/secrets/%s" .Values.tls.combinedKey) }}
{{- else }}
{{- $_ := merge $all (dict
  "config.providers" "secrets"
  "config.providers.secrets.class" "org.apache.kafka.common.config.provider.DirectoryConfigProvider"
  "ssl.keystore.key" "${secrets:/etc/kafka/secrets:tls.key}"
  "ssl.keystore.certificate.chain" "${secrets:/etc/kafka/secrets:tls.crt}"
) }}
{{- end }}
{{- end }}
{{- if .Values.login.secretName }}
{{- $_ := merge $all (dict
  "sasl.enabled.mechanisms" "SCRAM-SHA-512"
  "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
  "super.users" "User:${variables:FIRST_USER}"
  "ringlog.first.user" "${variables:FIRST_USER}"
  "ringlog.first.user.password" "${variables:FIRST_PASSWORD}"
) }}
{{- end }}
{{- if (.Values.metrics).secretName }}
{{- $_ := merge $all (dict "ringlog.admin.user" "${variables:METRICS_USER}" "ringlog.admin.password" "${variables:METRICS_PASSWORD}") }}
{{- end }}
{{- if include "ringlog.adminHasTls" . }}
{{- $_ := set $all "ringlog.admin.security.protocol" "SSL" }}
{{- if eq (include "ringlog.setting" (list . "ssl.client.auth")) "required" }}
{{- /* The kubelet's probes have no certificate. The other pages still need the password, or without one a certificate. */}}
{{- $_ := set $all "listener.name.admin.ssl.client.auth" (ternary "requested" "none" (empty (include "ringlog.adminHasUser" .))) }}
{{- end }}
{{- end }}
{{- if or .Values.login.secretName (.Values.metrics).secretName }}
{{- $_ := set $all "config.providers.variables.class" "org.apache.kafka.common.config.provider.EnvVarConfigProvider" }}
{{- $_ := set $all "config.providers" (list "variables" (get $all "config.providers") | compact | join ",") }}
{{- end }}
{{- if eq (include "ringlog.externalType" .) "NodePort" }}
{{- $_ := set $all "config.providers.ports.class" "org.apache.kafka.common.config.provider.FileConfigProvider" }}
{{- $_ := set $all "config.providers" (list "ports" (get $all "config.providers") | compact | join ",") }}
{{- end }}
{{- if .Values.schemaRegistry }}
{{- $_ := merge $all (dict
  "ringlog.schema.registry" true
  "ringlog.schema.registry.listen" ":8081"
  "ringlog.schema.registry.security.protocol" (ternary "PLAINTEXT" "SSL" (empty .Values.tls.secretName))
  "ringlog.schema.registry.hosts" (printf "%s-registry.%s,%s-registry.%s.svc.%s" (include "ringlog.name" .) .Release.Namespace (include "ringlog.name" .) .Release.Namespace .Values.clusterDomain)
) }}
{{- end }}
{{- if (.Values.zones).enabled }}
{{- $_ := set $all "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector" }}
{{- end }}
{{- range $name, $value := .Values.config }}
{{- if eq $name "config.providers" }}
{{- /* The properties above need the chart's providers. */}}
{{- $value = printf "%s,%s" (get $all $name) $value | nospace | splitList "," | compact | uniq | join "," }}
{{- else if and (eq $name "ringlog.balance") (kindIs "bool" $value) }}
{{- /* YAML reads `on` and `off` without quotes as booleans. */}}
{{- $value = ternary "on" "off" $value }}
{{- end }}
{{- $_ := set $all $name $value }}
{{- end }}
{{- if .IsController }}
{{- $all = set (omit $all "listeners" "advertised.listeners" "inter.broker.listener.name") "process.roles" "controller" }}
{{- else if (.Values.controllers).enabled }}
{{- $_ := set $all "process.roles" "broker" }}
{{- end }}
{{- range $name, $value := $all }}
{{- /* Without toJson, a million would be written as 1e+06. */}}
{{ $name }}={{ ternary (toString $value) (toJson $value) (kindIs "string" $value) | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}

{{- define "ringlog.protocol" -}}
{{ ternary "" "SASL_" (empty .Values.login.secretName) }}{{ ternary "PLAINTEXT" "SSL" (empty .Values.tls.secretName) }}
{{- end }}

{{/* The operator's value of a property, from `env` or `config`. The arguments are the context and the name. Empty: there is none. */}}
{{- define "ringlog.setting" -}}
{{- $ := first . }}
{{- $name := last . }}
{{- $value := get ($.Values.config | default dict) $name }}
{{- range $.Values.env }}
{{- if eq .name (printf "KAFKA_%s" (replace "." "_" $name | upper)) }}
{{- $value = .value | default "unknown" }}
{{- end }}
{{- end }}
{{- $value }}
{{- end }}

{{/* Not empty if the admin port has a password. */}}
{{- define "ringlog.adminHasUser" -}}
{{- if or (.Values.metrics).secretName (include "ringlog.setting" (list . "ringlog.admin.user")) }}true{{ end }}
{{- end }}

{{/* Not empty if the admin port has TLS. An encrypted cluster takes no password without it. */}}
{{- define "ringlog.adminHasTls" -}}
{{- $protocol := include "ringlog.setting" (list . "ringlog.admin.security.protocol") }}
{{- if or (eq $protocol "SSL") (and (not $protocol) .Values.tls.secretName (include "ringlog.adminHasUser" .)) }}true{{ end }}
{{- end }}

{{/* Not empty if clients outside of Kubernetes need a password, a token or a certificate. */}}
{{- define "ringlog.externalHasLogin" -}}
{{- $protocol := include "ringlog.protocol" . }}
{{- range include "ringlog.setting" (list . "listener.security.protocol.map") | nospace | upper | splitList "," }}
{{- if hasPrefix "EXTERNAL:" . }}{{ $protocol = trimPrefix "EXTERNAL:" . }}{{ end }}
{{- end }}
{{- $ofAll := include "ringlog.setting" (list . "ssl.client.auth") }}
{{- $clientAuth := include "ringlog.setting" (list . "listener.name.external.ssl.client.auth") | default $ofAll }}
{{- if or (hasPrefix "SASL_" $protocol) (and (eq $protocol "SSL") (eq $clientAuth "required")) }}true{{ end }}
{{- end }}

{{/* The profile of the commands in a pod. A broker's own name resolves without the name server. */}}
{{- define "ringlog.profile" -}}
{{- $domain := include "ringlog.domain" . -}}
bootstrap.servers={{ if not .IsController }}${variables:POD_NAME}.{{ $domain }}:9092,{{ end }}{{ $domain }}:9092
{{ include "ringlog.clientProperties" . }}
{{- end }}

{{/* The properties of a client in the release. They refer to secrets, and contain none. */}}
{{- define "ringlog.clientProperties" -}}
config.providers=variables
config.providers.variables.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
{{- if or .Values.tls.secretName .Values.login.secretName }}
security.protocol={{ include "ringlog.protocol" . }}
{{- end }}
{{- if .Values.tls.secretName }}
ssl.ca.location=/etc/ringlog/trust/ca.crt
{{- /* The client presents the brokers' certificate only if they ask for one. */}}
{{- with .Values.tls.combinedKey }}
ssl.keystore.type=PEM
ssl.keystore.location=/etc/kafka/secrets/{{ . }}
{{- else }}
ssl.certificate.location=/etc/kafka/secrets/tls.crt
ssl.key.location=/etc/kafka/secrets/tls.key
{{- end }}
{{- end }}
{{- if .Values.login.secretName }}
{{- /* In sasl.jaas.config, a quote or a backslash of the password would need an escape. */}}
sasl.mechanism=SCRAM-SHA-512
sasl.username=${variables:FIRST_USER}
sasl.password=${variables:FIRST_PASSWORD}
{{- end }}
{{- end }}
