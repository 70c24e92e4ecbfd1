# The values of a usual installation. They are not the defaults, because each needs something of your cluster.

# Keeps the history on a volume. Needs a default StorageClass that is no network file system.
persistence:
  enabled: true

watcher:
  # These two keep a recommendation within what a webhook that fails open can answer. They need cluster-wide read rights.
  apiServerMetrics:
    enabled: true
  webhookConfigurations:
    enabled: true
  # Keeps other Pods from reading all teams' names and errors. Needs this Secret, with the key "token".
  login:
    existingSecret: advisor-watcher
