{{/* The labels of a component, and its selector. Argument: (list $ COMPONENT). */}}
{{- define "millrace.labels" -}}
{{- dict "app.kubernetes.io/name" "millrace" "app.kubernetes.io/instance" (first .).Release.Name
    "app.kubernetes.io/component" (last .) | toJson }}
{{- end }}

{{/* The host of a pod. Argument: (list $ ORDINAL). */}}
{{- define "millrace.host" -}}
{{- printf "%s-%d.%s-peers" (first .).Release.Name (last .) (first .).Release.Name }}
{{- end }}

{{/* The native ports of the founders, which are members for good, separated by commas. */}}
{{- define "millrace.seeds" -}}
{{- range $at := until (int .Values.founders) }}
{{- if $at }},{{ end }}{{ include "millrace.host" (list $ (add1 $at)) }}:7400
{{- end }}
{{- end }}

{{- define "millrace.tlsSecret" -}}
{{- .Values.tlsSecret | default (printf "%s-tls" .Release.Name) | quote }}
{{- end }}

{{/* A volume with the CA and one client's certificate. Argument: (list $ CLIENT). */}}
{{- define "millrace.clientVolume" -}}
name: tls
secret:
  secretName: {{ include "millrace.tlsSecret" (first .) }}
  defaultMode: 0440
  items:
    {{- range list "ca.crt" (print (last .) ".crt") (print (last .) ".key") }}
    - {key: {{ . }}, path: {{ . }}}
    {{- end }}
{{- end }}

{{/* What all pods have in common. It satisfies the Pod Security level `restricted`. */}}
{{- define "millrace.pod" -}}
enableServiceLinks: false # A node rejects the variables MILLRACE_* that Services would define.
automountServiceAccountToken: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: 7400
  runAsGroup: 7400
  fsGroup: 7400
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "millrace.container" -}}
image: {{ required "set image to an image that you have built from the Containerfile" .Values.image | quote }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The number of pods that may be members before an upgrade, or 0 if `lookup` finds nothing. After
     kubectl scale, the StatefulSet can have fewer pods than the release, or more. */}}
{{- define "millrace.replicasBefore" -}}
{{- max (lookup "v1" "ConfigMap" .Release.Namespace .Release.Name | dig "data" "replicas" 0 | int)
    (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 | int) }}
{{- end }}

{{/* millraced.yaml. start.sh adds what differs between the pods. */}}
{{- define "millrace.config" -}}
{{- $nodes := list }}
{{- range $at := until (int .Values.founders) }}
{{- $nodes = append $nodes (dict "id" (add1 $at) "host" (include "millrace.host" (list $ (add1 $at)))) }}
{{- end }}
{{- $own := dict "node" (dict "data_dir" "/var/lib/millrace/data")
    "cluster" (dict "id" .Release.Name "nodes" $nodes) }}
{{- if not .Values.insecure }}
{{- $_ := set $own "tls" (dict "ca" "/etc/millrace-tls/ca.crt" "mode" "demand") }}
{{- $_ := set $own "access" (dict "required" true) }}
{{- end }}
{{- if .Values.rules }}
{{- $_ := set $own "rules" (dict "files" (list "/etc/millrace-rules/*")) }}
{{- end }}
{{- /* The Services, the scripts and the pods' variables depend on these settings too. */}}
{{- $fixed := dict "node" (dict "id" "") "tls" (dict "cert" "" "key" "")
    "listen" (dict "native_port" "" "http_port" "" "peer_port" "" "admin_socket" "") }}
{{- range $section, $settings := mergeOverwrite $fixed (deepCopy $own) }}
{{- range $key, $_ := $settings }}
{{- if hasKey (get $.Values.settings $section | default dict) $key }}
{{- fail (printf "remove settings.%s.%s: the chart sets it" $section $key) }}
{{- end }}
{{- end }}
{{- end }}
{{- $open := ternary (dict "listen" (dict "host" "0.0.0.0")) (dict) .Values.insecure }}
{{- mergeOverwrite $open (deepCopy .Values.settings) $own | toYaml }}
{{- end }}

{{- define "millrace.gatewayConfig" -}}
{{- $site := dict "nodes" (include "millrace.seeds" . | splitList ",") }}
{{- if not .Values.insecure }}
{{- $site = merge $site (dict "tls_ca" "/etc/millrace-tls/ca.crt"
    "tls_cert" "/etc/millrace-tls/gateway.crt" "tls_key" "/etc/millrace-tls/gateway.key") }}
{{- end }}
{{- mergeOverwrite (dict "site" $site) .Values.gateway.config | toYaml }}
{{- end }}

{{/* --reuse-values would keep a plain switch on for good, so the override names its one revision. */}}
{{- define "millrace.isForced" -}}
{{- eq (int .Values.forceRevision) .Release.Revision }}
{{- end }}

{{/* The annotations of an object of the preflight check. Argument: its place in the order. */}}
{{- define "millrace.preflightHook" -}}
{{- dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-weight" (toString .)
    "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" | toJson }}
{{- end }}
