{{- include "kuberay-advisor.resolve" . }}
{{/* The head of a policy. Takes a list: the root, the component. */}}
{{- define "kuberay-advisor.policyHead" -}}
{{- $root := index . 0 -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kuberay-advisor.componentName" . }}
  namespace: {{ include "kuberay-advisor.namespace" $root }}
  {{- include "kuberay-advisor.metadata" (dict "root" $root "component" (index . 1)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kuberay-advisor.selectorLabels" . | nindent 6 }}
  policyTypes:
    - Ingress
    {{- if $root.Values.networkPolicy.egress.enabled }}
    - Egress
    {{- end }}
{{- end }}

{{/* Peers: Pods of this release. Takes a list: the root, the component. */}}
{{- define "kuberay-advisor.ownPods" -}}
- podSelector:
    matchLabels:
      {{- include "kuberay-advisor.selectorLabels" . | nindent 6 }}
{{- end }}

{{/* Peers: the operator's Pods. */}}
{{- define "kuberay-advisor.operatorPods" -}}
- namespaceSelector:
    matchLabels:
      kubernetes.io/metadata.name: {{ include "kuberay-advisor.operatorNamespace" . }}
  podSelector:
    matchLabels:
      {{- include "kuberay-advisor.operatorLabels" . | nindent 6 }}
{{- end }}

{{/* An egress rule. Takes a list: the peers, ports, and protocols. */}}
{{- define "kuberay-advisor.egressRule" -}}
{{- $protocols := index . 2 -}}
- ports:
    {{- range $port := index . 1 }}
    {{- range $protocols }}
    - protocol: {{ . }}
      port: {{ $port }}
    {{- end }}
    {{- end }}
  {{- with index . 0 }}
  to:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{/* The port of a URL. */}}
{{- define "kuberay-advisor.portOf" -}}
{{- $url := urlParse . }}
{{- default (ternary "443" "80" (eq $url.scheme "https")) (regexFind ":[0-9]+$" $url.host | trimPrefix ":") }}
{{- end }}

{{- with .Values.networkPolicy }}
{{- if .enabled }}
{{- $egress := .egress }}
{{- $dnsPorts := ternary (list 53 5353) (list 53) (eq (include "kuberay-advisor.isOpenShift" $) "true") }}
{{- if $.Values.serve.enabled }}
---
{{ include "kuberay-advisor.policyHead" (list $ "service") }}
  ingress:
    - ports:
        - protocol: TCP
          port: http
      {{- with .serveFrom }}
      from:
        {{- toYaml . | nindent 8 }}
        {{- if $.Values.tests.enabled }}
        {{- include "kuberay-advisor.ownPods" (list $ "test") | nindent 8 }}
        {{- end }}
      {{- end }}
  {{- if $egress.enabled }}
  egress:
    {{- include "kuberay-advisor.egressRule" (list $egress.dnsTo $dnsPorts (list "UDP" "TCP")) | nindent 4 }}
    {{- if $.Values.watcher.enabled }}
    {{- $to := include "kuberay-advisor.ownPods" (list $ "watcher") | fromYamlArray }}
    {{- include "kuberay-advisor.egressRule" (list $to (list $.Values.watcher.port) (list "TCP")) | nindent 4 }}
    {{- else if $.Values.sidecar.enabled }}
    {{- $to := include "kuberay-advisor.operatorPods" $ | fromYamlArray }}
    {{- include "kuberay-advisor.egressRule" (list $to (list $.Values.sidecar.port) (list "TCP")) | nindent 4 }}
    {{- end }}
    {{- with $.Values.serve.prometheus.url }}
    {{- $ports := default (list (include "kuberay-advisor.portOf" .)) $egress.prometheusPorts }}
    {{- include "kuberay-advisor.egressRule" (list $egress.prometheusTo $ports (list "TCP")) | nindent 4 }}
    {{- end }}
    {{- with $egress.serveExtra }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if $.Values.watcher.enabled }}
---
{{ include "kuberay-advisor.policyHead" (list $ "watcher") }}
  ingress:
    - ports:
        - protocol: TCP
          port: metrics
      {{- with .watcherFrom }}
      from:
        {{- include "kuberay-advisor.ownPods" (list $ "service") | nindent 8 }}
        {{- toYaml . | nindent 8 }}
        {{- if $.Values.tests.enabled }}
        {{- include "kuberay-advisor.ownPods" (list $ "test") | nindent 8 }}
        {{- end }}
      {{- end }}
  {{- if $egress.enabled }}
  egress:
    {{- include "kuberay-advisor.egressRule" (list $egress.dnsTo $dnsPorts (list "UDP" "TCP")) | nindent 4 }}
    {{- if or $.Values.watcher.log.enabled (include "kuberay-advisor.watches" $) }}
    {{- include "kuberay-advisor.egressRule" (list $egress.apiServerTo $egress.apiServerPorts (list "TCP")) | nindent 4 }}
    {{- end }}
    {{- $port := include "kuberay-advisor.portOf" (include "kuberay-advisor.operatorMetrics" $) }}
    {{- include "kuberay-advisor.egressRule" (list (include "kuberay-advisor.operatorPods" $ | fromYamlArray) (list $port) (list "TCP")) | nindent 4 }}
    {{- with $egress.watcherExtra }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
