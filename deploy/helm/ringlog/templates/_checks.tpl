{{/* Rejects values that contradict each other. The schema checks each value by itself. */}}
{{- define "ringlog.checkValues" -}}
{{- if (.Values.controllers).enabled }}
{{- if lt (int .Values.replicas) (min 3 (int .Values.voters)) }}
{{- fail (printf "replicas is %v, but with %v voters, topics get %v replicas" .Values.replicas .Values.voters (min 3 (int .Values.voters))) }}
{{- end }}
{{- else if lt (int .Values.replicas) (int .Values.voters) }}
{{- fail (printf "replicas is %v, but must be at least voters, which is %v" .Values.replicas .Values.voters) }}
{{- end }}
{{- if and (.Values.serviceAccount).annotations (not (.Values.serviceAccount).create) }}
{{- fail "serviceAccount.annotations needs serviceAccount.create=true: the chart annotates only an account that it creates" }}
{{- end }}
{{- if and .Values.external.host (ne (include "ringlog.externalType" .) "NodePort") }}
{{- fail "external.host needs external.type=NodePort; load balancers get their names from external.domain" }}
{{- end }}
{{- if and .Values.external.loadBalancerSourceRanges (ne (include "ringlog.externalType" .) "LoadBalancer") }}
{{- fail "external.loadBalancerSourceRanges needs load balancers: set external.domain, with external.type=LoadBalancer" }}
{{- end }}
{{- if and (eq (include "ringlog.externalType" .) "LoadBalancer") (not .Values.external.loadBalancerSourceRanges) (not (include "ringlog.externalHasLogin" .)) }}
{{- fail (join "\n" (list
  "external.domain creates load balancers, and everybody who reaches them could read and delete all topics. Set login.secretName,"
  "or name the networks of the clients: --set 'external.loadBalancerSourceRanges={10.0.0.0/8}'. 0.0.0.0/0 admits everybody."
)) }}
{{- end }}
{{- if and (include "ringlog.adminHasTls" .) (eq (include "ringlog.setting" (list . "listener.name.admin.ssl.client.auth")) "required") }}
{{- fail "the kubelet's probes have no certificate: set listener.name.admin.ssl.client.auth to requested. Only the probes then need no login" }}
{{- end }}
{{- if and .Values.external.bootstrapNodePort (ne (include "ringlog.externalType" .) "NodePort") }}
{{- fail "external.bootstrapNodePort needs external.type=NodePort" }}
{{- end }}
{{- if (.Values.zones).enabled }}
{{- include "ringlog.checkZones" . }}
{{- end }}
{{- end }}

{{- define "ringlog.checkZones" -}}
{{- $version := .Capabilities.KubeVersion.Version }}
{{- if and (not .Values.zones.source) (semverCompare "<1.35.0-0" $version) }}
{{- fail (join "\n" (list
  (printf "zones.enabled needs Kubernetes 1.35, which copies the label topology.kubernetes.io/zone from a node to its pods. This is %s." $version)
  "If the feature gate PodTopologyLabelsAdmission or a webhook copies it, set zones.source to label or annotation."
)) }}
{{- end }}
{{- $hasRack := hasKey (.Values.config | default dict) "broker.rack" }}
{{- range .Values.env }}
{{- $hasRack = or $hasRack (eq .name "KAFKA_BROKER_RACK") }}
{{- end }}
{{- if $hasRack }}
{{- fail "zones.enabled sets broker.rack: remove it from config, and KAFKA_BROKER_RACK from env" }}
{{- end }}
{{- if include "ringlog.hasImageWithoutShell" . }}
{{- fail "zones.enabled needs a newer image than 0.3.0" }}
{{- end }}
{{- end }}

