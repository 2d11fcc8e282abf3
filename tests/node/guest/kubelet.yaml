apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication:
  x509: {clientCAFile: /etc/node/ca.crt}
tlsCertFile: /etc/node/node.crt
tlsPrivateKeyFile: /etc/node/node.key
cgroupDriver: cgroupfs
# Nothing serves this address: the operator needs no DNS to reach the API server or another replica.
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
