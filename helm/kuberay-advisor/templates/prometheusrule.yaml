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
{{- $namespace := include "kuberay-advisor.namespace" $ }}
{{- $operatorNamespace := include "kuberay-advisor.operatorNamespace" $ }}
{{- if and $.Values.serve.enabled (not $address) }}
{{- $address = printf "http://%s.%s.svc:%v" (include "kuberay-advisor.componentName" (list $ "service")) $namespace $.Values.serve.service.port }}
{{- end }}
{{- $objective := dig "objective" dict $.Values.serve.config }}
{{- $placeholders := dict "@OPERATOR_JOB@" .operatorJob "@OPERATOR_CONTAINER@" .operatorContainer "@ADVISOR_JOB@" $advisorJob }}
{{- $_ := set $placeholders "@INTERVAL@" (include "kuberay-advisor.seconds" .interval) }}
{{- $_ := set $placeholders "@DELAY@" (include "kuberay-advisor.seconds" (dig "delay" $all.objective.delay $objective)) }}
{{- $_ := set $placeholders "@PER_POD@" (dig "seconds_per_pod" $all.objective.seconds_per_pod $objective | float64 | toString) }}
{{- $_ := set $placeholders "@RATIO@" (dig "ratio" $all.objective.ratio $objective | float64 | toString) }}
{{- if eq $.Values.monitoring.platform "google" }}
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
    {{- $expr := $rule.expr }}
    {{- range $placeholder, $value := $placeholders }}
    {{- $expr = replace $placeholder $value $expr }}
    {{- end }}
    {{- if and (has $rule.record $all.ofNamespace) $.Values.watcher.enabled (ne $namespace $operatorNamespace) }}
    {{- /* The watcher's series have its own namespace, and are about the operator in another. */}}
    {{- $expr = printf "max by (cluster, namespace) (label_replace(\n%s,\n\"namespace\", %q, \"namespace\", %q))" $expr $operatorNamespace $namespace }}
    {{- end }}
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
    {{- /* The rules of Google's Managed Prometheus have no such field. */}}
    {{- if or (not $values.keepFiring) (eq $.Values.monitoring.platform "google") }}
    {{- $_ := unset $rule "keep_firing_for" }}
    {{- end }}
    {{- $page := $rule.annotations.runbook_url }}
    {{- if $values.runbooks }}
    {{- $page = replace "@RUNBOOKS@" (trimSuffix "/" $values.runbooks) $page }}
    {{- else if $address }}
    {{- $page = printf "%s/alerts/%s" $address $name }}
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
