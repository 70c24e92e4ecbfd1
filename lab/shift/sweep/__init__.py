"""A sweep of jobs with submitters, at the defaults of KubeRay's chart and after the preparation."""
