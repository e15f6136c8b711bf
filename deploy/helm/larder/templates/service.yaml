{{- $service := .Values.service | default dict }}
apiVersion: v1
kind: Service
metadata: {{- include "larder.metadata" . | nindent 2 }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.serviceType | default $service.type | default "ClusterIP" }}
  {{- with $service.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector: {{- include "larder.selector" . | nindent 4 }}
  ports:
    - name: larder
      port: {{ $service.port | default (eq (include "larder.scheme" .) "HTTP" | ternary 80 443) }}
      targetPort: larder
