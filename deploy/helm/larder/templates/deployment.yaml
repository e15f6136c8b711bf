{{- $settings := fromYaml .Values.settings }}
{{- $bucket := dig "s3" "bucket" "" $settings }}
{{- if gt (int .Values.replicas) 1 }}
{{- if not (dig "redis" "url" "" $settings) }}
{{- fail "several replicas need Redis: set redis.url in the settings, or replicas=1" }}
{{- else if not (or $bucket (eq .Values.volume.accessMode "ReadWriteMany")) }}
{{- fail "several replicas need shared storage: set s3.bucket in the settings, or volume.accessMode=ReadWriteMany" }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "larder.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  {{- if eq (int .Values.replicas) 1 }}
  strategy: { type: Recreate } # the volume may be for one machine only
  {{- end }}
  selector:
    matchLabels: {{- include "larder.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "larder.labels" . | nindent 8 }}
      annotations:
        checksum/settings: {{ sha256sum .Values.settings }} # new settings restart it
    spec:
      terminationGracePeriodSeconds: 360 # clients may finish their downloads
      automountServiceAccountToken: false
      {{- with .Values.serviceAccount }}
      serviceAccountName: {{ . }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: larder
          image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
          env:
            - { name: LARDER_CONFIG, value: /etc/larder/larder.yaml }
          {{- with .Values.environmentSecret }}
          envFrom:
            - secretRef: { name: {{ . }} }
          {{- end }}
          ports:
            - { name: larder, containerPort: 8443 }
          startupProbe: # the first start after an upgrade reads the whole store
            httpGet: { path: /healthz, port: larder, scheme: {{ include "larder.scheme" . }} }
            periodSeconds: 2
            failureThreshold: 1800
          readinessProbe:
            httpGet: { path: /readyz, port: larder, scheme: {{ include "larder.scheme" . }} }
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, port: larder, scheme: {{ include "larder.scheme" . }} }
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: settings, mountPath: /etc/larder }
            {{- if .Values.filesSecret }}
            - { name: secrets, mountPath: /secrets }
            {{- end }}
      volumes:
        - name: data
          {{- if $bucket }}
          emptyDir: {}
          {{- else }}
          persistentVolumeClaim: { claimName: {{ .Release.Name }} }
          {{- end }}
        - name: settings
          configMap: { name: {{ .Release.Name }} }
        {{- with .Values.filesSecret }}
        - name: secrets
          secret: { secretName: {{ . }} }
        {{- end }}
