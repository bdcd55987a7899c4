{{- if eq .Values.mode "cluster" }}
# Gives each pod a DNS name, which it keeps when its address changes.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}-members
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # Members must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selectorLabels" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: agent, port: 2384 }
    - { name: status, port: 2385 }
---
# Lists only the pods that are ready and not terminating, for the check before an upgrade.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}-ready
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  ipFamilyPolicy: SingleStack
  selector: {{- include "quorate.selectorLabels" . | nindent 4 }}
  ports:
    - { name: status, port: 2385 }
    # DNS only has this port if a pod has it too, which is not the case after an upgrade that has failed halfway.
    {{- $revisionPort := include "quorate.revisionPort" . }}
    - { name: {{ $revisionPort }}, port: 9, targetPort: {{ $revisionPort }} }
{{- end }}
