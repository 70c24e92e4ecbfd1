description: The head's image has a tag that the registry does not have.
before:
  - ray: {head_container: {image: "registry.test/ray:2.61.O"}}
  - {run: kubectl get pods --namespace=team-a, until: ImagePullBackOff}
# When its mirror lacks a tag, containerd tries the registry's name, and reports that error instead of "not found".
expected:
  kind: image-pull-failed
  object: RayCluster team-a/demo
  message: failed to resolve reference "registry.test/ray:2.61.O"
