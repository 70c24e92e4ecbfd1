# Everything that a developer or CI runs. `make` alone lists the targets.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
MAKEFLAGS += --no-builtin-rules

PYTHON ?= python3
# The tests run on the Python of requirements/python.conda, where measuring branch coverage costs almost nothing; without
# micromamba, on PYTHON. For another one: make clean test TEST_PYTHON=python3.11
TEST_PYTHON ?= $$(command -v .venv-python/bin/python || echo $(PYTHON))
# DEMO_ARGS=--open also opens a browser; DEMO_ARGS=--check prints the findings and exits.
DEMO_ARGS ?=
# Passed to pytest, for example: make unit PYTEST_ARGS="--randomly-seed=1 --durations=20"
PYTEST_ARGS ?=
# The tests of `make unit`. `make test-all` selects all tests, with more examples for property tests.
SELECTION ?= -m "not long and not release"
# WITH_COVERAGE=1 measures branch coverage during `make test` and `make test-long`, for `make coverage` to judge.
WITH_COVERAGE ?=
# `make unit` keeps the tests' times and coverage data under this name.
RUN_NAME := test
# `make lock UPGRADE=--upgrade` moves every pin to the newest release; otherwise valid pins stay.
UPGRADE ?=
DASHBOARDS_ARGS ?=
# For example: make mutants MUTANTS_ARGS="--seed 7 --count 20 advisor/delay"
MUTANTS_ARGS ?=
FUZZ_ROUNDS ?= 20000
# `make image IMAGE=registry.example/kuberay-advisor IMAGE_ARGS="--build-arg BASE_IMAGE=python:3.13-slim-bookworm@sha256:..."`
IMAGE ?= kuberay-advisor
IMAGE_ARGS ?=
# The pip command that verifies a new environment; two environments override it.
PIP_CHECK := check
VENV_PYTHON = $(PYTHON)
VENV_ARGS :=
VENV_PIP = $(@D)/bin/python -m pip

# Debian also has Chromium without its user interface, which runs the browser tests in half the CPU time.
CHROMIUM := $(if $(shell grep -sx ID=debian /etc/os-release),chromium-headless-shell,chromium)
# The programs that tests need, as COMMAND:DEBIAN-PACKAGE. None has to run as a service.
SYSTEM_TOOLS ?= prometheus:prometheus promtool:prometheus $(CHROMIUM):$(CHROMIUM) curl:curl sqlite3:sqlite3 cc:build-essential \
  docker-registry:docker-registry victoria-metrics:victoria-metrics prometheus-alertmanager:prometheus-alertmanager nginx:nginx

# Tests of the pure core, which start no process and no server.
CORE_TESTS := $(addprefix tests/,model knowledge delay simulator/queueing signals diagnosis advice)

# Containers often set this variable, and then every process that a test starts compiles its modules again.
unexport PYTHONDONTWRITEBYTECODE

DEMO := .venv/bin
SMOKE := .venv-smoke/bin
TEST := .venv-test/bin
BUILD := .venv-build/bin
LOCK := .venv-lock/bin
SBOM := .venv-sbom/bin
BUILDER := .venv-dashboards/bin
MUTATOR := .venv-mutants/bin
COMPILE := .venv-compile/bin
BROWSER := tests/browser
SUMMARY := .venv-test/summary.txt
COVERAGE := build/coverage
COVERAGE_DATA = --data-file=$(COVERAGE)/$(RUN_NAME)
TIMES = build/times/$(RUN_NAME).tsv
RUN_PYTHON = $(if $(WITH_COVERAGE),$(TEST)/coverage run $(COVERAGE_DATA),$(TEST)/python)
VERSION := $(shell sed -n 's/^__version__ = "\(.*\)"/\1/p' advisor/__init__.py)
HELP_FILES = $(MAKEFILE_LIST)

# A line like the next one names the group in which `help` lists the targets below it.
##@ Everyday
.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { group = substr($$0, 5); if (!(group in rows)) order[++count] = group } \
	  /^[a-z-]+:.*## / { rows[group] = rows[group] sprintf("  %-20s %s\n", $$1, $$2) } \
	  END { for (i = 1; i <= count; i++) printf "%s\n%s\n", order[i], rows[order[i]] }' $(HELP_FILES)

