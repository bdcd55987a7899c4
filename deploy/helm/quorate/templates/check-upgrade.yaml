{{- if .Values.upgradeCheck.enabled }}
{{- $isCluster := eq .Values.mode "cluster" }}
{{- $domain := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
{{- $upgrade := dict "mode" .Values.mode "name" (include "quorate.name" .) "namespace" .Release.Namespace "domain" $domain }}
{{- /* A release that gains a fullnameOverride, or a subchart that loses one, may have been running under the release's name. */}}
{{- if or .Chart.IsRoot (not .Values.fullnameOverride) }}
{{- $_ := set $upgrade "releaseName" .Release.Name }}
{{- end }}
{{- if $isCluster }}
{{- $_ := set $upgrade "replicas" .Values.cluster.replicas }}
{{- $_ := set $upgrade "revisionPort" (include "quorate.revisionPort" .) }}
{{- $_ := set $upgrade "secret" .Values.cluster.existingSecret }}
{{- end }}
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
    metadata: {{- include "quorate.hookMetadata" . | nindent 6 }}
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
            - name: UPGRADE
              value: {{ toJson $upgrade | quote }}
          {{- if $isCluster }}
          volumeMounts: [{ name: join, mountPath: /etc/quorate/join, readOnly: true }]
      volumes:
        # The hook only reads the names of the keys. The Secret may not exist before the first installation.
        - name: join
          secret: { secretName: {{ quote $upgrade.secret }}, optional: true, defaultMode: 0400 }
          {{- end }}
{{- end }}
