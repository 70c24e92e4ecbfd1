{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.serve }}
{{- if and .enabled .serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kuberay-advisor.serviceAccountName" (list $ "service" .) }}
  namespace: {{ include "kuberay-advisor.namespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "service" "annotations" .serviceAccount.annotations) | nindent 2 }}
{{- /* Each Pod says itself whether it gets a token. */}}
automountServiceAccountToken: false
{{- end }}
{{- end }}
