{{/*
The parts that are scraped, as YAML below "parts": component, port, namespace (of Service and Pod), selector (labels of the Pod), login (whether the
service's token is needed), foreign (whether the operator is in another namespace).
*/}}
{{- define "kuberay-advisor.scraped" -}}
{{- $own := include "kuberay-advisor.namespace" . }}
{{- $operators := include "kuberay-advisor.operatorNamespace" . -}}
parts:
{{- if .Values.serve.enabled }}
  - component: service
    port: http
    namespace: {{ $own }}
    login: {{ not (empty .Values.serve.login.existingSecret) }}
    selector:
      {{- include "kuberay-advisor.selectorLabels" (list . "service") | nindent 6 }}
{{- end }}
{{- if .Values.watcher.enabled }}
  - component: watcher
    port: metrics
    namespace: {{ $own }}
    foreign: {{ ne $own $operators }}
    selector:
      {{- include "kuberay-advisor.selectorLabels" (list . "watcher") | nindent 6 }}
{{- end }}
{{- if .Values.sidecar.enabled }}
  - component: sidecar
    port: advisor
    namespace: {{ $operators }}
    selector:
      {{- include "kuberay-advisor.operatorLabels" . | nindent 6 }}
{{- end }}
{{- end }}

{{/* Metadata of a monitoring object. Takes a dict: root, component, values. */}}
{{- define "kuberay-advisor.monitorMetadata" -}}
{{- $labels := deepCopy .values.labels }}
{{- with .values.releaseLabel }}
{{- $_ := set $labels "release" . }}
{{- end }}
{{- include "kuberay-advisor.metadata" (dict "root" .root "component" .component "labels" $labels "annotations" .values.annotations) }}
{{- end }}

