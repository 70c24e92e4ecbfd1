{{- include "kuberay-advisor.resolve" . }}
{{- with .Values.serve.httpRoute }}
{{- if and $.Values.serve.enabled .enabled }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ include "kuberay-advisor.fullname" $ }}
  namespace: {{ include "kuberay-advisor.namespace" $ }}
  {{- include "kuberay-advisor.metadata" (dict "root" $ "component" "service" "labels" .labels "annotations" .annotations) | nindent 2 }}
spec:
  parentRefs:
    {{- toYaml .parentRefs | nindent 4 }}
  hostnames:
    {{- toYaml .hostnames | nindent 4 }}
  rules:
    - matches:
        - path:
            type: PathPrefix
            value: {{ $.Values.serve.pathPrefix | default "/" }}
      {{- if or .filters $.Values.serve.pathPrefix }}
      filters:
        {{- with $.Values.serve.pathPrefix }}
        - type: URLRewrite
          urlRewrite:
            path: {type: ReplacePrefixMatch, replacePrefixMatch: /}
        - type: RequestHeaderModifier
          requestHeaderModifier:
            set: [{name: X-Forwarded-Prefix, value: {{ quote . }}}]
        {{- end }}
        {{- with .filters }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      backendRefs:
        - name: {{ include "kuberay-advisor.fullname" $ }}
          port: {{ $.Values.serve.service.port }}
{{- end }}
{{- end }}
