# The steps of a release, in the order of .github/workflows/release.yaml. The steps from release-push on build nothing:
# they publish the tested files in DIST.

# HOST/PATH, for REGISTRY/kuberay-advisor and REGISTRY/charts/kuberay-advisor.
REGISTRY ?=
# Address of the repository, for the image's label.
SOURCE ?=
DIST ?= dist
# Options for a private key, registry or package index.
COSIGN_ARGS ?=
HELM_ARGS ?=
PUBLISH_ARGS ?=

release-%: export PATH := $(CURDIR)/.venv-tools/bin:$(PATH)
ARCHITECTURES := amd64 arm64
REPOSITORY = $(or $(REGISTRY),$(error set REGISTRY=HOST/PATH: where image and chart are published))/kuberay-advisor
RELEASE_FILES := *.whl *.tar.gz *.tgz *.cdx.json *.ref
RELEASE_NOTES = awk '/^\#\# / { is_ours = $$2 == "[$(VERSION)]"; next } is_ours' CHANGELOG.md

##@ Releases
.PHONY: release-check
release-check: ## fail unless TAG=vX.Y.Z is the package's version, has a changelog section, and REGISTRY is set
	@[[ "$${TAG:-}" == "v$(VERSION)" ]] || { echo "release-check: TAG is '$${TAG:-}', but advisor/__init__.py has $(VERSION)" >&2; exit 1; }
	@[[ -n "$$($(RELEASE_NOTES))" ]] || { echo "release-check: CHANGELOG.md has no part [$(VERSION)]" >&2; exit 1; }
	@echo "release-check: ready for $(REPOSITORY):$(VERSION)"

# Base images are pinned to their current digests, so that the label base.name identifies one image.
.PHONY: release-image
release-image: ## build this machine's image, run it, and save it in dist/ (needs docker or podman)
	@$(FIND_ENGINE); \
	arguments="--build-arg SOURCE=$(SOURCE)"; \
	for name in BASE_IMAGE COMPILER_IMAGE; do \
	  base="$$(sed -n "s/^ARG $$name=//p" Dockerfile)"; \
	  $$engine pull --quiet "$$base"; \
	  arguments+=" --build-arg $$name=$$($$engine image inspect --format '{{index .RepoDigests 0}}' "$$base")"; \
	done; \
	$(MAKE) image IMAGE_ARGS="$$arguments"; \
	run="$$engine run --rm --read-only --network none --volume $$PWD/advisor/examples:/examples:ro $(IMAGE):$(VERSION)"; \
	$$run --version | grep --fixed-strings '$(VERSION) (compiled)'; \
	$$run analyze --recording /examples/saturated-one-worker | grep workers-saturated; \
	mkdir -p $(DIST); \
	$$engine save --output "$(DIST)/image-$$($$engine image inspect --format '{{.Architecture}}' $(IMAGE):$(VERSION)).tar" $(IMAGE):$(VERSION)

# Helm and cosign use the login that crane stores.
.PHONY: release-login
release-login: tools ## log in to REGISTRY with REGISTRY_USER and REGISTRY_PASSWORD of the environment
	@printf %s "$${REGISTRY_PASSWORD:?}" \
	  | crane auth login $(firstword $(subst /, ,$(REPOSITORY))) --username "$${REGISTRY_USER:?}" --password-stdin

.PHONY: release-push
release-push: tools $(ARCHITECTURES:%=$(DIST)/image-%.tar) ## push the image for both architectures, and a chart that installs it
	for arch in $(ARCHITECTURES); do crane push $(DIST)/image-$$arch.tar $(REPOSITORY):$(VERSION)-$$arch; done
	crane index append --docker-empty-base $(ARCHITECTURES:%=--manifest $(REPOSITORY):$(VERSION)-%) --tag $(REPOSITORY):$(VERSION)
	crane digest --full-ref $(REPOSITORY):$(VERSION) > $(DIST)/image.ref
	rm -rf $(DIST)/chart && cp -R helm/kuberay-advisor $(DIST)/chart
	sed 's|^  registry: ""|  registry: "$(REGISTRY)"|' helm/kuberay-advisor/values.yaml > $(DIST)/chart/values.yaml
	helm package $(DIST)/chart --destination $(DIST)
	helm push $(HELM_ARGS) $(DIST)/kuberay-advisor-$(VERSION).tgz oci://$(REGISTRY)/charts
	crane digest --full-ref $(REGISTRY)/charts/kuberay-advisor:$(VERSION) > $(DIST)/chart.ref

.PHONY: release-sign
release-sign: tools $(DIST)/image.ref $(DIST)/chart.ref ## sign image, chart and the checksums of all files; attach the bill of materials
	cosign sign --yes $(COSIGN_ARGS) --recursive "$$(< $(DIST)/image.ref)"
	cosign attest --yes $(COSIGN_ARGS) --type cyclonedx --predicate $(DIST)/image.cdx.json "$$(< $(DIST)/image.ref)"
	cosign sign --yes $(COSIGN_ARGS) "$$(< $(DIST)/chart.ref)"
	cd $(DIST) && sha256sum $(RELEASE_FILES) > SHA256SUMS
	cosign sign-blob --yes $(COSIGN_ARGS) --bundle $(DIST)/SHA256SUMS.sigstore.json $(DIST)/SHA256SUMS

.PHONY: release-packages
release-packages: .venv-lock/.stamp ## upload wheels and sdist to the package index
	$(LOCK)/uv publish $(PUBLISH_ARGS) $(DIST)/*.whl $(DIST)/*.tar.gz

.PHONY: release-page
release-page: ## create the GitHub release with the changelog's text and the signed files (needs gh)
	$(RELEASE_NOTES) | gh release create v$(VERSION) --verify-tag --title $(VERSION) --notes-file - \
	  $(addprefix $(DIST)/,$(RELEASE_FILES) SHA256SUMS SHA256SUMS.sigstore.json)
