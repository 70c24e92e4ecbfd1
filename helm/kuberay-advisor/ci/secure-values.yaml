# An operator whose metrics need HTTPS and a token.
operator:
  metricsServicePortName: monitoring-port
  secureMetrics:
    enabled: true
    serverName: operator.example.com
    ca: {existingConfigMap: our-ca, key: ca.pem}
    monitorToken: {existingSecret: metrics-reader, key: bearer}
monitoring:
  operatorMonitor: true
