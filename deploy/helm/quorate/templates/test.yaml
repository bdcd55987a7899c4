# `helm test` uses the Service as a client would.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "quorate.name" . }}-test
  {{- include "quorate.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: test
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
      envFrom:
        - secretRef: { name: {{ quote .Values.cluster.existingSecret }} }
      {{- else }}
      args: [doctor, "http://{{ include "quorate.host" . }}:8087"]
      {{- end }}
