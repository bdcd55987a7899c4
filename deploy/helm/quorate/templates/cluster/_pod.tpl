{{/*
A port's name with a hash of the members' pod template. The hook has no API rights, so DNS is its only way to see that
the pods already have the template of an upgrade, which then restarts none of them.
*/}}
{{- define "quorate.revisionPort" -}}
rev-{{ include "quorate.memberPod" (list . "unknown") | fromYaml | toJson | sha256sum | trunc 11 }}
{{- end }}

{{/* The members' pod template, given a list of the chart's context and the name of the revision's port. */}}
{{- define "quorate.memberPod" -}}
{{- $revisionPort := last . }}
{{- with first . }}
{{- $cluster := .Values.cluster }}
{{- $env := mergeOverwrite (include "quorate.clusterDefaults" . | fromYaml) (.Values.env | default dict) -}}
metadata: {{- include "quorate.podMetadata" . | nindent 2 }}
spec:
  {{- include "quorate.podSpec" . | nindent 2 }}
  {{- include "quorate.servingPodSpec" . | nindent 2 }}
  terminationGracePeriodSeconds: 90
  containers:
    - name: etcd
      {{- include "quorate.container" . | nindent 6 }}
      args: [join, --, etcd]
      env: {{- include "quorate.env" (list (include "quorate.clusterEnv" .) $env) | nindent 8 }}
      envFrom:
        # While the join URL is being replaced, its Secret has a second key.
        {{- range list $cluster.existingSecret $cluster.backup.existingSecret | compact }}
        - secretRef: { name: {{ quote . }} }
        {{- end }}
        {{- range .Values.extraEnvFrom }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - { name: client, containerPort: 2379 }
        {{- if include "quorate.hasPlainPort" . }}
        - { name: plain, containerPort: 2378 }
        {{- end }}
        - { name: peer, containerPort: 2380 }
        - { name: metrics, containerPort: 2381 }
        - { name: agent, containerPort: 2384 }
        - { name: status, containerPort: 2385 }
        # Nothing listens here. Only the name matters, for the check before an upgrade.
        - { name: {{ $revisionPort }}, containerPort: 9 }
      # etcd does not run while its pod waits for a vacancy or takes part in a recovery, and a restart would
      # interrupt both. So these two probes only check the agent, whose watchdog restarts an etcd that hangs.
      startupProbe:
        tcpSocket: { port: status }
        periodSeconds: 2
        failureThreshold: 150
      livenessProbe:
        tcpSocket: { port: status }
        timeoutSeconds: 10
      readinessProbe:
        httpGet: { path: /readyz, port: status }
        periodSeconds: 3
        timeoutSeconds: 5
      # A rollout stops this pod as soon as the previous one is ready, but DNS can return that pod's old address
      # for 30 more seconds. Until then, the other members may need this one for their quorum.
      lifecycle:
        preStop:
          exec: { command: [sleep, "30"] }
      resources: {{- toYaml $cluster.resources | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/quorate }
        - { name: tmp, mountPath: /tmp }
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
    {{- range .Values.sidecars }}
    - {{ toJson . }}
    {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}
