#!/bin/bash
# Builds two root file systems of Debian 13, and prints their directory. They are cached until this file changes, for at most a week.
#
#   root.sh DIR
#
# server/  The installer's own function adds the engine, nats-server and restic, because the machines cannot reach Debian's archive.
# qemu/    Debian 12's QEMU is half as fast, so that natswarm's timeouts expire.
set -euo pipefail
. "$(dirname "$0")/../../deploy/lib.sh"

packages=linux-image-cloud-amd64,systemd-sysv,udev,dbus,apparmor,ufw,needrestart,openssh-server,ca-certificates,procps,e2fsprogs,curl
root=$1/natswarm-vm-root-$(sha256sum "$0" | head -c 8)
printf '%s\n' "$root"
exec >&2 9>"$1/natswarm-vm-root.lock"
flock 9
find "$1" -ignore_readdir_race -maxdepth 1 -name 'natswarm-vm-root-*' \( ! -path "$root" -o -mtime +7 \) -exec rm -rf --one-file-system {} +
[ ! -d "$root" ] || exit 0

have mmdebstrap || { apt_get update && apt_get install --no-install-recommends mmdebstrap; }
archive=$(apt_archive)
# this machine's mirror needs this machine's settings
debian() { mmdebstrap --quiet --aptopt="$(apt-config dump Acquire::Check-Valid-Until Acquire::http) " "${@:2}" trixie "$root.new/$1" "${archive%%|*}"; }
mkdir "$root.new"
debian qemu --variant=extract --include=qemu-system-x86
debian server --variant=minbase --include="$packages" --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/doc/*' \
  --customize-hook='copy-in /etc/hosts /etc' --customize-hook="upload $REPO/deploy/lib.sh /tmp/lib.sh" \
  --customize-hook='chroot "$1" env NEEDRESTART_SUSPEND=1 NATS_RELEASES=file:///none RESTIC_RELEASES=file:///none bash -ec ". /tmp/lib.sh; install_servers"'
mv "$root.new" "$root"
