{{- include "kuberay-advisor.resolve" . }}
{{- if and .Values.tests.enabled (or .Values.serve.enabled (include "kuberay-advisor.sidecarUrl" .)) }}
{{- $urls := list }}
{{- if .Values.serve.enabled }}
{{- $urls = append $urls (printf "http://%s.%s.svc:%v/healthz" (include "kuberay-advisor.fullname" .) (include "kuberay-advisor.namespace" .) .Values.serve.service.port) }}
{{- end }}
{{- with include "kuberay-advisor.sidecarUrl" . }}
{{- $urls = append $urls (printf "%s/v1/check" .) }}
{{- end }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "kuberay-advisor.suffixed" (list . "test") }}
  namespace: {{ include "kuberay-advisor.namespace" . }}
  {{- /* The Pod stays until the next test: Helm 3 reads --logs only after it has applied hook-succeeded. */}}
  {{- include "kuberay-advisor.metadata" (dict "root" . "component" "test" "annotations" (dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation")) | nindent 2 }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with include "kuberay-advisor.imagePullSecrets" . | trim }}
  {{- . | nindent 2 }}
  {{- end }}
  securityContext:
    {{- include "kuberay-advisor.podSecurityContext" . | nindent 4 }}
  containers:
    - name: ask
      image: {{ include "kuberay-advisor.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        - python
        - -c
        - |
          import os, sys, time, urllib.error, urllib.request
          def check(url):
              try:
                  urllib.request.urlopen(url, timeout=10).close()
              except urllib.error.HTTPError as error:
                  return f"{url}: {error.code}\n{error.read(4000).decode(errors='replace')}"
              except OSError as error:
                  return f"{url}: {error}"
          # The first scrape and the first lists take a moment after an installation.
          deadline = time.monotonic() + float(os.environ.get("WAIT_SECONDS", "60"))
          while (problems := list(filter(None, map(check, sys.argv[1:])))) and time.monotonic() < deadline:
              time.sleep(2)
          if problems:
              sys.exit("\n".join([*problems, "kuberay-advisor check also sees the operator, monitors and rules, and prints a fix for each."]))
          print("ok:", *sys.argv[1:])
        {{- toYaml $urls | nindent 8 }}
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        {{- toYaml .Values.securityContext | nindent 8 }}
      resources:
        requests:
          cpu: 10m
          memory: 32Mi
        limits:
          memory: 64Mi
{{- end }}
