{{/* The probes of the broker's container, and its check before a stop. */}}
{{- define "ringlog.lifecycle" -}}
{{- $scheme := ternary "" ", scheme: HTTPS" (empty (include "ringlog.adminHasTls" .)) -}}
# Rolling updates and the disruption budget wait for this probe before they stop the next broker.
readinessProbe:
  httpGet: {path: /in-sync, port: admin{{ $scheme }}}
  initialDelaySeconds: {{ include "ringlog.readinessDelay" . }}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 2
{{- if .Values.maintenance }}
command: [bash, -c, 'trap exit TERM; echo "No broker runs in this pod: maintenance is true."; while :; do sleep 3600 & wait; done']
{{- else }}
# The admin port is open during a recovery, however long that takes.
startupProbe:
  tcpSocket: {port: admin}
  periodSeconds: 2
  failureThreshold: 150
# The kernel accepts connections for a frozen process, so only an answer proves anything.
livenessProbe:
  {{- if regexMatch "^0\\.[3-6]\\." (toString .Values.image.tag) }}
  tcpSocket: {port: admin} # the /health of these versions also fails for an offline partition
  {{- else }}
  httpGet: {path: "/health?exclude=partitions", port: admin{{ $scheme }}}
  {{- end }}
  periodSeconds: 10
  timeoutSeconds: 10
  failureThreshold: 6
  terminationGracePeriodSeconds: 15
{{- if not (include "ringlog.hasImageWithoutShell" .) }}
lifecycle:
  preStop:
    exec:
      command:
        - bash
        - -c
        - |
          # Kubernetes may stop this pod while another one is down. The last minute of the grace period is for the stop itself.
          allowed_at=0 last_answer=0
          while ((SECONDS < 240)); do
            said=$(ringlog cluster may-stop "$KAFKA_NODE_ID" --timeout-ms 10000
            {{- if (.Values.decommission).clientSecretName }} --command-config /etc/ringlog/client/client.properties -b {{ include "ringlog.domain" . }}{{ end }} 2>&1)
            code=$?
            [[ $said == "$logged" ]] || echo "$said" > /proc/1/fd/2
            logged=$said
            case $code in
              # A pod that has just returned needs the same time as in an update.
              3) last_answer=$SECONDS allowed_at=$((SECONDS + {{ include "ringlog.readinessDelay" . }})) ;;
              # An election ends soon. A cluster that is down must not hold up its own repair.
              1) ((SECONDS < last_answer + 30)) || exit 0 ;;
              *) last_answer=$SECONDS; ((SECONDS < allowed_at)) || exit 0 ;;
            esac
            # Without the service, the release is being uninstalled.
            timeout 2 bash -c ': < /dev/tcp/{{ include "ringlog.bootstrapHost" . }}/9092' 2>&1 | grep -q 'not known' && exit 0
            sleep 2
          done
{{- end }}
{{- end }}
{{- end }}

{{/* A release with one voter mostly has one broker, so no other pod could use the time. */}}
{{- define "ringlog.readinessDelay" -}}
{{- if kindIs "invalid" .Values.readinessDelaySeconds }}{{ ternary 35 0 (gt (int .Values.voters) 1) }}
{{- else }}{{ int .Values.readinessDelaySeconds }}
{{- end }}
{{- end }}
