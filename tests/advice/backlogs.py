"""Present backlogs with round figures."""

from advisor.advice.decision import Previous, advise
from advisor.advice.loads.backlog import Backlog, Demand
from advisor.advice.loads.queues import Rates
from advisor.advice.loads.rulings import Effect
from advisor.advice.values import get_values, list_moves
from advisor.delay.work import Waiting, Work
from tests.advice.trials import make_inputs, make_kept, make_queue, make_rulings, occur

TURN_SECONDS = 6.0
"""The work of each waiting object."""


def make_backlog(
    workers, *, arriving=0.0, waiting_seconds=0.0, work=None, effects=None, cores=None, working_share=1.0, **fields
):
    """Return a backlog that keeps all workers busy; each uses QPS 1 and 0.001 cores, unless the fields differ."""
    fields = {"used_qps": 1.0 * workers, "used_cores": 0.001 * workers} | fields
    model = make_kept(
        occur(workers, cores=cores),
        rulings=make_rulings(**{"concurrency": Effect.NEEDED} | (effects or {})),
        queues=(make_queue(workers),),
        rates=Rates(cpu_cores=fields["used_cores"]),
        has_just_begun=True,
    ).model
    waiting = (Waiting(waiting_seconds / TURN_SECONDS, TURN_SECONDS),)
    figures = {"waiting": waiting, "serving_workers": workers, "arriving_workers": arriving, "workers": workers}
    demand = Demand(Work(**figures | (work or {})), workers, working_share, fields.pop("cpu_share", 1.0))
    return Backlog(since=0.0, load=model, demands=(demand,), **fields)


def recommend(workers, backlog=None, last=None, loads=(), **given):
    """Return the recommendation for an operator with some workers."""
    is_behind = backlog is not None and backlog.is_late
    inputs = make_inputs(loads, workers, backlog=backlog, is_behind=is_behind, **{"now": 300.0} | given)
    return advise(inputs, Previous(last)).recommendation


def list_advised(recommendation):
    return get_values(list_moves(recommendation.advice))
