apiVersion: v1
kind: ConfigMap
metadata: {{- include "larder.metadata" . | nindent 2 }}
data:
  larder.yaml: {{ include "larder.settings" . | toYaml | nindent 4 }}
