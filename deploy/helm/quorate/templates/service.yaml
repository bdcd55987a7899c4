# One address for clients, which forwards to the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "quorate.selectorLabels" . | nindent 4 }}
  ports:
    {{- if eq .Values.mode "cluster" }}
    - { name: client, port: 2379, targetPort: client }
    {{- else }}
    - { name: http, port: 8087, targetPort: http }
    {{- end }}
