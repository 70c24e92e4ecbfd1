{{- include "kuberay-advisor.resolve" . }}
{{/* Rejects combinations of values that the schema cannot check. Renders nothing. */}}
{{- $serve := .Values.serve }}
{{- $hasMonitoring := or .Values.prometheusRule.enabled .Values.dashboards.enabled (include "kuberay-advisor.monitorsOperator" .) }}
{{- if not (or $serve.enabled .Values.watcher.enabled .Values.sidecar.enabled $hasMonitoring) }}
{{- fail "serve.enabled, watcher.enabled and sidecar.enabled are all false: nothing would be installed; enable one, or prometheusRule or dashboards" }}
{{- end }}
{{- if and .Values.watcher.enabled .Values.sidecar.enabled }}
{{- fail "watcher.enabled and sidecar.enabled: both would tell the same series twice; set watcher.enabled=false to have the sidecar in the operator's Pod" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled .Values.podMonitor.enabled }}
{{- fail "serviceMonitor.enabled and podMonitor.enabled: everything would be scraped twice; enable one" }}
{{- end }}
{{- with .Values.monitoring.platform }}
{{- if $.Values.monitoring.kubePrometheusStack }}
{{- fail "monitoring.platform and monitoring.kubePrometheusStack name two monitoring systems; set one" }}
{{- end }}
{{- $operators := include "kuberay-advisor.operatorNamespace" $ }}
{{- $places := list (include "kuberay-advisor.namespace" $) $.Values.serviceMonitor.namespace $.Values.podMonitor.namespace $.Values.prometheusRule.namespace }}
{{- if without (compact $places) $operators }}
{{- fail (printf "monitoring.platform=%s overwrites the label namespace, by which rules join series: install the chart, its monitors and its rules in the operator's namespace %s" . $operators) }}
{{- end }}
{{- if and (eq . "google") (or $.Values.serviceMonitor.enabled $.Values.podMonitor.enabled) }}
{{- fail "monitoring.platform=google has monitors of its own kind; leave serviceMonitor.enabled and podMonitor.enabled unset" }}
{{- end }}
{{- end }}
{{- with include "kuberay-advisor.secureMetrics" . | fromJson }}
{{- if not (hasPrefix "https://" (include "kuberay-advisor.operatorMetrics" $)) }}
{{- fail "operator.secureMetrics sends a token only over HTTPS: begin operator.metricsUrl with https://, or leave it empty" }}
{{- end }}
{{- if include "kuberay-advisor.monitorsOperator" $ }}
{{- if eq (include "kuberay-advisor.monitorKind" $) "PodMonitoring" }}
{{- fail "operator.secureMetrics has no monitor for monitoring.platform=google: set monitoring.operatorMonitor=false, and write your own" }}
{{- end }}
{{- if not .monitorToken.existingSecret }}
{{- fail "operator.secureMetrics.monitorToken.existingSecret must name the token with which Prometheus reads the operator; or set monitoring.operatorMonitor=false" }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Values.serviceMonitor.bearerTokenFile .Values.serviceMonitor.authorization }}
{{- fail "serviceMonitor.bearerTokenFile and serviceMonitor.authorization: Prometheus takes one of them" }}
{{- end }}
{{- if and .Values.rbac.useExistingRole (not .Values.rbac.create) }}
{{- fail "rbac.useExistingRole names a role that nothing binds while rbac.create is false; set rbac.create=true" }}
{{- end }}
{{- range $name, $part := dict "serve" $serve "watcher" .Values.watcher }}
{{- if and $part.service.nodePort (eq $part.service.type "ClusterIP") }}
{{- fail (printf "%s.service.nodePort: a Service of type ClusterIP has none; set %s.service.type to NodePort or LoadBalancer" $name $name) }}
{{- end }}
{{- end }}
{{- if $serve.enabled }}
{{- if not (include "kuberay-advisor.operators" . | fromJson).operators }}
{{- fail "the service has no operator to watch: enable watcher or sidecar (with serve.readFromSidecar), or set serve.prometheus.url or serve.config.operators" }}
{{- end }}
{{- with $serve.config.listen }}
{{- fail "serve.config.listen: the chart decides that itself; use serve.listenAddress, serve.port and serve.allowedHosts" }}
{{- end }}
{{- if hasKey ($serve.config.store | default dict) "path" }}
{{- fail "serve.config.store.path: the chart decides that itself; serve.persistence says where the history is" }}
{{- end }}
{{- with $serve.prometheus }}
{{- if and .basicAuth.user (not .basicAuth.existingSecret) }}
{{- fail "serve.prometheus.basicAuth.user needs serve.prometheus.basicAuth.existingSecret, which holds the password" }}
{{- end }}
{{- if and .basicAuth.user .bearerToken.existingSecret }}
{{- fail "serve.prometheus.basicAuth and serve.prometheus.bearerToken: one way in is possible, not both" }}
{{- end }}
{{- end }}
{{- if and $serve.login.proxyHeader (not $serve.login.proxyTrusted) }}
{{- fail "serve.login.proxyHeader needs serve.login.proxyTrusted: else anybody could send the header" }}
{{- end }}
{{- if and $serve.pathPrefix (not $serve.login.proxyTrusted) }}
{{- fail "serve.pathPrefix needs serve.login.proxyTrusted, the addresses of the ingress or gateway: the service takes a prefix only from those" }}
{{- end }}
{{- if and $serve.ingress.enabled (not $serve.ingress.hosts) }}
{{- fail "serve.ingress.enabled needs serve.ingress.hosts: the service answers only to names that it knows" }}
{{- end }}
{{- if and $serve.httpRoute.enabled (not (and $serve.httpRoute.parentRefs $serve.httpRoute.hostnames)) }}
{{- fail "serve.httpRoute.enabled needs serve.httpRoute.parentRefs and serve.httpRoute.hostnames: the service answers only to names that it knows" }}
{{- end }}
{{- if and $serve.persistence.enabled (eq ($serve.strategy.type | default "Recreate") "RollingUpdate") }}
{{- fail "serve.strategy: two Pods cannot share the history's claim; leave it empty, or set serve.persistence.enabled=false" }}
{{- end }}
{{- end }}
