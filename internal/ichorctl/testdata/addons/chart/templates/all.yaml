apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}}
data:
  greeting: {{ .Values.greeting | quote }}
  kubernetes: {{ .Capabilities.KubeVersion.Minor | quote }}
  {{- with .Values.operator }}
  replicas: {{ .replicas | quote }}
  {{- end }}
{{- if .Values.generate }}
---
apiVersion: v1
kind: Secret
metadata: {name: key}
stringData: {key: generated}
{{- end }}
{{- range list "post-install" "pre-delete" "test" }}
---
apiVersion: batch/v1
kind: Job
metadata: {generateName: {{ . }}-, annotations: {helm.sh/hook: {{ . }}}}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}, annotations: {helm.sh/hook: pre-install}}
