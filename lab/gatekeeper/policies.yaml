# The policies of an imagined platform for new Pods. Each becomes one ConstraintTemplate and one constraint.
# They are there for the CPU time that they take, and protect nothing: violations are only recorded.

# The Rego that each template begins with.
prelude: |
  pod := input.review.object

  containers contains container if {
    some field in ["initContainers", "containers"]
    some container in pod.spec[field]
  }

  texts contains [path, text] if {
    walk(pod, [path, text])
    is_string(text)
  }

# Conditions on each `container`. A Pod violates the policy if all of them hold for one container.
for_containers:
  ApprovedImage: ['not startswith(container.image, "rayproject/")']
  VersionedImage: ['not regex.match(`:\d+\.\d+`, container.image)']
  MemoryCeiling: ['units.parse_bytes(container.resources.limits.memory) > units.parse_bytes("512Gi")']
  CpuCeiling: ['units.parse(container.resources.limits.cpu) > 96']
  StatedRequests: ['some resource in ["cpu", "memory"]', 'not container.resources.requests[resource]']
  GpuHasBudget: ['container.resources.limits["nvidia.com/gpu"]', 'not pod.metadata.labels.budget']
  NamedPorts: ['some port in container.ports', 'not port.name']
  HighPorts: ['some port in container.ports', 'port.containerPort < 1024']
  NoPreloadedLibrary: ['some variable in container.env', 'startswith(variable.name, "LD_")']
  NoLiteralPassword: ['some variable in container.env', 'variable.value', 'regex.match(`(?i)passw|secret`, variable.name)']
  UniqueVariables: ['some i, first in container.env', 'some j, second in container.env', 'i < j', 'first.name == second.name']

# Patterns that no text anywhere in a Pod may match.
for_texts:
  NoPrivateKey: 'BEGIN [A-Z ]*PRIVATE KEY'
  NoBearerToken: '(?i)bearer [a-z0-9._-]{20,}'
  NoLoginInAddress: '://[^/:@ ]+:[^/@ ]+@'
  NoPipedScript: '(curl|wget) [^|]*\| *(ba)?sh'
  NoPlaceholder: '(?i)change.?me|\{\{.*\}\}'
  NoHomeFolder: '^/(Users|root)/'
  NoRuntimeSocket: '(docker|containerd)\.sock'
  NoRetiredHost: '\.old\.example\.com'
  NoInstallAtStart: '(pip|apt-get|conda) install'
  NoUnverifiedTls: '--(insecure|no-check-certificate)'
  NoMailAddress: '[a-z.]+@example\.com'
  NoSystemFolder: '^/(etc|proc|sys)(/|$)'
  NoParentFolder: '(^|/)\.\./'
