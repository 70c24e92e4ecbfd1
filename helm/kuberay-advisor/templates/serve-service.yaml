{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.serve }}
{{- if .enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kuberay-advisor.componentName" (list $ "service") }}
  namespace: {{ include "kuberay-advisor.namespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "service" "labels" .service.labels "annotations" .service.annotations) | nindent 2 }}
spec:
  {{- include "kuberay-advisor.service" (dict "root" $ "component" "service" "service" .service "port" "http") | nindent 2 }}
{{- end }}
{{- end }}
