# Used by name, without values of the project: braces stay single here.
- name: variables
  templates:
    - source-variable:
        name: datasource
        label: Data source
        query: prometheus
    - labelled-query:
        name: cluster
        label: Cluster
        description: The label cluster, where the store has several. Hidden; `--clusters` writes the dashboards with it.
        query: label_values(controller_runtime_max_concurrent_reconciles{controller=~"ray.+"}, cluster)
        all: .*
        hidden: true
    - labelled-query:
        name: namespace
        label: Namespace
        description: The operator's namespace, not that of its objects.
        query: label_values(controller_runtime_max_concurrent_reconciles{cluster=~"$cluster", controller=~"ray.+"}, namespace)
        all: .*
    - labelled-query:
        name: job
        label: Job
        description: >-
          The operator's scrape job. All means the jobs that the alerts select, by default those with kuberay-operator
          in their name; choose yours if it has another.
        query: label_values(controller_runtime_max_concurrent_reconciles{cluster=~"$cluster", namespace=~"$namespace", controller=~"ray.+"}, job)
        # Every controller has the same metrics, and Kueue even has controllers with KubeRay's names.
        all: .*kuberay-operator.*
    - labelled-query:
        name: instance
        label: Instance
        description: Replicas of the operator. One leads; the others stand by and have no controllers.
        query: label_values(up{cluster=~"$cluster", namespace=~"$namespace", job=~"$job"}, instance)
        all: .+
    - labelled-query:
        name: controller
        label: Controller
        description: Each has a queue and workers of its own.
        query: label_values(controller_runtime_max_concurrent_reconciles{cluster=~"$cluster", namespace=~"$namespace", job=~"$job", instance=~"$instance"}, controller)
        all: .+
- name: sidecar-variable
  templates:
    - labelled-query:
        name: sidecar
        label: Watcher job
        description: The scrape job of the advisor's watcher.
        query: label_values(kuberay_advisor_active_workers{cluster=~"$cluster", namespace=~"$namespace"}, job)
        all: .+
- name: operator-variable
  templates:
    - labelled-query:
        name: operator
        label: Operator in the advisor
        description: The operator's name in the advisor's service, usually cluster/namespace/job.
        query: label_values(kuberay_advisor_operator_state, operator)
        all: .+
- name: address-variable
  templates:
    - text-variable:
        name: advisor
        label: Advisor at
        description: >-
          URL of the advisor's service, such as http://127.0.0.1:8095; panels link to its pages, or to
          KubeRay's guide until it is set.
        text: https://docs.ray.io/en/latest/cluster/kubernetes/user-guides/observability.html#
