{{- include "kuberay-advisor.resolve" . }}
{{- if eq (include "kuberay-advisor.monitorKind" .) "PodMonitoring" }}
{{- /* Google's Managed Service for Prometheus. A PodMonitoring sees only its own namespace, and its name becomes the job. */}}
{{- $parts := (include "kuberay-advisor.scraped" . | fromYaml).parts }}
{{- if include "kuberay-advisor.monitorsOperator" . }}
{{- $name := printf "%s-metrics" (.Values.operator.name | trunc 55 | trimSuffix "-") }}
{{- $selector := include "kuberay-advisor.operatorLabels" . | fromYaml }}
{{- $parts = append $parts (dict "name" $name "component" "" "port" .Values.operator.metricsPortName "namespace" (include "kuberay-advisor.operatorNamespace" .) "selector" $selector) }}
{{- end }}
{{- $values := .Values.podMonitor }}
{{- range $parts }}
---
apiVersion: monitoring.googleapis.com/v1
kind: PodMonitoring
metadata:
  name: {{ .name | default (include "kuberay-advisor.componentName" (list $ .component)) }}
  namespace: {{ .namespace }}
  {{- include "kuberay-advisor.monitorMetadata" (dict "root" $ "component" .component "values" $values) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- toYaml .selector | nindent 6 }}
  endpoints:
    - port: {{ .port }}
      path: /metrics
      interval: {{ $values.interval | default "30s" }}
      {{- with $values.scrapeTimeout }}
      timeout: {{ . }}
      {{- end }}
      {{- if .login }}
      authorization:
        type: Bearer
        credentials:
          secret:
            name: {{ $.Values.serve.login.existingSecret }}
            key: {{ $.Values.serve.login.key }}
      {{- end }}
      {{- with $values.metricRelabelings }}
      metricRelabeling:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
