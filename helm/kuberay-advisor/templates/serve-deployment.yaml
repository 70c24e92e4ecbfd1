{{- include "kuberay-advisor.resolve" . }}
{{- if .Values.serve.enabled }}
{{- $serve := .Values.serve }}
{{- $files := (include "kuberay-advisor.files" . | fromYaml).files | default list }}
{{- $tells := or $serve.notify.slack.existingSecret $serve.notify.webhook.existingSecret $serve.config.notify }}
{{- $recreate := ternary "true" "" (or $serve.persistence.enabled (not (empty $tells))) }}
{{- $config := include (print $.Template.BasePath "/serve-configmap.yaml") . | sha256sum }}
{{- $address := dict "name" "POD_IPS" "valueFrom" (dict "fieldRef" (dict "fieldPath" "status.podIPs")) }}
{{- $hosts := dict "name" "KUBERAY_ADVISOR_LISTEN_ALLOWED_HOSTS" "value" (printf "%s,$(POD_IPS)" (include "kuberay-advisor.allowedHosts" .)) }}
{{- $common := dict "root" . "component" "service" "part" $serve "port" "http" "recreate" $recreate }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "kuberay-advisor.fullname" . }}
  namespace: {{ include "kuberay-advisor.namespace" . }}
  {{- include "kuberay-advisor.metadata" (dict "root" . "component" "service" "labels" $serve.labels "annotations" $serve.annotations) | nindent 2 }}
spec:
  {{- include "kuberay-advisor.deployment" $common | nindent 2 }}
  template:
    metadata:
      {{- include "kuberay-advisor.podMetadata" (mustMerge (dict "annotations" (dict "checksum/config" $config)) $common) | nindent 6 }}
    spec:
      {{- include "kuberay-advisor.podSpec" $common | nindent 6 }}
      containers:
        - name: service
          args:
            - serve
            - --config=/etc/kuberay-advisor/config.toml
            {{- with $serve.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- /* Prometheus asks by the Pod's address, which only the Pod itself knows. */}}
          {{- include "kuberay-advisor.container" (mustMerge (dict "env" (list $address $hosts)) $common) | nindent 10 }}
          volumeMounts:
            - name: config
              mountPath: /etc/kuberay-advisor
              readOnly: true
            - name: history
              mountPath: {{ include "kuberay-advisor.history" . }}
            - name: tmp
              mountPath: /tmp
            {{- range $files }}
            {{- include "kuberay-advisor.fileMount" . | nindent 12 }}
            {{- end }}
            {{- with $serve.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $serve.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "kuberay-advisor.fullname" . }}
        - name: history
          {{- if $serve.persistence.enabled }}
          persistentVolumeClaim:
            claimName: {{ default (include "kuberay-advisor.fullname" .) $serve.persistence.existingClaim }}
          {{- else }}
          emptyDir:
            sizeLimit: {{ $serve.persistence.emptyDirSizeLimit }}
          {{- end }}
        - name: tmp
          emptyDir:
            sizeLimit: {{ .Values.tmpSizeLimit }}
        {{- range $files }}
        {{- include "kuberay-advisor.fileVolume" . | nindent 8 }}
        {{- end }}
        {{- with $serve.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
