{{- /* A rollout cannot take back a pod that it has stopped. So these Jobs first give the new settings
       to the new image, and check that the site can spare a node. If one fails, so does the upgrade,
       and nothing has changed. The release's own ConfigMaps still have the old values then. */}}
{{- $name := printf "%s-preflight" .Release.Name }}
{{- $labels := include "millrace.labels" (list . "preflight") }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  annotations: {{ include "millrace.preflightHook" -3 }}
data:
  pods: {{ include "millrace.nodePod" . | sha256sum | quote }}
  forced: {{ include "millrace.isForced" . | quote }}
  millraced.yaml: |
    {{- include "millrace.config" . | nindent 4 }}
  {{- if .Values.gateway.config }}
  gateway.yaml: |
    {{- include "millrace.gatewayConfig" . | nindent 4 }}
  {{- end }}
  {{- (.Files.Glob "scripts/{preflight,may-restart}.sh").AsConfig | nindent 2 }}
{{- if .Values.rules }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-rules
  labels: {{ $labels }}
  annotations: {{ include "millrace.preflightHook" -3 }}
data: {{ toJson .Values.rules }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  annotations: {{ include "millrace.preflightHook" -1 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: millrace
          {{- include "millrace.container" . | nindent 10 }}
          command: [sh, /etc/millrace/preflight.sh, {{ add1 .Release.Revision | quote }}]
          # Settings are checked against the memory limit, so it is that of a node.
          resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {{ .Values.resources.limits | default dict | toJson }}}
          volumeMounts:
            - {name: config, mountPath: /etc/millrace}
            - {name: installed, mountPath: /etc/millrace-installed}
            {{- if not .Values.insecure }}
            - {name: tls, mountPath: /etc/millrace-tls}
            {{- end }}
            {{- if .Values.rules }}
            - {name: rules, mountPath: /etc/millrace-rules}
            {{- end }}
            {{- if .Values.secret }}
            - {name: secret, mountPath: /etc/millrace-secret}
            {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}}}
        - {name: installed, configMap: {name: {{ .Release.Name | quote }}, optional: true}}
        {{- if not .Values.insecure }}
        - {name: tls, secret: {secretName: {{ include "millrace.tlsSecret" . }}, defaultMode: 0440}}
        {{- end }}
        {{- if .Values.rules }}
        - {name: rules, configMap: {name: {{ $name }}-rules}}
        {{- end }}
        {{- with .Values.secret }}
        - {name: secret, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
{{- if .Values.gateway.config }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-gateway
  labels: {{ $labels }}
  annotations: {{ include "millrace.preflightHook" -2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: millrace-gateway
          {{- include "millrace.container" . | nindent 10 }}
          command: [millrace-gateway, --config, /etc/millrace/gateway.yaml, --check]
          resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
          volumeMounts:
            - {name: config, mountPath: /etc/millrace}
            {{- if not .Values.insecure }}
            - {name: tls, mountPath: /etc/millrace-tls}
            {{- end }}
            {{- if .Values.gateway.secret }}
            - {name: secret, mountPath: /etc/millrace-secret}
            {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}}}
        {{- if not .Values.insecure }}
        - {{ include "millrace.clientVolume" (list . "gateway") | indent 10 | trim }}
        {{- end }}
        {{- with .Values.gateway.secret }}
        - {name: secret, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
{{- end }}
