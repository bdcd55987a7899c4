{{- if eq .Values.mode "discovery" }}
{{- $discovery := .Values.discovery }}
{{- $hasVolume := empty $discovery.store.endpoints }}
{{- if and $hasVolume (gt (int $discovery.replicas) 1) }}
{{- fail "several pods cannot share a SQLite registry; set discovery.store.endpoints, or set discovery.replicas to 1" }}
{{- end }}
{{- if and $hasVolume $discovery.store.existingSecret }}
{{- fail "discovery.store.existingSecret needs discovery.store.endpoints" }}
{{- end }}
{{- /* `quorate new --signed` puts this server into the join URL, so it must not be the pod's loopback address. */}}
{{- $env := mergeOverwrite (dict "QUORATE_SERVER" (include "quorate.publicUrl" .)) (.Values.env | default dict) }}
apiVersion: apps/v1
kind: {{ $hasVolume | ternary "StatefulSet" "Deployment" }}
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  replicas: {{ $discovery.replicas }}
  selector:
    matchLabels: {{- include "quorate.selectorLabels" . | nindent 6 }}
  template:
    metadata: {{- include "quorate.podMetadata" . | nindent 6 }}
    spec:
      {{- include "quorate.podSpec" . | nindent 6 }}
      {{- include "quorate.servingPodSpec" . | nindent 6 }}
      containers:
        - name: discovery
          {{- include "quorate.container" . | nindent 10 }}
          args: [serve{{ if not $discovery.dns.enabled }}, --listen-dns={{ end }}]
          env: {{- include "quorate.env" (list (include "quorate.discoveryEnv" .) $env) | nindent 12 }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - { name: http, containerPort: 8087 }
            - { name: dns, containerPort: 8053, protocol: UDP }
            - { name: dns-tcp, containerPort: 8053, protocol: TCP }
          startupProbe:
            httpGet: { path: /version, port: http }
            periodSeconds: 2
            timeoutSeconds: 10
            # An hour, because the first start after an upgrade may convert a large registry.
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /version, port: http }
            timeoutSeconds: 10
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
          # Keep serving until every node has removed this pod from the Service.
          lifecycle:
            preStop:
              exec: { command: [sleep, "3"] }
          resources: {{- toYaml $discovery.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorate }
            - { name: tmp, mountPath: /tmp }
            {{- if $discovery.store.existingSecret }}
            - { name: store, mountPath: /etc/quorate/store, readOnly: true }
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.sidecars }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- if not $hasVolume }}
        - { name: data, emptyDir: {} }
        {{- end }}
        {{- with $discovery.store.existingSecret }}
        - name: store
          secret: { secretName: {{ quote . }}, defaultMode: 0440 }
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- if $hasVolume }}
  serviceName: {{ include "quorate.name" . }}
  # With the default policy, an upgrade could not replace a pod that a wrong setting keeps from starting.
  podManagementPolicy: Parallel
  {{- include "quorate.volumeClaimTemplates" (list . $discovery.persistence) | nindent 2 }}
  {{- end }}
{{- end }}
