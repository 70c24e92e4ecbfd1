description: The head's own init container waits for a database whose Service does not exist.
is_lean: true
before:
  - ray:
      head_pod:
        initContainers:
          - name: wait-for-db
            image: registry.test/ray:2.61.0
            command: [/bin/sh, -c, "until getent hosts postgres; do echo 'cannot resolve postgres, trying again'; sleep 3; done"]
  - {run: kubectl logs --namespace=team-a --selector=ray.io/node-type=head --container=wait-for-db --tail=50, until: '(cannot resolve.*\n){30}'}
why: {link: head, reason: ray-error, texts: [cannot resolve postgres, wait-for-db], never: [is usual, more CPU, rayStartParams]}
