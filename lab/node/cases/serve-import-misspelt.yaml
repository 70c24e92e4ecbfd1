description: A Serve application's import path has a typing error.
is_lean: true
before:
  - ray:
      kind: RayService
      spec: {serveConfigV2: "applications: [{name: hello, import_path: 'helo:app'}]"}
  - {run: kubectl get rayservices --namespace=team-a --output=json, until: DEPLOY_FAILED}
expected: {kind: serve-deploy-failed, object: RayService team-a/demo, message: "No module named 'helo'", link: serve}
why: {link: serve, reason: serve-deploy-failed, texts: ["No module named 'helo'", import path], never: [network polic, more CPU]}
