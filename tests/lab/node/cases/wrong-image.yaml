description: The head's image has a tag that the registry does not have.
before:
  - ray: {head_container: {image: "registry.test/ray:2.61.O"}}
  - {run: kubectl get pods --namespace=team-a, until: ImagePullBackOff}
expected: {kind: image-pull-failed, object: RayCluster team-a/demo, message: 'ray:2\.61\.O.*not found'}
