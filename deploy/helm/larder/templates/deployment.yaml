{{- $text := include "larder.settings" . }}
{{- $settings := fromYaml $text }}
{{- $bucket := ($settings.s3).bucket }}
{{- $account := include "larder.serviceAccount" . | fromYaml }}
{{- $scheme := include "larder.scheme" . }}
{{- if not (hasKey .Values "service") }}
{{- fail "--reuse-values would drop the security settings of this chart: use --reset-then-reuse-values, or name your values again" }}
{{- end }}
{{- if gt (int .Values.replicas) 1 }}
{{- if not ($settings.redis).url }}
{{- fail "several replicas need Redis: set redis.url in the settings, or replicas=1" }}
{{- else if not (or $bucket (eq .Values.volume.accessMode "ReadWriteMany")) }}
{{- fail "several replicas need shared storage: set s3.bucket in the settings, or volume.accessMode=ReadWriteMany" }}
{{- else if and $bucket .Values.volume.existingClaim }}
{{- fail "with a bucket, each replica needs a /data of its own: remove volume.existingClaim" }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "larder.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  {{- if eq (int .Values.replicas) 1 }}
  strategy: { type: Recreate } # the volume may be for one machine only
  {{- end }}
  selector:
    matchLabels: {{- include "larder.selector" . | nindent 6 }}
  template:
    metadata:
      {{- $labels := merge (include "larder.selector" . | fromYaml) (.Values.podLabels | default dict) }}
      labels: {{- include "larder.labels" . | fromYaml | merge $labels | toYaml | nindent 8 }}
      annotations:
        checksum/settings: {{ sha256sum $text }} # new settings restart it
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: 360 # clients may finish their downloads
      {{- if kindIs "bool" $account.automount }}
      automountServiceAccountToken: {{ $account.automount }}
      {{- else }}
      automountServiceAccountToken: {{ toJson $settings | contains "/run/secrets/kubernetes.io/serviceaccount/" }}
      {{- end }}
      {{- with $account.name }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- range $name := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" }}
      {{- with get $.Values $name }}
      {{ $name }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      containers:
        - name: larder
          {{- with .Values.image }}
          {{- if .digest }}
          image: {{ .repository }}@{{ .digest }}
          {{- else }}
          image: {{ .repository }}:{{ .tag | default $.Chart.AppVersion | toJson | trimAll "\"" }}
          {{- end }}
          {{- with .pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          {{- end }}
          {{- if .Values.filesSecret }}
          workingDir: /secrets
          {{- end }}
          env:
            - { name: LARDER_CONFIG, value: /etc/larder/larder.yaml }
            {{- with .Values.storeId }}
            - { name: LARDER_STORE_ID, value: {{ quote . }} }
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- if or .Values.environmentSecret .Values.envFrom }}
          envFrom:
            {{- with .Values.environmentSecret }}
            - secretRef: { name: {{ quote . }} }
            {{- end }}
            {{- with .Values.envFrom }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
          ports:
            - { name: larder, containerPort: 8443 }
          startupProbe: # the first start after an upgrade reads the whole store
            httpGet: { path: /healthz, port: larder, scheme: {{ $scheme }} }
            periodSeconds: 2
            failureThreshold: 1800
          readinessProbe:
            httpGet: { path: /readyz, port: larder, scheme: {{ $scheme }} }
            periodSeconds: 5
            timeoutSeconds: 10 # as long as the CLIs wait
          livenessProbe: # restarts after five minutes without a response, because a restart would make a rush worse
            httpGet: { path: /healthz, port: larder, scheme: {{ $scheme }} }
            periodSeconds: 30
            timeoutSeconds: 30
            failureThreshold: 10
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: settings, mountPath: /etc/larder }
            {{- if .Values.filesSecret }}
            - { name: secrets, mountPath: /secrets }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: data
          {{- if and $bucket (not .Values.volume.existingClaim) }}
          emptyDir: {}
          {{- else }}
          persistentVolumeClaim: { claimName: {{ .Values.volume.existingClaim | default (include "larder.name" .) | quote }} }
          {{- end }}
        - name: settings
          configMap: { name: {{ include "larder.name" . | quote }} }
        {{- with .Values.filesSecret }}
        - name: secrets
          secret: { secretName: {{ quote . }} }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
