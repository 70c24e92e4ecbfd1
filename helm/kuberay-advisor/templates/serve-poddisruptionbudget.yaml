{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.serve }}
{{- if and .enabled .podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kuberay-advisor.componentName" (list $ "service") }}
  namespace: {{ include "kuberay-advisor.namespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "service") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kuberay-advisor.selectorLabels" (list $ "service") | nindent 6 }}
{{- end }}
{{- end }}
