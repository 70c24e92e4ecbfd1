# The lab: a real control plane and the real KubeRay controllers on loopback; see README.md.
#
# The repository's Makefile includes this one and provides the environments, so all paths are from the repository's root.
# Started in this folder, make passes its targets and variables on to that Makefile.

ifeq ($(words $(MAKEFILE_LIST)),1)

GOALS := $(or $(MAKECMDGOALS),help)
.PHONY: $(GOALS) from-root
$(GOALS): from-root ; @:
from-root:
	@$(MAKE) --no-print-directory -C .. $(GOALS) HELP_FILES=lab/Makefile

else

LAB = $(TEST)/python -m lab
LAB_ARGS ?=
REPEAT ?= 1

##@ The lab
.PHONY: lab-build
lab-build: .venv-test/.stamp ## build the lab's programs (needs Go; up to an hour the first time)
	$(LAB) build

.PHONY: lab
lab: .venv-test/.stamp ## start a control plane and KubeRay; Ctrl-C stops them
	$(LAB) up $(LAB_ARGS)

.PHONY: lab-run
lab-run: .venv-test/.stamp ## run SCENARIO=NAME in the lab and analyse it
	$(LAB) run $(SCENARIO)

.PHONY: lab-test
lab-test: .venv-test/.stamp ## run the lab's scenarios and check the product's verdicts (REPEAT=5 for five runs)
	$(LAB) test --repeat $(REPEAT) $(LAB_ARGS)

.PHONY: lab-older
lab-older: .venv-test/.stamp ## check verdicts, advice and forecasts on KubeRay 1.2, 1.4 and 1.5, and write the results; provoke known bugs
	$(LAB).older_releases $(LAB_ARGS)
	$(if $(LAB_ARGS),,$(LAB).bugs)

.PHONY: lab-one-step
lab-one-step: .venv-test/.stamp ## follow the advice for up to three rounds on eight loads, and write the results (about half an hour)
	$(LAB) one-step $(LAB_ARGS)

SEEDS ?= 1
MINUTES ?= 60
RELEASE ?= 1.8.0
# SHIFT_ARGS=--healthy injects no fault; see `python -m lab.shift run --help`.
SHIFT_ARGS ?=

.PHONY: shift
shift: $(SEEDS:%=lab-recordings/shift-%/truth.json) ## run drawn shifts in real time and score the product (SEEDS="1 2 3" with -j3, MINUTES, RELEASE)
	$(LAB).shift replay $(^D)
	$(LAB).shift score $(^D)
	$(LAB).shift pages $(^D)

.PHONY: rounds
rounds: | .venv-test/.stamp ## run two shifts with a recurring sweep, and score the recommendation and the verdicts (SEEDS=7; 90 minutes)
	for story in standing changes; do for seed in $(SEEDS); do folder=lab-recordings/$$story-$$seed; \
	  test -d $$folder || $(LAB).shift run $$folder --seed $$seed --release $(RELEASE) --recurring $$story || exit; \
	  $(LAB).shift rounds --live $$folder || exit; done; done

BACKLOGS ?= stream few-seats fail-open level

.PHONY: lab-backlogs
lab-backlogs: | .venv-test/.stamp ## obey the recommendation during lasting loads, and show until when requests were late (BACKLOGS, RELEASE; 75 minutes)
	for backlog in $(BACKLOGS); do folder=lab-recordings/backlog-$$backlog; \
	  test -d $$folder || $(LAB).shift run $$folder --seed 905 --release $(RELEASE) --backlog $$backlog $(SHIFT_ARGS) || exit; \
	  $(LAB).shift backlog $$folder || exit; done

.PHONY: lab-sweep
lab-sweep: | .venv-test/.stamp ## run 300 jobs at the chart's defaults and after the preparation, and score those that KubeRay fails (SEEDS, RELEASE; 22 minutes)
	for settings in defaults prepared; do for seed in $(SEEDS); do folder=lab-recordings/sweep-$$settings-$$seed; \
	  test -d $$folder || $(LAB).shift run $$folder --seed $$seed --release $(RELEASE) --sweep $$settings || exit; \
	  $(LAB).shift sweep --live $$folder || exit; done; done