.PHONY: demo
demo: ## install into .venv and serve a demo with a simulated operator
	$(MAKE) --jobs=2 --no-print-directory install
	$(DEMO)/kuberay-advisor demo $(DEMO_ARGS)

.PHONY: install
install: .venv/.stamp build
	$(DEMO)/python -m pip install --quiet --disable-pip-version-check --no-deps --force-reinstall dist/*.whl

##@ Single checks
.PHONY: smoke
smoke: .venv-smoke/.stamp build ## analyse the installed example with this machine's Python and without extras
	$(SMOKE)/python -m pip install --quiet --disable-pip-version-check --no-deps --force-reinstall dist/*.whl
	cd $(SMOKE) && ./kuberay-advisor analyze --recording advisor/examples/saturated-one-worker --verbose >/dev/null

##@ Everyday
.PHONY: quick
quick: ## check style, types and layers, and test the core
	$(MAKE) --jobs=2 types core-tests lint layers

# With only two jobs, the longest chain of set-up steps starts last, and a core is idle at its end.
.PHONY: test
test: ## run all checks, and all tests but the long ones (about five minutes on two cores)
	$(MAKE) --jobs=4 system-deps unit types lint layers smoke
	@echo "test: passed"
	@cat $(SUMMARY)

##@ Longer checks
.PHONY: test-long
test-long: ## run the long replays and exhaustive variants that `test` leaves out
	$(MAKE) --jobs=4 SELECTION='-m "long and not release"' RUN_NAME=test-long system-deps unit
	@echo "test-long: passed"
	@cat $(SUMMARY)

.PHONY: coverage
coverage: .venv-test/.stamp ## after `test` and `test-long` with WITH_COVERAGE=1, fail if both together cover too little of the code
	@test -f $(COVERAGE)/test -a -f $(COVERAGE)/test-long || { echo "coverage: first run make test test-long WITH_COVERAGE=1" >&2; exit 1; }
	$(TEST)/coverage combine --quiet --keep $(COVERAGE)/test $(COVERAGE)/test-long
	$(TEST)/coverage report

.PHONY: test-all
test-all: system-deps lab-build .venv-sbom/.stamp ## as `test` and `test-long`, plus what a release needs: image, compiled wheel, lab, Ray and exhaustive tests
	PATH="$$PATH:$(CURDIR)/.venv-tools/bin" $(MAKE) --jobs=2 SELECTION='--hypothesis-profile thorough' RUN_NAME=test-all WITH_COVERAGE=1 unit types lint layers smoke $(if $(filter Linux,$(shell uname)),compiled-test) lab-proxy
	$(TEST)/coverage report --data-file=$(COVERAGE)/test-all --format=total
	$(MAKE) ray-test lab-smoke
	@echo "test-all: passed"
	@cat $(SUMMARY)

##@ Single checks
.PHONY: lint
lint: .venv-test/.stamp ## check style and formatting with ruff
	$(TEST)/ruff check
	$(TEST)/ruff format --check

##@ Everyday
.PHONY: format
format: .venv-test/.stamp ## format the code and apply ruff's fixes
	$(TEST)/ruff check --fix
	$(TEST)/ruff format

##@ Single checks
# At the lowest priority, mypy uses the time in which tests wait.
.PHONY: types
types: .venv-test/.stamp ## check types with mypy
	nice -n 19 $(TEST)/mypy

.PHONY: layers
layers: .venv-test/.stamp ## check that imports follow the layers and the core stays pure
	$(TEST)/lint-imports --no-logo

.PHONY: core-tests
core-tests: .venv-test/.stamp ## test the core in the source tree, without long tests
	PYTHONPATH="$(CURDIR)" $(TEST)/python -m pytest --quiet -m "not long and not release" $(CORE_TESTS) $(PYTEST_ARGS)

# PYTHONSAFEPATH keeps the source tree off sys.path, so the tests use the installed wheel.
# Debian's packages are installed beside the environments, and only the tests wait for them.
.PHONY: unit
unit: $(filter system-deps,$(MAKECMDGOALS))
unit: wheel .venv-dashboards/.stamp $(BROWSER)/node_modules/.stamp tools chart-tools
unit: ## test the installed wheel, and record each test's time in build/times
	mkdir -p $(COVERAGE) $(dir $(TIMES))
	$(TEST)/coverage erase $(COVERAGE_DATA)
	: >$(SUMMARY)
	: >$(TIMES)
	$(TEST)/python -m tests.shards | PYTHONSAFEPATH=1 ADVISOR_EXPECT_WHEEL=1 ADVISOR_TEST_SUMMARY=$(SUMMARY) xargs -P 16 -I {} \
	  env ADVISOR_TEST_SHARD={} ADVISOR_TEST_TIMES="$(CURDIR)/$(TIMES)" $(RUN_PYTHON) -m pytest --randomly-seed=$$RANDOM \
	  -o verbosity_test_cases=-1 -o console_output_style=classic $(SELECTION) $(PYTEST_ARGS) || { cat $(SUMMARY); exit 1; }
	$(if $(WITH_COVERAGE),$(TEST)/coverage combine --quiet $(COVERAGE_DATA))

.PHONY: test-shared
test-shared: wheel ## repeat the scoring tests with further data (ADVISOR_SHARED=FOLDER)
	@test -d "$${ADVISOR_SHARED:-}" || { echo "test-shared: ADVISOR_SHARED must name a folder; see tests/shared/README.md" >&2; exit 1; }
	PYTHONSAFEPATH=1 $(TEST)/python -m pytest --quiet -m "external_data and not release" $(PYTEST_ARGS)

.PHONY: fuzz
fuzz: ## give damaged input to every reader (FUZZ_ROUNDS=100000 for more), and new examples to property tests
	$(MAKE) --jobs=2 fuzz-readers fuzz-properties

.PHONY: fuzz-readers fuzz-properties
fuzz-readers: .venv-test/.stamp
	MUTATED_ROUNDS=$(FUZZ_ROUNDS) MUTATED_SEED=$$RANDOM $(TEST)/python -m pytest tests/sources/test_mutated_*.py
fuzz-properties: .venv-test/.stamp
	$(TEST)/python -m pytest -m hypothesis --hypothesis-profile random

.PHONY: wheel
wheel: .venv-test/.stamp build
	$(TEST)/python -m pip install --quiet --no-deps --force-reinstall dist/*.whl

##@ Generated files
# grafana-dashboard-builder generates the dashboards from the YAML files in dashboards/sources.
.PHONY: dashboards
dashboards: .venv-dashboards/.stamp ## write dashboards/*.json from their sources (DASHBOARDS_ARGS="--clusters --out DIR")
	$(BUILDER)/python -m scripts.dashboards $(DASHBOARDS_ARGS)

.PHONY: dashboards-check
dashboards-check: .venv-dashboards/.stamp ## fail if the dashboards are out of date
	$(BUILDER)/python -m scripts.dashboards --check

# Needs prometheus, which answers the panels' queries for recordings of a real operator.
.PHONY: dashboards-pictures
dashboards-pictures: .venv-test/.stamp ## draw the dashboards for the docs into docs/pictures
	$(TEST)/python -m scripts.dashboards.pictures

.PHONY: demo-history
demo-history: .venv-test/.stamp ## let the service watch the demo's operators, and write the history that the demo opens with
	$(TEST)/python -m scripts.demo_history

# Needs chromium.
.PHONY: pictures
pictures: .venv-test/.stamp ## take screenshots of the demo into docs/pictures
	$(TEST)/python -m tests.browser.pictures

# The traces are committed, so tests need no Go.
.PHONY: conformance
conformance: ## record new traces of the real Go queues (needs Go)
	go -C tests/conformance/go test -count=1 -run '^TestTraces$$' . -args -write
	git diff --stat -- tests/data/conformance

.PHONY: rules
rules: .venv-test/.stamp ## write rules/ and docs/alerts.md from scripts/rules
	$(TEST)/python -m scripts.rules
	$(TEST)/python -m scripts.generate_docs

.PHONY: rules-replay
rules-replay: .venv-test/.stamp ## replay the rules over all recordings, and list which alerts fire
	$(TEST)/python -m tests.rules.replayed
	$(TEST)/python -m scripts.generate_docs

.PHONY: chart
chart: .venv-test/.stamp ## update the chart's rules, dashboards, schema and README
	$(TEST)/python -m scripts.chart

##@ Tools and dependencies
# Uses Helm 4 from PATH, else from conda-forge, else builds it with Go, which takes some minutes once.
# Without Helm, the chart's tests are skipped; in CI they fail.
.PHONY: chart-tools
chart-tools: .venv-test/.stamp ## get helm, which the chart's tests need
	@$(LAB) build helm || echo "chart-tools: no helm, so tests of the chart are left out"

CONDA_CREATE = rm -rf $(@D); micromamba create --yes --quiet --no-deps --prefix "$(CURDIR)/$(@D)" --override-channels --channel conda-forge --file $<

.venv-python/.stamp: requirements/python.conda
	@$(CONDA_CREATE) || { echo "python: not installed, so the tests use $(PYTHON) and take longer"; rm -rf $(@D); mkdir $(@D); }
	touch $@

# The pins are for Linux on x86-64; elsewhere, programs on PATH are used. Tests that lack one are skipped; in CI they fail.
.PHONY: tools
tools: .venv-tools/.stamp ## install actionlint, cosign, crane, helm, kubectl, kustomize and shellcheck (needs micromamba)
# Python comes first, because both write to micromamba's cache.
.venv-tools/.stamp: requirements/tools.conda | .venv-python/.stamp
	@$(CONDA_CREATE) && touch $@ || echo "tools: not installed, so those on PATH are used"

RECORDINGS ?= tests/shared/recordings tests/shared/recordings-1.8.0

##@ Simulated trials
.PHONY: sizing
sizing: .venv-test/.stamp ## simulate planned loads and write docs/operator-sizing.md
	$(TEST)/python -m scripts.sizing

.PHONY: fidelity
fidelity: .venv-test/.stamp ## predict recordings of a real operator and write docs/validation/fidelity.md
	$(TEST)/python -m scripts.fidelity $(RECORDINGS)

.PHONY: week
week: .venv-test/.stamp ## watch a simulated healthy week; fails unless the platform stays OK (about an hour; WEEK_ARGS="--hours 24")
	$(TEST)/python -m tests.service.demo.ordinary_week $(WEEK_ARGS)

.PHONY: regret
regret: .venv-test/.stamp ## follow the advice on drawn loads and write benchmarks/regret/README.md (the first run takes the longest)
	$(TEST)/python -m benchmarks.regret
	$(TEST)/python -m benchmarks.regret.changing
	$(TEST)/python -m benchmarks.regret.closed_loop

.PHONY: mutants
mutants: .venv-test/.stamp .venv-mutants/.stamp ## put drawn mistakes into the modules that decide, and list those that their tests miss
	$(MUTATOR)/python -m scripts.mutants $(MUTANTS_ARGS)

include lab/Makefile

# The date of all files in sdist and wheel, which makes builds reproducible: the last commit's date, in an unpacked sdist
# the date of that sdist, otherwise hatchling's default.
BUILD_DATE = $(shell git log -1 --format=%ct 2>/dev/null || $(PYTHON) -c 'import os; print(int(os.stat("PKG-INFO").st_mtime))' \
  2>/dev/null || echo 1580601600)

##@ Packages
.PHONY: build
build: .venv-build/.stamp ## build a reproducible sdist and wheel in dist/
	rm -rf dist
	SOURCE_DATE_EPOCH=$${SOURCE_DATE_EPOCH:-$(BUILD_DATE)} $(BUILD)/python -m build --no-isolation --outdir dist .

.PHONY: compiled-wheel
compiled-wheel: build .venv-compile/.stamp ## a wheel with a compiled simulator for this Python and Linux, in dist/compiled (needs a C compiler)
	SOURCE_DATE_EPOCH=$${SOURCE_DATE_EPOCH:-$(BUILD_DATE)} $(COMPILE)/python scripts/compiled_wheel.py dist/*.whl --out dist/compiled
	rm -rf build/compiled
	$(COMPILE)/python -m pip install --quiet --disable-pip-version-check --no-deps --target build/compiled dist/compiled/*.whl

# build/compiled comes before the environment's plain wheel on sys.path; benchmarks use it too.
.PHONY: compiled-test
compiled-test: compiled-wheel wheel ## test queues and simulator of the compiled wheel, and compare its results with the plain one's
	PYTHONSAFEPATH=1 PYTHONPATH="$(CURDIR)/build/compiled" $(TEST)/python -m pytest -p no:cacheprovider tests/simulator \
	  tests/sidecar/runtime tests/legacy tests/compiled/same_results.py

##@ Single checks
# Ray is large, so it is not in the test environment; its folder comes first on sys.path.
.PHONY: ray-test
ray-test: .venv-ray/.stamp wheel ## test the engine ray on a real Ray
	PYTHONSAFEPATH=1 PYTHONPATH="$(CURDIR)/.venv-ray" RAY_USAGE_STATS_ENABLED=0 $(TEST)/python -m pytest tests/analysis/engines/real_ray.py

.venv-ray/.stamp: requirements/ray.txt .venv-test/.stamp
	rm -rf $(@D)
	$(TEST)/python -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes --requirement $< --target $(@D)
	touch $@

##@ Packages
# Licences are read from the test environment, which has the same versions as an installation.
.PHONY: sbom
sbom: .venv-sbom/.stamp .venv-test/.stamp build ## bills of materials (CycloneDX) of an install and of the image, in dist/; and docs/licences.md
	SOURCE_DATE_EPOCH=$${SOURCE_DATE_EPOCH:-$(BUILD_DATE)} $(SBOM)/python -m scripts.sbom --installed .venv-test \
	  --built dist/*.whl dist/*.tar.gz --out dist/kuberay_advisor.cdx.json
	SOURCE_DATE_EPOCH=$${SOURCE_DATE_EPOCH:-$(BUILD_DATE)} $(SBOM)/python -m scripts.sbom --installed .venv-test \
	  --lock requirements/image.txt --out dist/image.cdx.json
	$(TEST)/python -m scripts.generate_docs

FIND_ENGINE = engine=""; \
  for candidate in docker podman; do if $$candidate info >/dev/null 2>&1; then engine=$$candidate; break; fi; done; \
  [[ -n "$$engine" ]] || { echo "$@: neither docker nor podman answers here; start one, or build where one runs" >&2; exit 1; }

# Layers get the last commit's date if the engine supports it; see docs/install.md.
.PHONY: image
image: ## build the container image with docker or podman (IMAGE=NAME IMAGE_ARGS=...)
	@$(FIND_ENGINE); \
	revision="$$(git rev-parse HEAD 2>/dev/null || true)"; \
	when="$$(git log -1 --format=%ct 2>/dev/null || echo 315532800)"; \
	SOURCE_DATE_EPOCH="$$when" $$engine build --build-arg SOURCE_DATE_EPOCH="$$when" --build-arg VERSION="$(VERSION)" \
	  --build-arg REVISION="$$revision" --tag "$(IMAGE):$(VERSION)" $(IMAGE_ARGS) .; \
	echo "image: $(IMAGE):$(VERSION)"

include release.mk

##@ Tools and dependencies
# Lock files cover every platform and Python >= 3.11, hold hashes, and name no index.
.PHONY: lock
lock: .venv-lock/.stamp ## pin the dependencies again (UPGRADE=--upgrade for the newest)
	compile() { $(LOCK)/uv pip compile --quiet --universal --python-version 3.11 --generate-hashes --no-emit-index-url \
	  --no-emit-find-links --custom-compile-command "make lock" $(UPGRADE) "$$@"; }; \
	compile requirements/lock.in --output-file requirements/lock.txt; \
	compile pyproject.toml --output-file requirements/runtime.txt; \
	compile requirements/build.in --output-file requirements/build.txt; \
	compile requirements/sbom.in --output-file requirements/sbom.txt; \
	compile --no-deps requirements/dashboards.in --output-file requirements/dashboards.txt; \
	compile --no-deps requirements/mutants.in --output-file requirements/mutants.txt; \
	compile pyproject.toml requirements/dev.in --constraint requirements/runtime.txt --output-file requirements/dev.txt; \
	compile pyproject.toml --extra kubernetes --extra mcp --constraint requirements/dev.txt --output-file requirements/image.txt; \
	compile requirements/ray.in --constraint requirements/dev.txt --output-file requirements/ray.txt; \
	compile requirements/compile.in --constraint requirements/dev.txt --constraint requirements/build.txt --output-file requirements/compile.txt
	for image in ray:3.13 old-ray:3.12; do \
	  files="lab/node/images/$${image%:*}/requirements"; \
	  $(LOCK)/uv pip compile --quiet --python-version "$${image#*:}" --python-platform linux --no-annotate \
	    --custom-compile-command "make lock" $(UPGRADE) "$$files.in" --output-file "$$files.txt"; \
	done
	@if grep -n '://' requirements/*.txt; then echo "lock: a lock file names an address"; exit 1; fi

.PHONY: system-deps
system-deps: ## as root or in CI, install the Debian packages that tests need; otherwise list them
	@scripts/system-deps.sh $(SYSTEM_TOOLS)

##@ Everyday
.PHONY: clean
clean: ## remove environments, builds and caches
	rm -rf .venv .venv-{smoke,test,build,compile,lock,sbom,dashboards,mutants,python,ray,tools} $(BROWSER)/node_modules build dist htmlcov lab-recordings \
	  .coverage .coverage.* .hypothesis \
	  .import_linter_cache .mypy_cache .pytest_cache .ruff_cache
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

# One environment per lock file, recreated when the file changes. Lock files are complete, so pip must not resolve
# dependencies (--no-deps): a requirement with extras would otherwise install the newest release instead of the pin.
# Most modules are never imported, so compiling them all would only delay the first run (--no-compile).
# The demo has the extras of the image, so that it answers MCP requests.
.venv/.stamp: requirements/image.txt
.venv-smoke/.stamp: requirements/runtime.txt
.venv-test/.stamp: requirements/dev.txt .venv-python/.stamp
.venv-build/.stamp: requirements/build.txt
.venv-compile/.stamp: requirements/compile.txt .venv-python/.stamp
.venv-lock/.stamp: requirements/lock.txt
.venv-sbom/.stamp: requirements/sbom.txt
.venv-dashboards/.stamp: requirements/dashboards.txt
.venv-mutants/.stamp: requirements/mutants.txt
# The compiled wheel must fit the Python that tests it.
.venv-test/.stamp .venv-compile/.stamp: private VENV_PYTHON = $(TEST_PYTHON)
# Installing pip takes longer than installing these three, so they use that of .venv-build.
.venv-sbom/.stamp .venv-dashboards/.stamp .venv-mutants/.stamp: | .venv-build/.stamp
.venv-sbom/.stamp .venv-dashboards/.stamp .venv-mutants/.stamp: private VENV_ARGS := --without-pip
.venv-sbom/.stamp .venv-dashboards/.stamp .venv-mutants/.stamp: private VENV_PIP = $(BUILD)/python -m pip --python $(@D)/bin/python
# `pip check` would fail: these lock files omit dependencies that we do not use, such as the builder's upload client.
.venv-dashboards/.stamp .venv-mutants/.stamp: private PIP_CHECK := --version
.venv/.stamp .venv-smoke/.stamp .venv-test/.stamp .venv-build/.stamp .venv-compile/.stamp .venv-lock/.stamp .venv-sbom/.stamp .venv-dashboards/.stamp .venv-mutants/.stamp:
	rm -rf $(@D)
	$(VENV_PYTHON) -m venv $(VENV_ARGS) $(@D)
	$(VENV_PIP) install --quiet --disable-pip-version-check --no-deps --no-compile --require-hashes --requirement $<
	$(VENV_PIP) $(PIP_CHECK)
	touch $@

# JavaScript packages for the browser tests. Without npm those tests are skipped; in CI they fail.
$(BROWSER)/node_modules/.stamp: $(BROWSER)/package-lock.json $(BROWSER)/package.json
	@if command -v npm >/dev/null; then \
	  npm ci --ignore-scripts --no-fund --no-audit --loglevel=error --prefix $(BROWSER) && touch $@; \
	else \
	  echo "browser: no npm here, so tests with a browser are left out"; \
	fi
