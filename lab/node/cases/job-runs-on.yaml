description: A job has succeeded, but a sidecar keeps its submitter, and so the RayJob, running.
before:
  - ray:
      kind: RayJob
      spec: {entrypoint: echo, shutdownAfterJobFinishes: true}
      submitter_sidecars: [{name: mesh, command: [sleep, infinity]}]
  - {run: kubectl get rayjobs --namespace=team-a, until: SUCCEEDED +Running}
why: {link: cleanup, texts: ["the job has ended, but the RayJob runs on, with 1 Pod \\(1 CPU\\) idle", sidecar]}
