# OpenShift's monitoring for user-defined projects.
monitoring: {platform: openshift}
