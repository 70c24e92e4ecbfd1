{{/*
Completes .Values: adds missing keys, copies aliases to their places, and sets what monitoring.kubePrometheusStack and monitoring.platform
imply. Each template includes it first; it is idempotent. Renders nothing.
*/}}
{{- define "kuberay-advisor.resolve" -}}
{{- $values := .Values }}
{{- /* With helm upgrade --reuse-values, the values are those of the installed release, which lack each newer key. */}}
{{- include "kuberay-advisor.addMissing" (list $values (.Files.Get "files/defaults.json" | mustFromJson)) }}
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
{{- if not (has $path (list "/" $values.serve.pathPrefix)) }}
{{- fail (printf "ingress.hosts: the path %s of %s cannot be: use /, or set serve.pathPrefix to it" $path $one.host) }}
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
{{- $isWanted := not (empty (or $stack $values.monitoring.platform)) }}
{{- $isGoogle := eq $values.monitoring.platform "google" }}
{{- /* With other monitors everything would be scraped twice, and only the stack is known to have a Grafana. */}}
{{- $implied := dict "serviceMonitor" (and $isWanted (not $isGoogle) (not $values.podMonitor.enabled)) "prometheusRule" $isWanted "dashboards" (not (empty $stack)) }}
{{- range $name := list "serviceMonitor" "podMonitor" "prometheusRule" "dashboards" }}
{{- $part := index $values $name }}
{{- if eq (toString $part.enabled) "auto" }}
{{- $_ := set $part "enabled" (index $implied $name) }}
{{- end }}
{{- if ne $name "dashboards" }}
{{- $_ := set $part "labels" (mustMerge (dict) $part.labels $part.additionalLabels) }}
{{- if not (or $part.releaseLabel (hasKey $part.labels "release")) }}
{{- $_ := set $part "releaseLabel" $stack }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq $values.prometheusRule.set "auto" }}
{{- $_ := set $values.prometheusRule "set" (ternary "essential" "all" $isWanted) }}
{{- end }}
{{- if $isGoogle }}
{{- /* Google's rules have no keep_firing_for: prometheus-engine, pkg/operator/apis/monitoring/v1/rules_types.go. */}}
{{- $_ := set $values.prometheusRule "keepFiring" false }}
{{- if eq $values.nativeHistograms "auto" }}
{{- $_ := set $values "nativeHistograms" "never" }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes a list: values, and their defaults. Unlike merge, it keeps a value that is false, 0 or empty. */}}
{{- define "kuberay-advisor.addMissing" -}}
{{- $values := index . 0 }}
{{- range $key, $default := index . 1 }}
{{- if not (hasKey $values $key) }}
{{- $_ := set $values $key $default }}
{{- else if and $default (kindIs "map" $default) }}
{{- include "kuberay-advisor.addMissing" (list (get $values $key) $default) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Where readers reach the service, such as https://advisor.example.com; "" where no Ingress, route or notify.service_url says it. */}}
{{- define "kuberay-advisor.address" -}}
{{- $serve := .Values.serve }}
{{- if $serve.enabled }}
{{- if and $serve.ingress.enabled $serve.ingress.hosts }}
{{- printf "%s://%s" (ternary "http" "https" (empty $serve.ingress.tls)) (first $serve.ingress.hosts) }}{{ $serve.pathPrefix }}
{{- else if and $serve.httpRoute.enabled $serve.httpRoute.hostnames }}
{{- printf "https://%s" (first $serve.httpRoute.hostnames) }}{{ $serve.pathPrefix }}
{{- else }}
{{- dig "notify" "service_url" "" $serve.config | trimSuffix "/" }}
{{- end }}
{{- end }}
{{- end }}
