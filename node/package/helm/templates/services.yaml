{{- $labels := include "millrace.labels" (list . "node") }}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{ $labels }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ $labels }}
  ports:
    - {name: native, port: 7400}
    - {name: http, port: 7401}
    {{- with dig "mqtt" "port" 0 .Values.settings | int }}
    - {name: mqtt, port: {{ . }}}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
  labels: {{ $labels }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # No node is ready before it has found the others.
  selector: {{ $labels }}
  ports:
    - {name: native, port: 7400}
    - {name: peer, port: 7402}
