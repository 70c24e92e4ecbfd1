description: A firewall drops the API server's packets to the operator's port, as on many EKS clusters; a head has a wrong image.
before:
  # 6443 is the API server's group. The rule is in the node's network namespace.
  - run: iptables --append OUTPUT --protocol tcp --dport 8080 --match owner --gid-owner 6443 --jump DROP
  - ray: {head_container: {image: "registry.test/ray:2.61.O"}}
  - {run: kubectl get pods --namespace=team-a, until: ImagePullBackOff}
after:
  - run: iptables --delete OUTPUT --protocol tcp --dport 8080 --match owner --gid-owner 6443 --jump DROP
observe_seconds: 20
requests: [portforward]
# When its mirror lacks a tag, containerd tries the registry's name, and reports that error instead of "not found".
expected:
  kind: image-pull-failed
  object: RayCluster team-a/demo
  message: failed to resolve reference "registry.test/ray:2.61.O"
