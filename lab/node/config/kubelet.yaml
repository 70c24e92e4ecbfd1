apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: /var/lib/lab/pki/ca.crt}}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [10.99.0.1]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /var/lib/kubelet/volume-plugins
oomScoreAdj: 0
failCgroupV1: false
# The disk is the machine's, and may be nearly full.
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
