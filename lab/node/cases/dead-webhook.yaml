description: An admission webhook for Pods has a Service, but no Pod behind it.
before:
  - run: kubectl create service clusterip policy --namespace=team-a --tcp=443:8443
  - apply:
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingWebhookConfiguration
      metadata: {name: policy}
      webhooks:
        - name: pods.policy.example.com
          admissionReviewVersions: [v1]
          sideEffects: None
          clientConfig: {service: {namespace: team-a, name: policy, path: /validate}}
          namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: team-a}}
          rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  - ray: {}
  - {run: kubectl get events --namespace=team-a, until: failed calling webhook}
after:
  - run: kubectl delete validatingwebhookconfiguration policy --ignore-not-found
expected: {kind: webhook-unreachable, object: RayCluster team-a/demo, message: failed calling webhook "pods.policy.example.com"}
