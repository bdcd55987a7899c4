apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "quorate.name" . }}-check-upgrade
  {{- include "quorate.metadata" . | nindent 2 }}
  annotations:
    # Not before a rollback, because a failed hook would leave the release locked in the state pending-rollback.
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- include "quorate.releaseLabels" . | nindent 8 }}
    spec:
      {{- include "quorate.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "quorate.container" . | nindent 10 }}
          {{- include "quorate.hookResources" . | nindent 10 }}
          command: [node, --input-type=module, --eval]
          args:
            - |
              {{- .Files.Get "files/check-upgrade.js" | nindent 14 }}
          env:
            - { name: MODE, value: {{ .Values.mode }} }
            - { name: NAME, value: {{ include "quorate.name" . | quote }} }
            - { name: DOMAIN, value: {{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }} }
            - { name: REPLICAS, value: {{ quote .Values.cluster.replicas }} }
