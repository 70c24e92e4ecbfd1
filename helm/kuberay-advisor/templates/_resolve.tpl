{{/*
Copies aliases, and the defaults that monitoring.kubePrometheusStack implies, to their places in .Values. Each template includes it
first; it is idempotent. Renders nothing.
*/}}
{{- define "kuberay-advisor.resolve" -}}
{{- $values := .Values }}
{{- /* ingress and persistence at the top, as most charts have them. */}}
{{- range $name := list "ingress" "persistence" }}
{{- $_ := mustMergeOverwrite (index $values.serve $name) (deepCopy (index $values $name)) }}
{{- end }}
{{- $ingress := $values.serve.ingress }}
{{- with $ingress.ingressClassName }}
{{- $_ := set $ingress "className" . }}
{{- end }}
{{- $hosts := list }}
{{- range $one := $ingress.hosts }}
{{- if kindIs "map" $one }}
{{- range $path := $one.paths }}
{{- if kindIs "map" $path }}
{{- $path = $path.path | default "/" }}
{{- end }}
{{- if ne $path "/" }}
{{- fail (printf "ingress.hosts: the path %s of %s cannot be: the pages are at the root of a host; use /" $path $one.host) }}
{{- end }}
{{- end }}
{{- $one = $one.host }}
{{- end }}
{{- $hosts = append $hosts $one }}
{{- end }}
{{- $_ := set $ingress "hosts" $hosts }}
{{- $persistence := $values.serve.persistence }}
{{- with $persistence.storageClassName }}
{{- $_ := set $persistence "storageClass" . }}
{{- end }}
{{- with $persistence.accessMode }}
{{- $_ := set $persistence "accessModes" (list .) }}
{{- end }}
{{- $stack := $values.monitoring.kubePrometheusStack }}
{{- range $name := list "serviceMonitor" "podMonitor" "prometheusRule" "dashboards" }}
{{- $part := index $values $name }}
{{- if eq (toString $part.enabled) "auto" }}
{{- /* With PodMonitors everything would be scraped twice. */}}
{{- $isScraped := and (eq $name "serviceMonitor") $values.podMonitor.enabled }}
{{- $_ := set $part "enabled" (and (not (empty $stack)) (not $isScraped)) }}
{{- end }}
{{- if ne $name "dashboards" }}
{{- $_ := set $part "labels" (mustMerge (dict) $part.labels $part.additionalLabels) }}
{{- if not (or $part.releaseLabel (hasKey $part.labels "release")) }}
{{- $_ := set $part "releaseLabel" $stack }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq $values.prometheusRule.set "auto" }}
{{- $_ := set $values.prometheusRule "set" (ternary "all" "essential" (empty $stack)) }}
{{- end }}
{{- end }}

{{/* Where readers reach the service, such as https://advisor.example.com; "" where no Ingress or route says it. */}}
{{- define "kuberay-advisor.address" -}}
{{- $serve := .Values.serve }}
{{- if $serve.enabled }}
{{- if and $serve.ingress.enabled $serve.ingress.hosts }}
{{- printf "%s://%s" (ternary "http" "https" (empty $serve.ingress.tls)) (first $serve.ingress.hosts) }}
{{- else if and $serve.httpRoute.enabled $serve.httpRoute.hostnames }}
{{- printf "https://%s" (first $serve.httpRoute.hostnames) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
"true" where KubeRay's operator gets a ServiceMonitor from this chart: where one is asked for, and with monitoring.kubePrometheusStack unless KubeRay's
own chart has made one. Only Helm on a cluster can see that.
*/}}
{{- define "kuberay-advisor.monitorsOperator" -}}
{{- $asked := toString .Values.monitoring.operatorMonitor }}
{{- if eq $asked "auto" }}
{{- if and .Values.monitoring.kubePrometheusStack .Values.serviceMonitor.enabled }}
{{- $namespace := include "kuberay-advisor.operatorNamespace" . }}
{{- /* Look up only where Helm needs access to monitors anyway: a refused lookup fails the installation. */}}
{{- $isSeen := has .Values.serviceMonitor.namespace (list "" $namespace) }}
{{- if not $isSeen }}true
{{- else if not (lookup "monitoring.coreos.com/v1" "ServiceMonitor" $namespace .Values.operator.name) }}true
{{- end }}
{{- end }}
{{- else if eq $asked "true" }}true{{ end }}
{{- end }}
