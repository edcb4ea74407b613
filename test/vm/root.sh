#!/bin/bash
# Builds the root file system of a Debian 13 server, and prints its directory. It is cached until this file changes, for at most a week.
#
#   root.sh DIR
#
# The installer's own function adds the engine, nats-server and restic here, because the machines cannot reach Debian's archive.
set -euo pipefail
. "$(dirname "$0")/../../deploy/lib.sh"

packages=linux-image-cloud-amd64,systemd-sysv,udev,dbus,apparmor,ufw,needrestart,openssh-server,ca-certificates,procps,e2fsprogs,curl
root=$1/natswarm-vm-root-$(sha256sum "$0" | head -c 8)
printf '%s\n' "$root"
exec >&2 9>"$1/natswarm-vm-root.lock"
flock 9
find "$1" -ignore_readdir_race -maxdepth 1 -name 'natswarm-vm-root-*' \( ! -path "$root" -o -mtime +7 \) -exec rm -rf --one-file-system {} +
[ ! -d "$root" ] || exit 0

if ! have mmdebstrap || ! have qemu-system-x86_64 || ! have ssh; then
  apt_get update
  apt_get install --no-install-recommends mmdebstrap qemu-system-x86 openssh-client
fi
archive=$(apt_archive)
mmdebstrap --quiet --variant=minbase --include="$packages" --dpkgopt=force-unsafe-io \
  --aptopt="$(apt-config dump Acquire::Check-Valid-Until Acquire::http) " \
  --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/doc/*' \
  --customize-hook='copy-in /etc/hosts /etc' --customize-hook="upload $REPO/deploy/lib.sh /tmp/lib.sh" \
  --customize-hook='chroot "$1" env NEEDRESTART_SUSPEND=1 NATS_RELEASES=file:///none RESTIC_RELEASES=file:///none bash -ec ". /tmp/lib.sh; install_servers"' \
  trixie "$root.new" "${archive%%|*}"
mv "$root.new" "$root"