{{/* Rejects an upgrade that would fail half-way or harm the running cluster. `helm template` sees no cluster, and skips this. */}}
{{- define "ringlog.checkUpgrade" -}}
{{- $name := include "ringlog.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- /* The stateful set is missing while the volumes are resized. */}}
{{- $voters := toString .Values.voters }}
{{- $founders := $set | default (lookup "v1" "ConfigMap" .Release.Namespace $name) | dig "metadata" "annotations" "ringlog/voters" $voters }}
{{- if ne $founders $voters }}
{{- fail (printf "voters must stay %s: it names the first voters, and `ringlog cluster add-voter` adds others" $founders) }}
{{- end }}
{{- if lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- $hadControllers := not (empty (lookup "v1" "ConfigMap" .Release.Namespace (include "ringlog.controllerName" .))) }}
{{- if eq $hadControllers (empty (.Values.controllers).enabled) }}
{{- fail (printf "controllers.enabled must stay %v: the chart cannot replace the voters of a running cluster" $hadControllers) }}
{{- end }}
{{- end }}
{{- if $set }}
{{- include "ringlog.checkStorage" (list . $set) }}
{{- if and (gt (int $set.spec.replicas) (int .Values.replicas)) (include "ringlog.wantsDecommission" .) (include "ringlog.hasImageWithoutShell" .) }}
{{- fail (join "\n" (list
  "this upgrade removes brokers, and the image of 0.3.0 cannot decommission them. Upgrade the image first."
  "Or empty them with `ringlog reassign --drain`, and repeat the upgrade with --set decommission.enabled=false."
)) }}
{{- end }}
{{- end }}
{{- $isSamePod := eq (dig "metadata" "annotations" "ringlog/pod-checksum" "" $set) (include "ringlog.pod" . | sha256sum) }}
{{- $wasRolling := eq (dig "spec" "updateStrategy" "type" "" $set) "RollingUpdate" }}
{{- if and .Release.IsUpgrade (contains "RollingUpdate" (include "ringlog.updateStrategy" .)) (not (and $isSamePod $wasRolling)) }}
{{- include "ringlog.checkRestart" (list . $set) }}
{{- end }}
{{- end }}

{{/* Kubernetes lets nobody change the claim template of a stateful set, and does not apply a new one to existing claims. */}}
{{- define "ringlog.checkStorage" -}}
{{- $ := first . }}
{{- $set := last . }}
{{- $claim := (first $set.spec.volumeClaimTemplates).spec }}
{{- if ne ($claim.storageClassName | default "") ($.Values.storage.className | default "") }}
{{- fail (printf "storage.className must stay %q: a volume cannot change its class" ($claim.storageClassName | default "")) }}
{{- end }}
{{- $size := $claim.resources.requests.storage }}
{{- $old := include "ringlog.bytes" $size | int64 }}
{{- $new := include "ringlog.bytes" $.Values.storage.size | int64 }}
{{- if lt $new $old }}
{{- fail (printf "storage.size must be at least %s: a volume cannot shrink" $size) }}
{{- else if gt $new $old }}
{{- $claims := list }}
{{- range until (int $set.spec.replicas) }}
{{- $claims = append $claims (printf "data-%s-%d" $set.metadata.name .) }}
{{- end }}
{{- $kubectl := printf "kubectl --namespace %s" $.Release.Namespace }}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $.Values.storage.size))) | toJson }}
{{- fail (join "\n" (list
  (printf "storage.size changes from %s to %s, which Helm cannot apply. Run these commands, which stop no broker, and repeat the upgrade:" $size $.Values.storage.size)
  (printf "  %s patch pvc %s --patch '%s'" $kubectl (join " " $claims) $patch)
  (printf "  %s delete statefulset %s --cascade=orphan" $kubectl $set.metadata.name)
)) }}
{{- end }}
{{- end }}

{{/* The bytes of a quantity. The API server returns 1024Gi as 1Ti, so the texts cannot be compared. */}}
{{- define "ringlog.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "m" 1e-3 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 }}
{{- $unit := regexFind "[A-Za-z]*$" . }}
{{- mulf (trimSuffix $unit .) (get $units $unit) | ceil | int64 }}
{{- end }}

{{/* For an upgrade that starts a rolling update. */}}
{{- define "ringlog.checkRestart" -}}
{{- $ := first . }}
{{- $set := last . }}
{{- $name := include "ringlog.name" $ }}
{{- $replicas := int $.Values.replicas }}
{{- $ready := list }}
{{- $down := list }}
{{- /* The chart's volume `tls` shows that a pod has TLS, unless an extra volume has that name. */}}
{{- $hasExtraTls := false }}
{{- range $.Values.extraVolumes }}
{{- $hasExtraTls = or $hasExtraTls (eq .name "tls") }}
{{- end }}
{{- range until (min $replicas (dig "spec" "replicas" $replicas $set) | int) }}
{{- $podName := printf "%s-%d" $name . }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list $pod }}
{{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) }}
{{- end }}
{{- if $isReady }}
{{- $ready = append $ready $podName }}
{{- $hasTls := false }}
{{- range $pod.spec.volumes }}
{{- $hasTls = or $hasTls (eq .name "tls") }}
{{- end }}
{{- if and (eq $hasTls (empty $.Values.tls.secretName)) (or (gt $replicas 1) ($.Values.controllers).enabled) (not $hasExtraTls) }}
{{- fail (join "\n" (list
  "tls.secretName switches TLS on or off, and brokers with TLS cannot reach those without. Upgrade with --set updateStrategy=OnDelete, and restart all of them at once:"
  (printf "  kubectl --namespace %s delete pods --wait=false --grace-period=15 --selector 'app.kubernetes.io/instance=%s,app.kubernetes.io/name in (ringlog,ringlog-controller)'" $.Release.Namespace $.Release.Name)
  "When they are ready, upgrade with --set updateStrategy=RollingUpdate."
)) }}
{{- end }}
{{- else if lt (add1 .) $replicas }}
{{- /* The last pod is replaced first, and the update waits for it. So it may be down. */}}
{{- $down = append $down $podName }}
{{- end }}
{{- end }}
{{- if and $ready $down }}
{{- fail (join "\n" (list
  (printf "this upgrade restarts the brokers, and would stop another one while these are not ready: %s. Repeat it when they are ready." (join ", " $down))
  "If they need the upgrade to recover, run it with --set updateStrategy=OnDelete, and replace them first:"
  (printf "  kubectl --namespace %s delete pod --wait=false %s" $.Release.Namespace (join " " $down))
  "When they are ready, upgrade with --set updateStrategy=RollingUpdate."
)) }}
{{- end }}
{{- end }}
