apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{ include "millrace.labels" (list . "node") }}
data:
  # The next upgrade compares its values with these.
  replicas: {{ .Values.replicas | quote }}
  founders: {{ .Values.founders | quote }}
  insecure: {{ .Values.insecure | quote }}
  storage: {{ toJson .Values.storage | quote }}
  pods: {{ include "millrace.nodePod" . | sha256sum | quote }}
  # For ready.sh.
  forced: {{ include "millrace.isForced" . | quote }}
  millraced.yaml: |
    {{- include "millrace.config" . | nindent 4 }}
  # With this file, the CLI in a node's pod is an admin.
  client.conf: |
    node = /run/millrace/admin.sock
  # For a pod that has no running node.
  admin.conf: |
    node = {{ include "millrace.seeds" . }}
    {{- if not .Values.insecure }}
    tls-ca = /etc/millrace-tls/ca.crt
    tls-cert = /etc/millrace-tls/admin.crt
    tls-key = /etc/millrace-tls/admin.key
    {{- end }}
  {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}
{{- if .Values.rules }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-rules
  labels: {{ include "millrace.labels" (list . "node") }}
data: {{ toJson .Values.rules }}
{{- end }}
