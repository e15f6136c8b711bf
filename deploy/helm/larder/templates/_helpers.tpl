{{- define "larder.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "larder.selector" -}}
app.kubernetes.io/name: larder
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "larder.labels" -}}
{{- $own := include "larder.selector" . | fromYaml }}
{{- $usual := dict "app.kubernetes.io/version" .Chart.AppVersion "app.kubernetes.io/managed-by" .Release.Service }}
{{- merge $own (.Values.commonLabels | default dict) $usual | toYaml }}
{{- end }}

{{- define "larder.metadata" -}}
name: {{ include "larder.name" . | quote }}
namespace: {{ .Release.Namespace | quote }}
labels: {{- include "larder.labels" . | nindent 2 }}
{{- end }}

{{- /* The text of larder.yaml. An unquoted "off" is false in the YAML of Helm, so a map gets the word back. */}}
{{- define "larder.settings" -}}
{{- $settings := .Values.settings | default dict }}
{{- if kindIs "string" $settings }}
{{- with (fromYaml $settings).Error }}{{ fail (printf "settings is no YAML map: %s" .) }}{{ end }}
{{- $settings }}
{{- else }}
{{- $settings = deepCopy $settings }}
{{- if eq (toString ($settings.tls).mode) "false" }}{{ $_ := set $settings.tls "mode" "off" }}{{ end }}
{{- toYaml $settings }}
{{- end }}
{{- end }}

{{- /* HTTP or HTTPS. */}}
{{- define "larder.scheme" -}}
{{- $settings := include "larder.settings" . | fromYaml }}
{{- has (toString ($settings.tls).mode) (list "off" "false") | ternary "HTTP" "HTTPS" }}
{{- end }}

{{- /* The values of serviceAccount as YAML, with its name filled in. */}}
{{- define "larder.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict }}
{{- $account = kindIs "string" $account | ternary (dict "name" $account) (deepCopy $account) }}
{{- if and $account.create (not $account.name) }}{{ $_ := set $account "name" (include "larder.name" .) }}{{ end }}
{{- toYaml $account }}
{{- end }}