{{/* The endpoint of a monitor. Takes a dict: root, values (of serviceMonitor or podMonitor), part (as above). */}}
{{- define "kuberay-advisor.endpoint" -}}
- {{ .part.portField | default "port" }}: {{ .part.port }}
  path: /metrics
  scheme: {{ .values.scheme }}
  {{- range $key := list "interval" "scrapeTimeout" "bearerTokenFile" }}
  {{- with index $.values $key }}
  {{ $key }}: {{ . }}
  {{- end }}
  {{- end }}
  {{- with .values.tlsConfig }}
  tlsConfig:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if .values.authorization }}
  authorization:
    {{- toYaml .values.authorization | nindent 4 }}
  {{- else if and .part.login (not .values.bearerTokenFile) }}
  {{- /* Of the monitor's own namespace, where Prometheus Operator looks for it. */}}
  authorization:
    type: Bearer
    credentials:
      name: {{ .root.Values.serve.login.existingSecret }}
      key: {{ .root.Values.serve.login.key }}
  {{- end }}
  {{- if .values.honorLabels }}
  honorLabels: true
  {{- end }}
  {{- if or .part.foreign .values.relabelings }}
  relabelings:
    {{- if .part.foreign }}
    {{- /* Alerts name an operator by its namespace, which is not the one of the watcher here. */}}
    - targetLabel: namespace
      replacement: {{ include "kuberay-advisor.operatorNamespace" .root }}
      action: replace
    {{- end }}
    {{- with .values.relabelings }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
  {{- with .values.metricRelabelings }}
  metricRelabelings:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{- define "kuberay-advisor.limits" -}}
{{- range $key := list "sampleLimit" "labelLimit" }}
{{- with index $ $key }}
{{ $key }}: {{ int64 . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The kind of the chart's monitors. */}}
{{- define "kuberay-advisor.monitorKind" -}}
{{- if eq .Values.monitoring.platform "google" }}PodMonitoring
{{- else if .Values.podMonitor.enabled }}PodMonitor
{{- else }}ServiceMonitor
{{- end }}
{{- end }}

{{/* "true" where the chart itself decides whether the operator needs a monitor. */}}
{{- define "kuberay-advisor.decidesOperatorMonitor" -}}
{{- $monitoring := .Values.monitoring }}
{{- $hasMonitors := or .Values.serviceMonitor.enabled (ne (include "kuberay-advisor.monitorKind" .) "ServiceMonitor") }}
{{- if and (eq (toString $monitoring.operatorMonitor) "auto") (or $monitoring.kubePrometheusStack $monitoring.platform) $hasMonitors }}true{{ end }}
{{- end }}

{{/* "true" where KubeRay's operator gets a monitor from this chart. */}}
{{- define "kuberay-advisor.monitorsOperator" -}}
{{- if include "kuberay-advisor.decidesOperatorMonitor" . }}
{{- if not (include "kuberay-advisor.otherOperatorMonitors" .) }}true{{ end }}
{{- else if eq (toString .Values.monitoring.operatorMonitor) "true" }}true
{{- end }}
{{- end }}

{{/*
The names of other monitors that cover the operator and have the labels of this chart's, so that the same Prometheus selects them. Only Helm on a
cluster can see them. A refused lookup fails the installation, so all namespaces are searched only by who may also create a ClusterRole.
*/}}
{{- define "kuberay-advisor.otherOperatorMonitors" -}}
{{- $namespace := include "kuberay-advisor.operatorNamespace" . }}
{{- $own := ternary .Values.serviceMonitor .Values.podMonitor (eq (include "kuberay-advisor.monitorKind" .) "ServiceMonitor") }}
{{- $labels := mustMergeOverwrite (dict) $own.labels (ternary (dict) (dict "release" $own.releaseLabel) (empty $own.releaseLabel)) }}
{{- $release := include "kuberay-advisor.selectorLabels" (list . "") | fromYaml }}
{{- $isClusterWide := and .Values.watcher.enabled .Values.rbac.create (include "kuberay-advisor.watches" .) (not .Values.operator.watchNamespaces) }}
{{- $places := list $namespace $own.namespace | compact | uniq }}
{{- if and $isClusterWide (not .Values.monitoring.platform) }}
{{- $places = list "" }}
{{- end }}
{{- $kinds := list "monitoring.coreos.com/v1/ServiceMonitor" "monitoring.coreos.com/v1/PodMonitor" }}
{{- if eq (include "kuberay-advisor.monitorKind" .) "PodMonitoring" }}
{{- $kinds = list "monitoring.googleapis.com/v1/PodMonitoring" }}
{{- end }}
{{- range $kind := $kinds }}
{{- if $.Capabilities.APIVersions.Has $kind }}
{{- $selected := dig "spec" "template" "metadata" "labels" dict (lookup "apps/v1" "Deployment" $namespace $.Values.operator.name) }}
{{- if eq (base $kind) "ServiceMonitor" }}
{{- $selected = dig "metadata" "labels" dict (lookup "v1" "Service" $namespace $.Values.operator.name) }}
{{- end }}
{{- range $place := $places }}
{{- range (lookup (dir $kind) (base $kind) $place "").items }}
{{- $theirs := dig "metadata" "labels" dict . }}
{{- $scope := dig "spec" "namespaceSelector" dict . }}
{{- $selector := dig "spec" "selector" dict . }}
{{- $isInScope := or $scope.any (has $namespace ($scope.matchNames | default (list .metadata.namespace))) }}
{{- $isCovering := and $selector.matchLabels (not $selector.matchExpressions) (include "kuberay-advisor.hasLabels" (list $selected $selector.matchLabels)) }}
{{- $isOwn := include "kuberay-advisor.hasLabels" (list $theirs $release) }}
{{- if and $isInScope $isCovering (not $isOwn) (include "kuberay-advisor.hasLabels" (list $theirs $labels)) }}
{{- printf "%s/%s " .metadata.namespace .metadata.name }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* "true" if labels include others. Takes a list: the labels, the wanted ones. */}}
{{- define "kuberay-advisor.hasLabels" -}}
{{- $labels := index . 0 }}
{{- $result := "true" }}
{{- range $key, $value := index . 1 }}
{{- if or (not (hasKey $labels $key)) (ne (get $labels $key) $value) }}
{{- $result = "" }}
{{- end }}
{{- end }}
{{- $result }}
{{- end }}
