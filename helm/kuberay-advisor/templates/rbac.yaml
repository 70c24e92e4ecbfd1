{{- include "kuberay-advisor.resolve" . }}
{{/*
Read-only rules, with only the verbs that the watcher and the sidecar use (docs/sidecar.md): watchRules in the namespaces of the Ray
objects, operatorRules in the operator's namespace, and logRules there too if the log is read through the API server.
*/}}
{{- define "kuberay-advisor.watchRules" -}}
- apiGroups: [ray.io]
  resources: [rayclusters, rayjobs, rayservices]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [pods, services, events]
  verbs: [list, watch]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [list, watch]
- apiGroups: [kueue.x-k8s.io]
  resources: [workloads]
  verbs: [list, watch]
{{- end }}

{{- define "kuberay-advisor.operatorRules" -}}
- apiGroups: [""]
  resources: [pods, events]
  verbs: [list, watch]
{{- end }}

{{- define "kuberay-advisor.podLogRule" -}}
- apiGroups: [""]
  resources: [pods/log]
  verbs: [get]
{{- end }}

{{- define "kuberay-advisor.serverMetricsRule" -}}
- nonResourceURLs: [/metrics]
  verbs: [get]
{{- end }}

{{- /* The labels of namespaces decide whether a webhook's namespaceSelector matches Ray's Pods. */}}
{{- define "kuberay-advisor.webhookRules" -}}
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
  verbs: [list]
- apiGroups: [""]
  resources: [namespaces]
  verbs: [list]
{{- end }}

{{- define "kuberay-advisor.logRules" -}}
{{ include "kuberay-advisor.operatorRules" . }}
{{ include "kuberay-advisor.podLogRule" . }}
{{- end }}

{{/* A role and its binding. Takes a dict: root, component, namespace ("" for the cluster), name, rules, account, accountNamespace, existing. */}}
{{- define "kuberay-advisor.granted" -}}
{{- $kind := ternary "Role" "ClusterRole" (ne .namespace "") }}
{{- $metadata := include "kuberay-advisor.metadata" (dict "root" .root "component" .component "annotations" .root.Values.rbac.annotations) }}
{{- if not .existing }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ .name }}
  {{- with .namespace }}
  namespace: {{ . }}
  {{- end }}
  {{- $metadata | nindent 2 }}
rules:
  {{- .rules | trim | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ .name }}
  {{- with .namespace }}
  namespace: {{ . }}
  {{- end }}
  {{- $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ ternary "ClusterRole" $kind (not (empty .existing)) }}
  name: {{ default .name .existing }}
subjects:
  - kind: ServiceAccount
    name: {{ .account }}
    namespace: {{ .accountNamespace }}
{{- end }}

{{- $operatorNamespace := include "kuberay-advisor.operatorNamespace" . }}
{{- /* Otherwise watchRules cover the operator's namespace. */}}
{{- $needsOperatorRole := and .Values.operator.watchNamespaces (not (has $operatorNamespace .Values.operator.watchNamespaces)) }}
{{- if and .Values.watcher.enabled .Values.rbac.create }}
{{- $base := dict "root" . "component" "watcher" "existing" .Values.rbac.useExistingRole "accountNamespace" (include "kuberay-advisor.namespace" .) "account" (include "kuberay-advisor.serviceAccountName" (list . "watcher" .Values.watcher)) }}
{{- if .Values.watcher.log.enabled }}
{{- include "kuberay-advisor.granted" (mustMerge (dict "namespace" $operatorNamespace "name" (include "kuberay-advisor.foreignName" (list . "log")) "rules" (include "kuberay-advisor.logRules" .)) $base) }}
{{- else if and $needsOperatorRole (include "kuberay-advisor.watches" .) }}
{{- include "kuberay-advisor.granted" (mustMerge (dict "namespace" $operatorNamespace "name" (include "kuberay-advisor.foreignName" (list . "operator")) "rules" (include "kuberay-advisor.operatorRules" .)) $base) }}
{{- end }}
{{- /* An existing role is not bound here, since that would extend all its rules to the whole cluster. */}}
{{- if and (or .Values.watcher.apiServerMetrics.enabled .Values.operator.secureMetrics.enabled) .Values.rbac.clusterWide (not .Values.rbac.useExistingRole) }}
{{- include "kuberay-advisor.granted" (mustMerge (dict "namespace" "" "name" (include "kuberay-advisor.foreignName" (list . "metrics")) "rules" (include "kuberay-advisor.serverMetricsRule" .)) $base) }}
{{- end }}
{{- if and .Values.watcher.webhookConfigurations.enabled .Values.rbac.clusterWide (not .Values.rbac.useExistingRole) }}
{{- include "kuberay-advisor.granted" (mustMerge (dict "namespace" "" "name" (include "kuberay-advisor.foreignName" (list . "webhooks")) "rules" (include "kuberay-advisor.webhookRules" .)) $base) }}
{{- end }}
{{- if include "kuberay-advisor.watches" . }}
{{- $rules := include "kuberay-advisor.watchRules" . }}
{{- if .Values.watcher.rayLogs.enabled }}
{{- $rules = printf "%s\n%s" $rules (include "kuberay-advisor.podLogRule" .) }}
{{- end }}
{{- with .Values.rbac.extraRules }}
{{- $rules = printf "%s\n%s" $rules (toYaml .) }}
{{- end }}
{{- range .Values.operator.watchNamespaces | default (list "") | uniq }}
{{- include "kuberay-advisor.granted" (mustMerge (dict "namespace" . "name" (include "kuberay-advisor.foreignName" (list $ "watch")) "rules" $rules) $base) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Values.sidecar.enabled .Values.sidecar.rbac.create }}
{{- $base := dict "root" . "component" "sidecar" "existing" "" "accountNamespace" $operatorNamespace "account" .Values.operator.serviceAccountName }}
{{- if $needsOperatorRole }}
{{- include "kuberay-advisor.granted" (mustMerge (dict "namespace" $operatorNamespace "name" (include "kuberay-advisor.foreignName" (list . "sidecar")) "rules" (include "kuberay-advisor.operatorRules" .)) $base) }}
{{- end }}
{{- range .Values.operator.watchNamespaces | default (list "") | uniq }}
{{- include "kuberay-advisor.granted" (mustMerge (dict "namespace" . "name" (include "kuberay-advisor.foreignName" (list $ "sidecar")) "rules" (include "kuberay-advisor.watchRules" $)) $base) }}
{{- end }}
{{- end }}