GATEKEEPER_RUNS ?= unlimited quarter-core unlimited@prometheus quarter-core@prometheus unlimited+10 quarter-core+10

.PHONY: lab-gatekeeper
lab-gatekeeper: $(GATEKEEPER_RUNS:%=lab-recordings/gatekeeper-%/trial.json) ## follow the advice through a burst behind a real Gatekeeper, beside ten fixed workers (GATEKEEPER_RUNS; about 40 minutes)
	$(LAB).gatekeeper score $(^D)

lab-recordings/gatekeeper-%/trial.json: | .venv-test/.stamp
	$(LAB).gatekeeper run $(subst @, --source=,$(subst +, --workers=,$*)) $(@D) $(LAB_ARGS)

.PHONY: lab-loops
lab-loops: | .venv-test/.stamp ## provoke KubeRay's loops beside ordinary life, and score how soon they are named (SEEDS, RELEASE; 9 minutes)
	for seed in $(SEEDS); do folder=lab-recordings/loops-$(RELEASE)-$$seed; \
	  test -d $$folder || $(LAB).shift run $$folder --seed $$seed --release $(RELEASE) --loops --inputs-only || exit; \
	  $(LAB).shift replay --source sidecar --no-forecasts $$folder && $(LAB).shift loops $$folder || exit; done

TURNS_RELEASES ?= 1.8.0 1.5.1
HOLDS ?= stopped saturated outage
TURNS = $(foreach release,$(TURNS_RELEASES),$(foreach hold,$(HOLDS),$(SEEDS:%=lab-recordings/turns-$(release)-$(hold)-%/run.json)))

.PHONY: lab-turns
lab-turns: $(TURNS) ## let the real operator decide what it owed, and score the watcher (SEEDS, HOLDS, TURNS_RELEASES; about half an hour)
	$(LAB).turns score $(^D)

lab-recordings/turns-%/run.json: | .venv-test/.stamp
	$(LAB).turns run $(@D) $(join --release= --hold= --seed=,$(subst -, ,$*)) $(LAB_ARGS)

lab-recordings/shift-%/truth.json: | .venv-test/.stamp
	$(LAB).shift run $(@D) --seed $* --minutes $(MINUTES) --release $(RELEASE) $(SHIFT_ARGS)

NODE_TOOLS := containerd:containerd runc:runc /usr/lib/cni/bridge:containernetworking-plugins buildah:buildah debootstrap:debootstrap \
  busybox:busybox-static docker-registry:docker-registry iptables:iptables ip:iproute2 curl:curl

# The node's tests run `kubectl kuberay-advisor`, which the wheel installs beside their Python.
.PHONY: lab-node-build
lab-node-build: wheel ## install and build what a real node needs (needs root, Go and micromamba)
	@scripts/system-deps.sh $(NODE_TOOLS)
	$(LAB).node build

.PHONY: lab-node
lab-node: lab-node-build ## start a real node with KubeRay and the chart; Ctrl-C stops it
	$(LAB).node up

.PHONY: lab-node-test
lab-node-test: lab-node-build ## break real Ray on a real node and check the verdicts (CASES=NAME for one)
	$(LAB).node test $(CASES) $(LAB_ARGS)

.PHONY: lab-node-install
lab-node-install: lab-node-build ## on a real node, install beside Prometheus Operator, and run two replicas of KubeRay (half an hour)
	@scripts/system-deps.sh prometheus-alertmanager:prometheus-alertmanager
	$(LAB).node installation $(LAB_ARGS)

.PHONY: lab-node-probes
lab-node-probes: lab-node-build ## on a real node, add finished jobs until the operator's probe kills it (a quarter of an hour)
	$(LAB).node probes $(LAB_ARGS)

.PHONY: lab-proxy
lab-proxy: ## test the lab's fault proxy, if Go is installed
	@if command -v go >/dev/null; then \
	  CGO_ENABLED=0 go -C lab/go/faultproxy test -vet=all ./...; \
	else \
	  echo "lab-proxy: no go here, so the proxy's own tests are left out"; \
	fi

.PHONY: lab-smoke
lab-smoke: .venv-test/.stamp ## run one small scenario, if the lab is built
	$(LAB) smoke

endif
