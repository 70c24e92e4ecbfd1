description: The head's image cannot be pulled, and the Secret in its imagePullSecrets does not exist.
is_lean: true
before:
  - ray:
      head_pod: {imagePullSecrets: [{name: team-registry}]}
      head_container: {image: "registry.test/private/ray:2.61.0"}
  - {run: kubectl get pods --namespace=team-a, until: ImagePullBackOff}
expected: {kind: image-pull-failed, object: RayCluster team-a/demo, message: team-registry}
why: {link: head, reason: image-pull-failed, texts: [team-registry], never: [add an imagePullSecret]}
