{{- $name := include "ringlog.name" . }}
{{- $voters := toString .Values.voters }}
{{- if lt (int .Values.replicas) (int $voters) }}
{{- fail (printf "replicas is %v, but must be at least voters, which is %s" .Values.replicas $voters) }}
{{- end }}
{{- $founders := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "ringlog/voters" $voters }}
{{- if ne $founders $voters }}
{{- fail (printf "voters must stay %s: it names the first voters, and `ringlog cluster add-voter` adds others" $founders) }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
  annotations:
    ringlog/voters: {{ quote $voters }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # The first voter is not ready before the others run. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels: {{- include "ringlog.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ringlog.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "ringlog.properties" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 300
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        # Otherwise each start would first change the group of every file.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {{ toJson .Values.seccompProfile }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
      topologySpreadConstraints:
        {{- range .Values.spreadOver }}
        - topologyKey: {{ quote . }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # A tainted node, such as one of the control plane, would count as a place without a broker.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- include "ringlog.selector" $ | nindent 14 }}
        {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      containers:
        - name: ringlog
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: KAFKA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: INTERNAL://$(POD_NAME).{{ include "ringlog.domain" . }}:9092{{ with .Values.external.domain }},EXTERNAL://$(POD_NAME).{{ . }}:9094{{ end }}
            - name: KAFKA_RINGLOG_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ .Values.clusterSecretName | default (printf "%s-cluster" $name) | quote }}, key: secret}}
            {{- with .Values.login.secretName }}
            - name: FIRST_USER
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
            - name: FIRST_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}
            {{- end }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: control, containerPort: 9093}
            - {name: admin, containerPort: 9644}
            {{- if .Values.schemaRegistry }}
            - {name: registry, containerPort: 8081}
            {{- end }}
            {{- if .Values.external.domain }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # The admin port is open during a recovery, however long that takes.
          startupProbe:
            tcpSocket: {port: admin}
            periodSeconds: 2
            failureThreshold: 150
          # /health would restart a broker for one offline partition.
          livenessProbe:
            tcpSocket: {port: admin}
            periodSeconds: 10
            failureThreshold: 6
          # Rolling updates and the disruption budget wait for this probe before they stop the next broker.
          readinessProbe:
            httpGet: {path: /in-sync, port: admin}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: config, mountPath: /mnt/shared/config, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.storage.size }}
