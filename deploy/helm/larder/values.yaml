# docs/production.md leads through an installation. A value that is not listed here is refused.

# Several replicas need redis.url in the settings, and either s3.bucket or a volume of the access mode ReadWriteMany.
replicas: 1

image:
  repository: larder                # where you have pushed it
  tag: ""                           # by default the version of Larder that the chart belongs to
  digest: ""                        # sha256:...; counts instead of the tag
  pullPolicy: ""                    # by default Kubernetes decides by the tag
imagePullSecrets: []                # [{ name: SECRET }]

# Larder's own settings, as config/default.yaml explains them: a map, or a file with --set-file settings=larder.yaml
# They are kept in a ConfigMap, so write secrets as ${NAME} or name their files.
# In a map, write {} for a registry without settings: Helm reads a missing value as null, which removes the registry.
settings: {}

# The ID that `larder status` shows after the first start. Set it then: a pod that finds an empty volume or bucket
# refuses to start, instead of serving without the seal and the blocks.
storeId: ""

# Secrets that exist. After a change of one that becomes variables, restart the pods.
environmentSecret: ""               # its keys become environment variables, such as LARDER_ADMIN_TOKEN or HTTPS_PROXY
filesSecret: ""                     # its keys become files in /secrets, where relative paths in the settings start
env: []                             # as in a container: { name, value } or { name, valueFrom }
envFrom: []
extraVolumes: []                    # such as a ConfigMap with your CA certificate
extraVolumeMounts: []

# The volume for /data. `helm uninstall` keeps it. With s3.bucket in the settings, /data is an emptyDir for caches.
volume:
  size: 100Gi
  accessMode: ReadWriteOnce
  storageClass: ""                  # by default that of the cluster
  existingClaim: ""                 # used instead of a new claim or the emptyDir

service:
  type: ClusterIP
  port: null                        # by default 443, or 80 with tls.mode: off
  annotations: {}
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""         # Local keeps the addresses of clients for the audit log

# Serves Larder at the host of publicUrl. Needs tls.mode: off in the settings.
ingress:
  enabled: false
  className: ""
  annotations: {}
  tlsSecret: ""
  path: ""                          # by default /. If publicUrl has a path, your controller has to remove it from requests
  pathType: Prefix

serviceAccount:
  create: false
  name: ""                          # by default that of the release if it is created, else the namespace's default
  annotations: {}                   # for one that is created, such as a role that may use the bucket
  automount: null                   # mounts its token and the cluster's CA; by default only if the settings name these files

serviceMonitor:                     # for the Prometheus operator
  enabled: false
  labels: {}
  interval: ""

fullnameOverride: ""                # the name of all objects; by default that of the release
commonLabels: {}
podLabels: {}
podAnnotations: {}
resources:
  requests: { cpu: 500m, memory: 512Mi }
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

podSecurityContext:
  runAsNonRoot: true
  fsGroup: 1000                     # null where the cluster assigns it, as OpenShift does
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
