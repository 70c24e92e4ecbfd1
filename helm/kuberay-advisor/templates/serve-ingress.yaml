{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.serve.ingress }}
{{- if and $.Values.serve.enabled .enabled }}
{{- $prefix := $.Values.serve.pathPrefix }}
{{- /* ingress-nginx removes a prefix only through the groups of a regular expression. */}}
{{- $isPattern := and $prefix (hasKey .annotations "nginx.ingress.kubernetes.io/rewrite-target") }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "kuberay-advisor.fullname" $ }}
  namespace: {{ include "kuberay-advisor.namespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "service" "labels" .labels "annotations" .annotations) | nindent 2 }}
spec:
  {{- with .className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .tls }}
  tls:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    {{- range .hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: {{ $prefix | default "/" }}{{ if $isPattern }}(/|$)(.*){{ end }}
            pathType: {{ if $isPattern }}ImplementationSpecific{{ else }}Prefix{{ end }}
            backend:
              service:
                name: {{ include "kuberay-advisor.fullname" $ }}
                port:
                  name: http
    {{- end }}
{{- end }}
{{- end }}
