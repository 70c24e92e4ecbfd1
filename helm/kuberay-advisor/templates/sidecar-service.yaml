{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.sidecar }}
{{- if .enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kuberay-advisor.componentName" (list $ "sidecar") }}
  namespace: {{ include "kuberay-advisor.operatorNamespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "sidecar" "labels" .service.labels "annotations" .service.annotations) | nindent 2 }}
spec:
  type: ClusterIP
  clusterIP: None
  selector:
    {{- include "kuberay-advisor.operatorLabels" $ | nindent 4 }}
  {{- /* What the sidecar tells of an operator that is not ready is worth most. */}}
  publishNotReadyAddresses: true
  ports:
    - name: advisor
      {{- /* A number: not every release of Kubernetes finds a port by name in an init container, which a native sidecar is. */}}
      port: {{ .port }}
      targetPort: {{ .port }}
      protocol: TCP
      appProtocol: http
{{- end }}
{{- end }}
