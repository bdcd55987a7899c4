{{- if include "quorate.hasPlainPort" . }}
# The plain port has its own Service, so that service.type can never expose it outside Kubernetes.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}-plain
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  selector: {{- include "quorate.selectorLabels" . | nindent 4 }}
  ports:
    - { name: plain, port: 2379, targetPort: plain }
{{- end }}
