// Only for the CRDs of Google's Managed Service for Prometheus. Nothing imports it, so go mod tidy would remove it.
module lab/google

go 1.26.0

require (
	github.com/GoogleCloudPlatform/prometheus-engine v0.19.4
)
