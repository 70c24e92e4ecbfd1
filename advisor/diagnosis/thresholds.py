"""The limits at which the rules report their findings. Users can override each of them.

For example, if ``wait_target_seconds`` is 5, the rules call a mean queue wait of 6 s critical, unless the objects
waited for the operator's start. That severity is a proposal, which `rating` can change. The first paragraph of each
field's docstring is for users: ``scripts/generate_docs.py`` copies it to ``docs/settings.md``. A second paragraph has
the exceptions and further uses.
"""

import msgspec

from advisor.model.inputs.policy import Factor, Positive


class Thresholds(msgspec.Struct, frozen=True, kw_only=True):
    """The limits at which findings are reported; ratios are 0..1."""

    wait_target_seconds: Positive = 5.0
    """The longest acceptable queue wait, at which the recommendation aims: a person who creates a cluster hardly
    notices a shorter wait. A controller's mean wait of this length is critical. But where the operator delay is known,
    the objective decides the severity.

    A single such wait is a warning. Neither applies if the objects waited for the operator's start. A reconcile, a
    batch or a single wait in the client's rate limiter also counts as long from this time."""
    wait_warning_seconds: float = 1.0
    """A controller's mean queue wait is worth a warning from this length, unless the objects waited for the operator's
    start. A shorter wait matters little, because a Pod's start takes longer anyway.

    A mean wait in the client's rate limiter also counts as long from this time."""
    target_utilisation: Factor = 0.7
    """The share of the time for which a controller's workers are planned to be busy. From this share they count as
    mostly busy, because any burst then makes the waits grow steeply (M/M/c)."""
    limiter_share: float = 0.3
    """If the workers of all controllers together spend at least this share of their busy time in the client's rate
    limiter, the limiter is a cause.

    The exception is a mean wait below 0.5 ms, if fewer than 2% of the API requests wait and none waits long. The
    limiter is not reported while many writes fail."""
    limiter_noticed_share: float = 0.1
    """This smaller share of the workers' busy time makes the client's rate limiter a cause if `limited_requests_share`
    of the API requests wait in it, because its bucket is then often empty.

    If the share is not measured, it is enough that a busy operator's log reports such waits for this share of the
    time."""
    limited_requests_share: float = 0.25
    """If at least this share of the API requests waits more than 5 ms in the client's rate limiter, its bucket counts
    as often empty. That alone does not make the limiter a cause: the waits must also take `limiter_noticed_share` of
    the workers' busy time.

    Below a fifth of this share, the bucket counts as rarely empty."""
    plateau_tolerance: float = 0.15
    """If objects wait for a worker while the rate of API requests is within this fraction of QPS, the client's rate
    limiter is taken to cap that rate.

    A rate further below QPS excludes the limiter. Measured waits in the limiter count for more than this comparison."""
    batch_seconds: float = 60.0
    """If QPS alone makes a batch of objects take at least this long, the client's rate limiter is a cause.

    This applies only if the real duration of the batch is unknown, and API requests are not known to go out more slowly
    than QPS allows, by more than `plateau_tolerance`."""
    batch_tolerance: float = 0.4
    """The share of a batch's real duration that QPS may leave unexplained, and still count as the cause. With 0.4, QPS
    must explain at least 60 s of a batch that took 100 s."""
    slow_write_seconds: float = 0.1
    """The operator's writes count as slow if they take at least this long on average. A write usually takes 5 to 30 ms
    in a healthy cluster; Kubernetes' own objective of 1 s is for the 0.99 quantile, not the mean.

    Slow writes are a cause only if API requests also take `api_share` of the workers' busy time. A poll of a running
    job counts as slow from the same time."""
    usual_write_seconds: Positive = 0.03
    """The mean time of a write at an API server of usual speed. If writes are slow, the time above this counts as lost.

    An admission webhook or a queue in the API server is blamed only if it adds at least this much time."""
    queueing_share: float = 0.5
    """The API server counts as congested if an API request takes longer with many in flight than with few, by at least
    this share of the time of a write. With 0.5, twice the workers would then gain less than a third.

    The difference must also be at least the usual time of a write."""
    api_share: float = 0.5
    """Slow writes make the API server a cause only if API requests take at least this share of the workers' busy time.

    If the share is not measured, it is assumed to be reached, unless calls to other services are shown to take the
    time."""
    too_many_requests_ratio: float = 0.05
    """If the API server answers at least this share of the operator's API requests with 429, it sheds load, and is a
    cause however quick its writes are. The client then waits as long as Retry-After demands.

    A few such answers, fewer than `fewest_errors`, are noise whatever their share is."""
    external_share: float = 0.5
    """Calls to other services, such as Ray's dashboard, are a cause if they take at least this share of the busy time
    of the controllers that make them.

    These controllers must not be idle: they keep at least `idle_workers` workers busy. The calls are also a cause if
    they hang, or if there are at least this many timeouts for each reconcile."""
    hot_key_share: float = 0.5
    """One object is hot if, for some time, it takes at least this share of its controller's busy time.

    A few objects that occupy the workers, or loops that cause an incident, need the same share together. Queued objects
    are taken to wait for their own running reconcile if a worker was idle beside them at this share of the scrapes."""
    hot_key_per_second: float = 1.0
    """A hot object is reconciled too often from this many reconciles a second; KubeRay's fastest regular poll is one in
    2 s, for a RayService.

    If the reconciles may be real work, because they make API requests, the higher limit for a loop applies instead."""
    error_ratio: float = 0.2
    """If at least this share of the reconciles of all controllers together fails, the retries are a load of their own.
    Write conflicts, and errors that only queue an object again, do not count as failures.

    The same share of one controller's reconciles is reported too. But if another client writes to the same objects,
    this many conflicts for each reconcile are such a load too."""
    fewest_errors: int = 5
    """Fewer failed reconciles than this are noise, whatever their share is, unless at least 95% of one controller's
    reconciles fail. The same limit applies separately to write conflicts, and to answers with 429.

    They are counted in each period that is diagnosed."""
    conflict_ratio: float = 0.1
    """Write conflicts are reported if at least this share of the operator's PUT and PATCH requests is refused with 409,
    unless there are so few that they are noise, fewer than `fewest_errors`. A few per cent happen in a healthy operator
    that reads its own stale cache."""
    passive_reconciles_per_write: float = 2.0
    """If the operator runs at least this many reconciles for each of its own writes, another client is taken to change
    its objects.

    Before a finding about write conflicts blames another client, the polls of running jobs are subtracted."""
    cpu_throttled_ratio: float = 0.25
    """If the operator is stopped in less than this share of the CPU periods (CFS), its CPU limit is not a cause.

    From this share, the used share of the limit decides. If the use or the limit is unknown, this share alone makes the
    limit a cause."""
    cpu_used_ratio: float = 0.8
    """The CPU limit is a cause if the operator uses at least this share of it, unless the operator is known to be
    seldom throttled, in less than `cpu_throttled_ratio` of the CPU periods. The use comes in bursts, so a mean of 100%
    is never seen."""
    over_provisioned_workers: float = 16.0
    """Unused workers are reported only if one controller has at least this many workers. Fewer do not matter, because
    an idle worker is only a sleeping goroutine. A number that the advisor may itself recommend, any up to
    `policy.max_workers`, is never reported, even if it is above this limit."""
    over_provisioned_ratio: float = 0.25
    """Unused workers are reported only if no controller ever had more than this share of the largest number of workers
    busy at the same time. So with 0.25 and 16 workers, at most 4 may have been busy. Such a setting is more risk than
    use."""
    lowering_seconds: float = 1800.0
    """Unused workers lead to the advice to lower their number only if the whole observation is at least this long, and
    at least one worker was busy at its peak. A shorter observation seldom includes a burst."""
    peak_of_mean: Factor = 4.0
    """If the peak of a controller's busy workers is not measured, it is taken to be this many times their mean."""
    initial_list_keys: float = 10.0
    """A start-up is reported if at least this many objects wait at priority -100 at the same time.

    Each controller's queue is counted by itself, and the queues are not added up. A wave of reconciles after a restart
    or from a resync also needs at least this many objects of one controller, at any priority."""
    elsewhere_seconds: float = 60.0
    """A RayCluster that waits for something outside the operator is reported only after this time. Its phase of the
    start must also take longer than usual, and most phases may take longer than this.

    Pods that an idle operator does not create are reported from the same time, added up over all RayClusters."""
    elsewhere_share: float = 0.5
    """A phase outside the operator is named as the cause of a finished start only if it took at least this share of
    that start.

    The phase must also have been unusually slow, and have taken at least `elsewhere_seconds`."""
    blocked_group_seconds: float = 30.0
    """A worker group that an idle operator skips is reported only if one group was skipped, or one RayCluster lacked a
    Pod, for at least this long. KubeRay waits at most 30 s for a created Pod, so a longer wait is for a deleted Pod
    (ray-project/kuberay, ray-operator/controllers/ray/expectations/scale_expectations.go)."""
    idle_workers: float = 0.5
    """The operator is idle if fewer workers than this are busy on average, in all controllers together, and no object
    waits for a worker.

    A single object, or the controllers that call other services, count as keeping the workers busy from the same
    number."""
    lease_errors_per_hour: float = 1.0
    """An operator that loses its leader lease at least this many times an hour is reported; a single loss in days is a
    past outage.

    A single loss in the log is not reported if a process has acquired the lease since."""
    memory_used_ratio: float = 0.9
    """From this used share of the memory limit, the next burst may kill the operator, so there is a warning and more
    memory is recommended.

    If more workers are recommended, the memory that they will need counts for the recommendation too. A kill for lack
    of memory is reported whatever the use is."""
    hot_key_loop_per_second: float = 5.0
    """From this many reconciles a second, one object is reconciled too often even if the reconciles make API requests.
    No chain of the object's own writes and events explains that rate, so there is a loop or another client that keeps
    writing."""
    slower_with_more_ratio: float = 0.1
    """More workers count as slower if their measured throughput is more than this fraction below the best throughput
    with fewer workers. A smaller difference is noise.

    If at most two thirds of the workers came within this fraction of the present throughput, more workers count as
    gaining nothing."""
    late_periods_ratio: float = 0.2
    """A controller is reported as falling behind its resync if the resync needs more reconciles a second than the
    controller runs, by more than this fraction.

    This applies only if the period is stated, no object waits for a worker, and the controller's workers are not mostly
    busy, which means for `target_utilisation` of the time or more."""
    initial_list_ratio: float = 0.8
    """If at least this share of a controller's objects is queued together after a restart or a rollout, the queue is
    taken for the initial list.

    By default, it must also hold at least 10 objects. If the rate of reconciles is unknown, the same share shows a
    periodic resync."""
    starved_keys: float = 1.0
    """Objects at priority -100 count as never being served if one controller has, on average, at least this many
    objects waiting at that priority, and at least this many at priority 0.

    That is not reported during a start-up, or if the controller's workers are often idle, which means busy for less
    than `target_utilisation` of the time."""
    retry_bucket_tolerance: float = 0.15
    """The classic work queue lets each controller retry ten objects a second. That limit is a cause if objects are
    added to the queue at this rate, give or take this fraction.

    The adds must be retries, and the workers must be less than half busy."""
    surplus_ratio: float = 0.05
    """The operator is reported as creating objects twice if it creates more objects than a batch needs, by more than
    this fraction.

    If the share of refused updates is unknown, write conflicts are a likely cause from this many conflicts for each
    reconcile."""
    misread_quantile_factor: float = 3.0
    """If the 0.99 quantile of a controller's queue wait is at least this many times the mean, the report notes that
    wide buckets may have inflated the quantile.

    The quantile must also be long enough for a warning (`wait_warning_seconds`)."""
    fewest_scrapes: int = 4
    """If the whole observation has fewer scrapes than this, rates and means are unreliable, so the figures give no
    diagnosis and no recommendation.

    The limit does not apply to a facts file, saved scrapes or a log."""
    fewest_reconciles: float = 20.0
    """An object counts as reconciled too often only if it has at least this many reconciles.

    With fewer reconciles than this in all controllers together, unused workers are not reported, and a healthy operator
    is reported only with medium confidence."""
