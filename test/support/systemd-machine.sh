#!/bin/bash
# Runs systemd as the first process of a machine of its own, inside the namespaces of engine-host.sh. systemd-machine.ts
# runs it. All files are this machine's, and nothing that is written reaches them.
#
#   systemd-machine.sh NAME DIR      NAME: of its cgroups, which engine-host.sh removes
set -eu
name=$1 dir=$2 cgroups=/sys/fs/cgroup

if [ "${3:-}" != inside ]; then
  for group in "$cgroups"/*/; do
    [ "$(stat -fc %T "$group")" = cgroupfs ] || continue
    mkdir -p "$group$name"
    # a new group has no processors and no memory until it is given some
    for file in cpuset.cpus cpuset.mems; do [ ! -e "$group$file" ] || cat "$group$file" >"$group$name/$file"; done
    echo $$ >"$group$name/cgroup.procs"
  done
  if [ ! -e /sys/class/net/eth0 ]; then
    ip link add eth0 type veth peer name wire0
    ip address add 192.0.2.1/24 dev eth0
    ip link set wire0 up
    ip link set eth0 up
  fi
  exec unshare --mount --pid --cgroup --fork --kill-child=KILL "$0" "$name" "$dir" inside
fi

root=$dir/root repo=$(realpath "$(dirname "$0")/../..")
mkdir -p "$dir/files" "$root"
mount -t tmpfs tmpfs "$dir/files"
mkdir "$dir/files/upper" "$dir/files/work"
mount -t overlay -o "lowerdir=/,upperdir=$dir/files/upper,workdir=$dir/files/work" overlay "$root"
cd "$root"

mount_proc='mount -t proc proc proc
# what is not the network’s belongs to the real machine
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys'
eval "$mount_proc"
mount -t sysfs sysfs sys
mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
for group in "$cgroups"/*/; do
  [ "$(stat -fc %T "$group")" = cgroupfs ] || continue
  one=$(basename "$group") option=$(basename "$group")
  [ "$one" != systemd ] || option=none,name=systemd
  mkdir "sys/fs/cgroup/$one"
  mount -t cgroup -o "$option" cgroup "sys/fs/cgroup/$one"
done
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/net
for device in null zero full random urandom tty $([ ! -c /dev/net/tun ] || echo net/tun); do
  touch "dev/$device"
  mount --bind "/dev/$device" "dev/$device"
done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
mount -t tmpfs -o mode=755 tmpfs run
[[ $repo = /tmp/* ]] || mount -t tmpfs tmpfs tmp
# an overlay cannot be the ground of the containers' overlays
for data in docker containerd natswarm; do
  mkdir -p "var/lib/$data"
  mount -t tmpfs tmpfs "var/lib/$data"
done

# no service of this machine starts there, but for the journal
rm -rf etc/systemd/system etc/docker etc/natswarm lib/systemd/system/*.target.wants
mkdir -p etc/systemd/system etc/docker run/lock
cat >etc/systemd/system/machine.target <<'UNIT'
[Unit]
Requires=basic.target
Wants=systemd-journald.service dbus.socket
After=basic.target systemd-journald.service
AllowIsolate=yes
UNIT
# The engine's own switch for tests. It leaves daemon.json and the engine's unit to the tests that change them.
if [ "${IMAGE_STORE:-}" = containerd ]; then
  mkdir -p etc/systemd/system.conf.d
  printf '[Manager]\nDefaultEnvironment=TEST_INTEGRATION_USE_SNAPSHOTTER=1\n' >etc/systemd/system.conf.d/store.conf
fi
echo "$HOSTNAME" >etc/hostname
# The installer keeps this machine's nats-server and restic, and does not look for newer ones on the internet.
printf '%s=file:///none\n' NATS_RELEASES RESTIC_RELEASES >>etc/environment
mkdir old
pivot_root . old
umount -l old
systemd=(env -i container=test PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
  /lib/systemd/systemd --unit=machine.target --log-target=journal --show-status=no)
[ -n "${MAY_REBOOT:-}" ] || exec "${systemd[@]}"
# A reboot ends the namespace of processes. The files stay, and so does the state of the network.
while :; do
  unshare --mount --pid --fork --kill-child=KILL bash -ec "$mount_proc"'
    mount -t tmpfs -o mode=755 tmpfs run && mkdir run/lock && exec "$@"' boot "${systemd[@]}" || sleep 1
done
