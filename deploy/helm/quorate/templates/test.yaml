# `helm test` uses the Service as a client would.
{{- $metadata := include "quorate.hookMetadata" . | fromYaml }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "quorate.name" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  {{- merge (dict "annotations" (dict "helm.sh/hook" "test")) $metadata | toYaml | nindent 2 }}
spec:
  {{- include "quorate.podSpec" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "quorate.container" . | nindent 6 }}
      {{- include "quorate.hookResources" . | nindent 6 }}
      {{- if eq .Values.mode "cluster" }}
      command: [sh, -ec]
      args:
        - |
          quorate status --machine {{ include "quorate.name" . }}-0.{{ include "quorate.membersDomain" . }}
          quorate ctl --join-url "$QUORATE_JOIN_URL" --endpoints https://{{ include "quorate.host" . }}:2379 endpoint health
      env: {{- include "quorate.joinUrlEnv" . | nindent 8 }}
      envFrom:
        - secretRef: { name: {{ quote .Values.cluster.existingSecret }} }
      {{- else }}
      args: [doctor, "http://{{ include "quorate.host" . }}:8087"]
      {{- end }}
