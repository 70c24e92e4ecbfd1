{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.prometheusRule }}
{{- if .enabled }}
{{- $values := . }}
{{- $fullname := include "kuberay-advisor.fullname" $ }}
{{- /* By default the pattern of docs/alerts.md; made from the name where that one would not match the jobs that this release has. */}}
{{- $advisorJob := default (ternary ".*kuberay-advisor.*" (printf ".*%s.*" $fullname) (contains "kuberay-advisor" $fullname)) .advisorJob }}
{{- $all := include "kuberay-advisor.histograms" (list $ ($.Files.Get "files/rules.yaml")) | fromYaml }}
{{- $isEssential := eq .set "essential" }}
{{- $address := include "kuberay-advisor.address" $ }}
{{- if eq (toString $.Values.monitoring.platform) "google" }}
apiVersion: monitoring.googleapis.com/v1
kind: ClusterRules
metadata:
  name: {{ include "kuberay-advisor.foreignName" (list $ "rules") }}
{{- else }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $fullname }}
  namespace: {{ default (include "kuberay-advisor.namespace" $) .namespace }}
{{- end }}
  {{- include "kuberay-advisor.monitorMetadata" (dict "root" $ "component" "" "values" .) | nindent 2 }}
spec:
  groups:
    {{- range $all.groups }}
    {{- $rules := list }}
    {{- $isLeftOut := and $isEssential (has .name $all.onlyInAll) }}
    {{- range $rule := ternary (list) .rules $isLeftOut }}
    {{- $name := $rule.alert | default "" }}
    {{- $own := index $values.alerts $name | default dict }}
    {{- $isWanted := and (not (has $name $values.disabledAlerts)) (or (not $name) (not $isEssential) (hasKey $all.essential $name)) }}
    {{- if hasKey $own "enabled" | ternary $own.enabled $isWanted }}
    {{- $expr := $rule.expr | replace "@OPERATOR_JOB@" $values.operatorJob | replace "@OPERATOR_CONTAINER@" $values.operatorContainer | replace "@ADVISOR_JOB@" $advisorJob }}
    {{- $_ := set $rule "expr" $expr }}
    {{- if $name }}
    {{- $_ := set $rule "labels" (mustMergeOverwrite (dict) $values.alertLabels $rule.labels) }}
    {{- if $isEssential }}
    {{- $_ := set $rule.labels "severity" (index $all.essential $name | default $rule.labels.severity) }}
    {{- end }}
    {{- with $own.severity }}
    {{- $_ := set $rule.labels "severity" . }}
    {{- end }}
    {{- with $own.for }}
    {{- $_ := set $rule "for" . }}
    {{- end }}
    {{- $page := $rule.annotations.runbook_url }}
    {{- if $values.runbooks }}
    {{- $page = replace "@RUNBOOKS@" (trimSuffix "/" $values.runbooks) $page }}
    {{- else if $address }}
    {{- /* The service has a page for each finding; its first one shows the operators. */}}
    {{- $page = regexReplaceAll "alerts[.]md#.*$" ($page | replace "@RUNBOOKS@" $address | trimSuffix ".md") "" }}
    {{- else }}
    {{- $page = $all.guide }}
    {{- end }}
    {{- $_ := set $rule.annotations "runbook_url" $page }}
    {{- end }}
    {{- $rules = append $rules $rule }}
    {{- end }}
    {{- end }}
    {{- if $rules }}
    - name: {{ .name }}
      interval: {{ $values.interval }}
      rules:
        {{- toYaml $rules | nindent 8 }}
    {{- end }}
    {{- end }}
    {{- with .extraGroups }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- end }}
