# The four dashboards, in the YAML of grafana-dashboard-builder. `make dashboards` writes ../*.json from it.
#
# A name in braces stands for a value below or for a threshold of the advisor ({wait_target_seconds}, {objective_ratio});
# with a format after a colon it becomes part of a text ({limiter_share:.0%}). So braces of PromQL are doubled, and those of a
# legend doubled again. Panels and variables are explained in scripts/dashboards/components.py.
#
# The limits that have no threshold of their own: 900 and 3600 seconds are three and twelve analyses that did not come;
# 30 seconds and one of twenty are what the advisor calls starving (advisor/signals/metrics/priority_history.py).
- name: kuberay-advisor
  project:
    dashboards: [operator-overview, queue-and-priorities, client-and-api, keys]
    # What selects an operator's series; with the controller; those of one of its watchers; those about its container.
    op: cluster=~"$cluster", namespace=~"$namespace", job=~"$job", instance=~"$instance"
    # Series about objects have the object's namespace in that label, where the ServiceMonitor honours labels.
    objects: cluster=~"$cluster", job=~"$job", instance=~"$instance"
    ctl: cluster=~"$cluster", namespace=~"$namespace", job=~"$job", instance=~"$instance", controller=~"$controller"
    side: cluster=~"$cluster", namespace=~"$namespace", job=~"$sidecar", controller=~"$controller"
    # Those of a watcher that are about the whole operator.
    watch: cluster=~"$cluster", namespace=~"$namespace", job=~"$sidecar"
    # The results of recording rules, which have no instance.
    rule: cluster=~"$cluster", namespace=~"$namespace", job=~"$job"
    box: cluster=~"$cluster", namespace=~"$namespace", container="kuberay-operator"
    adv: operator=~"$operator"
    # What series are added up by: one operator, one controller of it.
    by: cluster, namespace, job
    byc: cluster, namespace, job, controller
    since17: KubeRay exposes this from 1.7 on. For 1.4 to 1.6 look at requests by method and code, and at the advisor's findings.
    needs_sidecar: >-
      This needs the advisor's watcher and the operator's log, in which it has seen a reconcile; see kuberay-advisor docs
      sidecar.
    needs_service: This needs the advisor's service, scraped by this data source; see kuberay-advisor docs service.
    needs_delay: This needs the advisor's watcher, or its recording rules for an estimate; see kuberay-advisor docs alerts.
    needs_operator: No operator metrics. Check that it is scraped, that it has a leader, and the filters above.
    # The same in a few words, for stat panels.
    needs_sidecar_short: Needs the watcher
    needs_service_short: Needs the service
    needs_delay_short: Needs watcher or rules
    needs_operator_short: No operator metrics
