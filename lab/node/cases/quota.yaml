description: The namespace's CPU quota is below the head's request.
before:
  - run: kubectl create quota cpu-quota --namespace=team-a --hard=requests.cpu=100m
  - {run: kubectl describe quota --namespace=team-a, until: 'requests.cpu +0'}
  - ray: {}
  - {run: kubectl get events --namespace=team-a, until: exceeded quota}
expected: {kind: quota-exceeded, object: RayCluster team-a/demo, message: 'exceeded quota: cpu-quota'}
