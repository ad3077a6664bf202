# How many nodes. 3 survive the loss of one, 5 the loss of two.
replicas: 3
image:
  repository: hiqlite
  tag: ""  # default: the version of the chart
  pullPolicy: IfNotPresent
# A secret with the keys HQL_SECRET_RAFT and HQL_SECRET_API (16 random characters or more each), and whatever else belongs into the environment, such
# as HQL_S3_KEY and HQL_S3_SECRET. Empty: one is made from the values below.
existingSecret: ""
secretRaft: ""
secretApi: ""
# The old values, which nodes also accept while you change a secret.
secretRaftPrevious: ""
secretApiPrevious: ""
# A change of secretApi or of a previous secret starts a rolling update, which ends the old value. Nodes take new values without a restart.
restartOnSecretChange: true
serviceAccount:
  create: false
  name: ""  # default: the name of the release with `create`, else the default account of the namespace
  annotations: {}  # only with `create`
#    eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/db-backups
service:
  # ClientIP sends all requests of a client to one pod, as the transactions of libSQL clients need. Default: None.
  sessionAffinity: ""
# More keys of the configuration, as HQL_<KEY>.
config: {}
#  HQL_BACKUP_CRON: "0 30 2 * * *"
#  HQL_S3_STORAGE_CLASS: STANDARD_IA
#  HQL_TLS_AUTO_CERTIFICATES: true
# Secrets as files: each is mounted at /etc/hiqlite/<folder>. For certificates, a CA and the users file; name the files in `config`.
secretMounts: {}
#  tls: db-tls
# HTTP or HTTPS. Empty: HTTPS if `config` turns TLS on. Set it if existingSecret or a configuration file does.
probeScheme: ""
storage:
  size: 10Gi
  className: ""
resources:
  requests: {cpu: 100m, memory: 128Mi}
# As in a pod.
imagePullSecrets: []
nodeSelector: {}
tolerations: []
# Your application, beside the node in each pod. It needs Kubernetes 1.30. docs/operations/kubernetes.md lists all keys.
app: {}
#  image: registry.example.org/site:1.4
#  command: [gunicorn, --bind, ":8000", site.wsgi]
#  db: /tmp/site.db
#  port: 8000
#  init: python manage.py migrate
#  singleton: false
#  env: {DATABASE_PATH: /tmp/site.db}
