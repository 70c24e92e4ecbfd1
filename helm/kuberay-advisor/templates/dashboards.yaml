{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.dashboards }}
{{- if .enabled }}
{{- $values := . }}
{{- $address := include "kuberay-advisor.address" $ }}
{{- $labels := mustMergeOverwrite (dict) .labels (dict .label .labelValue) }}
{{- $annotations := deepCopy .annotations }}
{{- if .folder }}
{{- $_ := set $annotations .folderAnnotation .folder }}
{{- end }}
{{- range $path, $bytes := $.Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kuberay-advisor.suffixed" (list $ (base $path | trimSuffix ".json" | printf "dashboard-%s")) }}
  namespace: {{ default (include "kuberay-advisor.namespace" $) $values.namespace }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "" "labels" $labels "annotations" $annotations) | nindent 2 }}
data:
  {{- /* A folder of Grafana's sidecar is one for all releases; names that differ keep them apart. */}}
  kuberay-advisor-{{ base $path }}: |
    {{- $text := include "kuberay-advisor.histograms" (list $ ($.Files.Get $path)) }}
    {{- /* What "All" is for the variable Job, from dashboards/sources/variables.yaml. */}}
    {{- $text = replace (quote ".*kuberay-operator.*") (quote $.Values.prometheusRule.operatorJob) $text }}
    {{- with dig "objective" "ratio" nil $.Values.serve.config }}
    {{- /* The threshold of "Requests in time", from dashboards/sources/operator-overview.yaml. */}}
    {{- $text = regexReplaceAll `"value": 0[.]95\b` $text (printf `"value": %v` (float64 .)) }}
    {{- end }}
    {{- if $address }}
    {{- /* What "Advisor at" is at first, from dashboards/sources/variables.yaml. */}}
    {{- $text = regexReplaceAll `"https://docs[.]ray[.]io/[^"]*#"` $text (quote $address) }}
    {{- end }}
    {{- trim $text | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
