{{- if .Values.gateway.config }}
{{- $name := printf "%s-gateway" .Release.Name }}
{{- $labels := include "millrace.labels" (list . "gateway") }}
{{- $config := include "millrace.gatewayConfig" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
data:
  gateway.yaml: |
    {{- $config | nindent 4 }}
---
# The site grants each bus and each uplink to one pod at a time, and the others stand by.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  replicas: {{ .Values.gateway.replicas }}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata:
      labels: {{ $labels }}
      annotations:
        checksum/config: {{ sha256sum $config | quote }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 150 # For a Modbus request in flight, and then site.drain.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {{ $labels }}}
      containers:
        - name: millrace-gateway
          {{- include "millrace.container" . | nindent 10 }}
          command: [millrace-gateway, --config, /etc/millrace/gateway.yaml]
          resources: {{ toJson .Values.gateway.resources }}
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
{{- if hasKey .Values.gateway.config "coap" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  type: {{ $.Values.service.type }}
  {{- if ne $.Values.service.type "ClusterIP" }}
  externalTrafficPolicy: Local # coap.allow needs the addresses of the devices.
  {{- end }}
  sessionAffinity: ClientIP # A gateway recognizes only the retransmissions of its own requests.
  selector: {{ $labels }}
  ports:
    - {name: coap, protocol: UDP, port: {{ (.Values.gateway.config.coap).port | default 5683 }}}
{{- end }}
{{- end }}
