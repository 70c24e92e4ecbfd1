{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.watcher }}
{{- if and .enabled .serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kuberay-advisor.serviceAccountName" (list $ "watcher" .) }}
  namespace: {{ include "kuberay-advisor.namespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "watcher" "annotations" .serviceAccount.annotations) | nindent 2 }}
{{- /* Each Pod says itself whether it gets a token. */}}
automountServiceAccountToken: false
{{- end }}
{{- end }}
