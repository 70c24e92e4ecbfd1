{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.serviceMonitor }}
{{- if .enabled }}
{{- $values := . }}
{{- range (include "kuberay-advisor.scraped" $ | fromYaml).parts }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "kuberay-advisor.componentName" (list $ .component) }}
  namespace: {{ default .namespace $values.namespace }}
  {{- include "kuberay-advisor.monitorMetadata" (dict "root" $ "component" .component "values" $values) | nindent 2 }}
spec:
  {{- with $values.jobLabel }}
  jobLabel: {{ . }}
  {{- end }}
  {{- with $values.targetLabels }}
  targetLabels:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with include "kuberay-advisor.limits" $values | trim }}
  {{- . | nindent 2 }}
  {{- end }}
  namespaceSelector:
    matchNames:
      - {{ .namespace }}
  selector:
    matchLabels:
      {{- include "kuberay-advisor.selectorLabels" (list $ .component) | nindent 6 }}
  endpoints:
    {{- include "kuberay-advisor.endpoint" (dict "root" $ "values" $values "part" .) | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
