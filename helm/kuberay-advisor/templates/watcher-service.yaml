{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.watcher }}
{{- if .enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kuberay-advisor.componentName" (list $ "watcher") }}
  namespace: {{ include "kuberay-advisor.namespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "watcher" "labels" .service.labels "annotations" .service.annotations) | nindent 2 }}
spec:
  {{- include "kuberay-advisor.service" (dict "root" $ "component" "watcher" "service" .service "port" "metrics") | nindent 2 }}
{{- end }}
{{- end }}
