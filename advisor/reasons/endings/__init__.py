"""RayJobs that KubeRay has failed at a deadline, without asking Ray: what is known, and what follows from it."""
