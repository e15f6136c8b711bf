{{- if .Values.ingress.enabled }}
{{- $url := (include "larder.settings" . | fromYaml).publicUrl }}
{{- if or (not $url) (eq (include "larder.scheme" .) "HTTPS") }}
{{- fail "the ingress needs publicUrl and tls.mode: off in the settings" }}
{{- else if contains "${" $url }}
{{- fail "the ingress takes its host from publicUrl, so write that setting without a variable" }}
{{- else if and (trimAll "/" (urlParse $url).path) (not .Values.ingress.path) }}
{{- fail "publicUrl has a path: set ingress.path, and ingress.annotations that make your controller remove the path from requests" }}
{{- end }}
{{- $host := (urlParse $url).hostname }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{- include "larder.metadata" . | nindent 2 }}
  {{- with .Values.ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - { hosts: [{{ $host }}], secretName: {{ quote . }} }
  {{- end }}
  rules:
    - host: {{ $host }}
      http:
        paths:
          - path: {{ .Values.ingress.path | default "/" | quote }}
            pathType: {{ .Values.ingress.pathType | default "Prefix" }}
            backend: { service: { name: {{ include "larder.name" . | quote }}, port: { name: larder } } }
{{- end }}
