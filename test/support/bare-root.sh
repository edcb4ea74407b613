#!/bin/bash
# Makes a small Debian with what the package of natswarm needs, and nothing of natswarm or of this checkout. bare-root.ts
# runs it.
#
#   bare-root.sh DIR      prints its folder in DIR, where nobody is to write
#
# Debian's tools for it, and for packages, are installed where they are missing. One is kept. It is made again when this file has changed, and once a week. Whoever comes meanwhile waits.
set -euo pipefail
. "$(dirname "$0")/../../deploy/lib.sh"

packages=systemd,conntrack,iproute2,iptables,kmod,nftables,passwd,wireguard-tools,wireguard-go,libstdc++6,libatomic1
root=$1/natswarm-debian-$(sha256sum "$0" | head -c 8)
printf '%s\n' "$root"

exec 9>"$1/natswarm-debian.lock"
flock 9
find "$1" -ignore_readdir_race -maxdepth 1 -name 'natswarm-debian-*' \( ! -path "$root" -o -mtime +7 \) -exec rm -rf --one-file-system {} +
[ ! -d "$root" ] || exit 0

if ! have mmdebstrap || ! have dpkg-shlibdeps; then
  apt_get update >&2
  apt_get install --no-install-recommends mmdebstrap dpkg-dev >&2
fi
archive=$(apt_archive)
mmdebstrap --quiet --variant=minbase --include="$packages" --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --dpkgopt='path-exclude=/usr/share/doc/*' bookworm "$root.new" "${archive%%|*}" >&2
mv "$root.new" "$root"
