{{- if and (include "ringlog.wantsDecommission" .) (not (include "ringlog.hasImageWithoutShell" .)) }}
{{- $name := include "ringlog.name" . }}
{{- $job := printf "%s-decommission" $name }}
{{- $values := .Values.decommission | default dict }}
{{- $pod := (include "ringlog.pod" . | fromYaml).spec }}
{{- $broker := first $pod.containers }}
{{- $replicas := int .Values.replicas }}

{{- /* The numbers of brokers before this upgrade. They are 0 if unknown, as under `helm template` and Argo CD. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- $recorded := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "replicas" 0 | int }}
{{- $isSameSize := eq (without (list $running $recorded) 0 | uniq | join ",") (toString $replicas) }}
{{- /* A job that still exists belongs to a scale-down that has failed. Its orders may have to be cancelled. */}}
{{- $needsNoJob := and $isSameSize (not (lookup "batch/v1" "Job" .Release.Namespace $job)) -}}

# Empties the brokers from `replicas` on, before their pods are removed. If it fails, Helm changes nothing.
#
# A rollback runs the job that its target revision has stored, and Argo CD runs it before every sync, including the first.
# So the job finds out by itself whether brokers are being removed, and it starts without any other object of the release.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}
  labels: {{- merge (dict "app.kubernetes.io/component" "decommission") (include "ringlog.labels" . | fromYaml) | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: {{ ternary "pre-rollback" "pre-upgrade,pre-rollback" $needsNoJob }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # A second attempt would repeat an order that an operator has just cancelled. An eviction is not a failure.
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  template:
    metadata:
      # The pod shares no label with the brokers, so that their services, budgets, monitors and anti-affinities ignore it.
      labels: {{- merge (dict "app.kubernetes.io/name" "ringlog-decommission") ($values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- $annotations := deepCopy ($values.podAnnotations | default dict) }}
      {{- if not $values.clientSecretName }}
      {{- $_ := set $annotations "ringlog/client-properties" (include "ringlog.clientProperties" .) }}
      {{- end }}
      annotations: {{- toYaml $annotations | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- /* An account that the chart creates may not exist yet. */}}
      {{- if and $pod.serviceAccountName (not (.Values.serviceAccount).create) }}
      serviceAccountName: {{ quote $pod.serviceAccountName }}
      {{- end }}
      # The controller does the work, so the pod has nothing to finish.
      terminationGracePeriodSeconds: 1
      {{- pick $pod "automountServiceAccountToken" "enableServiceLinks" "securityContext" "imagePullSecrets" | toYaml | nindent 6 }}
      {{- pick $pod "nodeSelector" "tolerations" "priorityClassName" | toYaml | nindent 6 }}
      affinity: {{ pick ($pod.affinity | default dict) "nodeAffinity" | toJson }}
      containers:
        - name: decommission
          {{- pick $broker "image" "imagePullPolicy" "securityContext" | toYaml | nindent 10 }}
          {{- $small := dict "requests" (dict "cpu" "100m" "memory" "128Mi") "limits" (dict "cpu" "500m" "memory" "512Mi") }}
          resources: {{ $values.resources | default $small | toJson }}
          command:
            - bash
            - -c
            - |
              decommission() {
                ringlog cluster decommission --from {{ $replicas }} --bootstrap {{ include "ringlog.domain" . }}:9092 \
                  --command-config /etc/ringlog/client/client.properties "$@"
              }
              removes_brokers() {
                {{- if and (gt $running $replicas) (le $recorded $replicas) }}
                true # The stateful set had {{ $running }} replicas when this revision was made.
                {{- else }}
                # A hook sees the ConfigMap of the running revision. That lacks the number after a chart of 0.3.0, and
                # `kubectl scale` does not update it. Then the first pod that would be removed answers on its admin port.
                [[ -e /mnt/shared/config/replicas && $(< /mnt/shared/config/replicas) -gt {{ $replicas }} ]] ||
                  timeout 5 bash -c ': </dev/tcp/{{ $name }}-{{ $replicas }}.{{ include "ringlog.domain" . }}/9644' 2>/dev/null
                {{- end }}
              }
              if [[ ! -e /mnt/shared/config/server.properties ]]; then
                echo "The release is not installed yet."
              elif removes_brokers; then
                decommission --wait && exit
                echo "All pods stay. Remove the cause above, and repeat the upgrade. To keep the brokers, upgrade with the former replicas." >&2
                exit 1
              else
                # This cancels the orders of an earlier scale-down for the brokers that stay.
                # It may fail, because a broken cluster must not block its own repair.
                decommission --timeout-ms 10000 || echo "The upgrade continues, because it removes no broker."
              fi
          {{- with .Values.login.secretName }}
          env:
            - name: FIRST_USER
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username, optional: true}}
            - name: FIRST_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password, optional: true}}
          {{- end }}
          volumeMounts:
            - {name: config, mountPath: /mnt/shared/config, readOnly: true}
            - {name: client, mountPath: /etc/ringlog/client, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
            - {name: ringlog-trust, mountPath: /etc/ringlog/trust, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}, optional: true}
        - name: client
          {{- with $values.clientSecretName }}
          secret: {secretName: {{ quote . }}, defaultMode: 288, optional: true} # 0440
          {{- else }}
          downwardAPI:
            items:
              - {path: client.properties, fieldRef: {fieldPath: "metadata.annotations['ringlog/client-properties']"}}
          {{- end }}
        {{- with .Values.tls.secretName }}
        {{- include "ringlog.tlsVolumes" (dict "name" . "optional" true) | nindent 8 }}
        {{- end }}
{{- end }}
