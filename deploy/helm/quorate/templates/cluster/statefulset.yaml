{{- if eq .Values.mode "cluster" }}
{{- $cluster := .Values.cluster }}
{{- $isMounted := false }}
{{- range .Values.extraVolumeMounts }}
{{- $isMounted = or $isMounted (hasPrefix (print (clean .mountPath) "/") (print (clean $cluster.backup.to) "/")) }}
{{- end }}
{{- if and (hasPrefix "/" $cluster.backup.to) (not $isMounted) }}
{{- fail (printf "cluster.backup.to is %s, which is on no volume; add one to extraVolumes and extraVolumeMounts" $cluster.backup.to) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  replicas: {{ $cluster.replicas }}
  serviceName: {{ include "quorate.name" . }}-members
  # Start all pods at once, because none of them becomes ready until a majority is running.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "quorate.selectorLabels" . | nindent 6 }}
  template: {{- include "quorate.memberPod" (list . (include "quorate.revisionPort" .)) | nindent 4 }}
  {{- include "quorate.volumeClaimTemplates" (list . $cluster.persistence) | nindent 2 }}
{{- end }}
