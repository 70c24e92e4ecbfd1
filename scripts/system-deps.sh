#!/usr/bin/env bash
# Install the Debian package of each missing command, but only as root or in CI (CI=true).
# Usage: system-deps.sh COMMAND:PACKAGE...
set -euo pipefail

missing=()
for pair in "$@"; do
  if ! command -v "${pair%%:*}" >/dev/null && [[ " ${missing[*]:-} " != *" ${pair##*:} "* ]]; then
    missing+=("${pair##*:}")
  fi
done

if [[ -z "${missing[*]:-}" ]]; then
  echo "system-deps: nothing to install"
  exit
elif ! command -v apt-get >/dev/null; then
  echo "system-deps: no apt-get here. Install these yourself, or their tests are skipped: ${missing[*]}"
  exit
elif [[ "$(id -u)" != 0 && "${CI:-}" == true ]]; then
  exec sudo "$0" "$@"
elif [[ "$(id -u)" != 0 ]]; then
  echo "system-deps: tests that need ${missing[*]} are skipped. To install them, run: sudo make system-deps"
  exit
fi

# Debian starts a package's service on installation and at each boot, but the tests start their own servers.
# policy-rc.d prevents the first start, and `systemctl disable` the later ones.
echo "system-deps: installing ${missing[*]}"
policy=/usr/sbin/policy-rc.d
if [[ ! -e $policy ]]; then
  trap 'rm -f $policy' EXIT
  printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin $policy
fi
apt-get update --quiet
DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends "${missing[@]}"
if command -v systemctl >/dev/null; then
  dpkg-query --listfiles "${missing[@]}" | sed -n 's|.*/systemd/system/\([^/]*\.service\)$|\1|p' \
    | xargs --no-run-if-empty systemctl --quiet disable
fi
