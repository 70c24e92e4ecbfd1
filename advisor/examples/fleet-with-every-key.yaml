# Every key of a fleet file; docs/formats.md#fleet-file explains them.
schema: kuberay-advisor/fleet/v1
defaults:
  version: "1.7.0"
  args: --qps=100 --burst=200
  prometheus:
    url: https://mimir.example.com/prometheus
    tenant: platform
    bearer_token_file: token
    ca_file: ca.pem
    last: 6h
  scrape:
    for: 3m
    interval: 5s
operators:
  - name: prod/eu
    prometheus: {cluster: prod-eu, namespace: kuberay}
  - name: prod/us
    version: "1.6.1"
    profile: kuberay
    prometheus: {cluster: prod-us, namespace: kuberay, job: kuberay-operator, matchers: ['env="prod"']}
  - name: edge
    prometheus:
      url: http://prometheus.edge.example.com:9090
      cluster_label: site
      cluster: north
      tenant: null
      bearer_token_file: null
      ca_file: null
      insecure: false
      user: reader
      password_file: edge-password
      headers: {X-Team: ray}
      header_files: {X-Api-Key: edge-key}
      client_cert: edge.pem
      client_key: edge-key.pem
      last: 7d
      until: 2026-11-30T03:00:00Z
  - name: cloud
    prometheus: {url: https://aps.example.com, tenant: null, bearer_token_file: null, sigv4_region: eu-west-1}
  - name: short-lived tokens
    prometheus: {bearer_token_file: null, token_command: kubectl create token reader}
  - name: test
    args: [--qps=20, --burst=40]
    scrape:
      urls: [https://10.0.0.7:8080/metrics, https://10.0.0.8:8080/metrics]
      headers: {X-Team: ray}
      bearer_token_file: token
      ca_file: ca.pem
      insecure: false
      use_proxy: false
  - name: last week's recording
    recording: recordings/monday
  - name: from a ticket
    facts: ticket-4711.facts.yaml
