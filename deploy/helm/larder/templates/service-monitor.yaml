{{- $monitor := .Values.serviceMonitor }}
{{- if not (kindIs "map" $monitor) }}{{ $monitor = dict "enabled" $monitor }}{{ end }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "larder.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "larder.labels" . | fromYaml) ($monitor.labels | default dict) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "larder.selector" . | nindent 6 }}
  endpoints:
    - port: larder
      scheme: {{ include "larder.scheme" . | lower }}
      tlsConfig: { insecureSkipVerify: true }
      {{- with $monitor.interval }}
      interval: {{ . }}
      {{- end }}
{{- end }}
