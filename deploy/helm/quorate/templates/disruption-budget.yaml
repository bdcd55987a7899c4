{{- $values := eq .Values.mode "cluster" | ternary .Values.cluster .Values.discovery }}
{{- if gt (int $values.replicas) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "quorate.selectorLabels" . | nindent 6 }}
{{- end }}
