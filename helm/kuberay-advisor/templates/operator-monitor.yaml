{{- include "kuberay-advisor.resolve" . }}
{{- $kind := include "kuberay-advisor.monitorKind" . }}
{{- if and (ne $kind "PodMonitoring") (include "kuberay-advisor.monitorsOperator" .) }}
{{- $namespace := include "kuberay-advisor.operatorNamespace" . }}
{{- $port := .Values.operator.metricsPortName }}
{{- $own := index .Values (untitle $kind) }}
{{- /* As KubeRay's own chart makes it. Its series about objects have a label namespace of their own. */}}
{{- $values := mustMerge (dict "scheme" "http" "honorLabels" true) (pick $own "interval" "scrapeTimeout" "relabelings" "metricRelabelings") }}
{{- with include "kuberay-advisor.secureMetrics" . | fromJson }}
{{- $_ := set $values "scheme" "https" }}
{{- $_ := set $values "tlsConfig" (dict "serverName" .serverName "ca" (dict "configMap" (dict "name" .ca.existingConfigMap "key" .ca.key))) }}
{{- $_ := set $values "authorization" (dict "type" "Bearer" "credentials" (dict "name" .monitorToken.existingSecret "key" .monitorToken.key)) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}
metadata:
  name: {{ include "kuberay-advisor.suffixed" (list . "operator") }}
  namespace: {{ default $namespace $own.namespace }}
  {{- include "kuberay-advisor.monitorMetadata" (dict "root" . "component" "" "values" $own) | nindent 2 }}
spec:
  namespaceSelector:
    matchNames:
      - {{ $namespace }}
  selector:
    matchLabels:
      {{- include "kuberay-advisor.operatorLabels" . | nindent 6 }}
  {{- if eq $kind "ServiceMonitor" }}
  {{- $part := dict "portField" "targetPort" "port" $port }}
  {{- with .Values.operator.metricsServicePortName }}
  {{- $part = dict "port" . }}
  {{- end }}
  endpoints:
    {{- include "kuberay-advisor.endpoint" (dict "root" . "values" $values "part" $part) | nindent 4 }}
  {{- else }}
  {{- /* The job would be this monitor's name, which the rules take for the advisor's. */}}
  {{- $_ := set $values "relabelings" (prepend $own.relabelings (dict "action" "replace" "targetLabel" "job" "replacement" .Values.operator.name)) }}
  podMetricsEndpoints:
    {{- include "kuberay-advisor.endpoint" (dict "root" . "values" $values "part" (dict "port" $port)) | nindent 4 }}
  {{- end }}
{{- end }}
