# shellcheck shell=bash
# The steps of test/vm/run. Each continues from the previous one, and takes its evidence from the kernel, the engine or a client.

ORDERS='pragma integrity_check; select name from orders'

boot_id() { on "$1" cat /proc/sys/kernel/random/boot_id; }
main_pid() { on "$1" systemctl show --value --property MainPID "$2"; }
has_rebooted() { on "$1" "! grep $2 /proc/sys/kernel/random/boot_id"; }

# containers MACHINE SERVICE
containers() { on "$1" "docker ps -q --no-trunc -f label=com.docker.swarm.service.name=$2"; }
replicas() { { containers 1 "$1" && containers 2 "$1"; } | wc -l; }
create() { docker service create --detach --no-resolve-image --name "$@" >/dev/null; }

# visit MACHINE SITE [PATH]
visit() { curl -sSf -m 120 --noproxy '*' --cacert "$work/root.pem" --connect-to "::127.0.0.1:${port[https$1]}" "https://$2.example.org/${3:-}"; }
# sites_respond MACHINE HOME: through one machine, from tasks on another
sites_respond() { prints " on plain-vm$2," visit "$1" plain && prints " on private-vm$2," visit "$1" private; }

sql() { on "$1" "docker exec -i \$(docker ps -q -f name=shop_db) sqlite3 -cmd '.timeout 60000' /data/db" <<<"$2;"; }
add_order() { sql "$1" "insert into orders values ('$2')"; }
# has_orders MACHINE NAMES
has_orders() { sql "$1" "$ORDERS" | xargs | prints "^ok $2\$" cat; }

step_platform() {
  local n
  for n in 1 2; do
    prints '^13\.' on "$n" cat /etc/debian_version
    prints '^2 systemd .*io.containerd.snapshotter.*name=apparmor' on "$n" "docker info -f '{{.CgroupVersion}} {{.CgroupDriver}} {{.DriverStatus}} {{.SecurityOptions}}'"
    prints '^Default: deny \(incoming\)' on "$n" ufw status verbose
    prints '^wg \(enforce\)' on "$n" cat /sys/kernel/security/apparmor/profiles
    prints 'Permission denied' on "$n" '! wg setconf none /etc/hosts 2>&1'
  done
  prints '^/dev/vdb$' on 2 findmnt -no SOURCE /var/lib/containerd
}

# vm1 gets natswarm from the installer, and vm2 from the Debian package.
step_install() {
  local package
  package=$(BUILD=no DPKG_DEB_COMPRESSOR_TYPE=none "$REPO/deploy/deb" "$work")
  on 2 'set -e; cat >natswarm.deb; dpkg --install natswarm.deb; systemctl enable --now natswarm
    natswarm install --take-socket --yes' <"$package" >"$work/package.log" 2>&1 &
  natswarm node add root@vm1 --init --advertise-addr eth1
  wait $! || die "$(cat "$work/package.log")"
  prints "^v$NODE_MIN\." on 1 '/proc/$(systemctl show --value --property MainPID natswarm)/exe --version'
  # emulated machines are too slow for the default heartbeat
  docker swarm update --dispatcher-heartbeat 60s
  natswarm node add root@vm2 --advertise-addr eth1
  prints '^active$' on 2 "docker info -f '{{.Swarm.LocalNodeState}}'"
}

step_sites() {
  local project=$work/shop before site
  cp -r "$here/shop" "$work"
  mkdir -p "$project/www"
  head -c 300000 /dev/urandom >"$project/www/built"
  # shellcheck disable=SC2046
  tar -chf "$project/files.tar" -C "$project" www -C /usr bin/sqlite3 -C / $(ldd /usr/bin/sqlite3 | grep -oP ' /\K\S+|^\s/\K\S+')
  "$REPO/deploy/test-image" --tar "$work/base.tar" 1
  docker load <"$work/base.tar"
  docker node update --label-add db=yes vm2
  natswarm proxy enable --detach --email ops@example.org --acme-directory "https://$OUTSIDE:14000/dir" --acme-ca "$work/pebble.crt" --image "$TRAEFIK"
  # an emulated machine may need longer for the pull than the command waits
  eventually prints '^1/1' docker service ls -f name=natswarm-proxy --format '{{.Replicas}}'
  natswarm deploy -f "$project/compose.yaml" --timeout 30m
  eventually sites_respond 1 2
  sites_respond 2 2
  for site in plain private; do
    before=$(on 2 wg show nsw0 transfer | cut -f 3)
    visit 1 "$site" built | cmp - "$project/www/built"
    [ "$(on 2 wg show nsw0 transfer | cut -f 3)" -gt $((before + 300000)) ] || die "the $site response has bypassed WireGuard"
  done
  prints '^docker-default \(enforce\)' on 2 docker exec "$(containers 2 shop_plain)" cat /proc/1/attr/current
  natswarm doctor
}

step_encryption() {
  local before flag
  before=$(containers 2 shop_plain)
  for flag in --off ''; do
    natswarm swarm encrypt $flag
    eventually sites_respond 1 2
    visit 1 plain built | cmp - "$work/shop/www/built"
  done
  prints "^$before\$" containers 2 shop_plain
}

step_backup() {
  add_order 2 first
  printf 'RESTIC_REPOSITORY=rest:http://%s:8000/\nRESTIC_PASSWORD=secret\n' "$OUTSIDE" | docker secret create restic -
  natswarm recovery enable --secret restic --output "$work/recovery.json"
  prints 'container pause' on 2 'docker events --since 1h --until 0s --filter event=pause'
  prints '^3 local images +ok' natswarm recovery status
  natswarm volume verify shop_data
  prints 'shop_data +pause +ok .* check passed' natswarm recovery status
  RESTIC_PASSWORD=secret restic -q --no-cache --no-lock -r "$work/restic/shop_data" restore latest --tag complete --target "$work/snapshot"
  sqlite3 "$(find "$work/snapshot" -name db)" "$ORDERS" | xargs | prints '^ok first$' cat
}

step_move() {
  add_order 2 second
  docker node update --label-add db=yes vm1
  natswarm volume move shop_data --to vm1
  eventually has_orders 1 'first second'
  prints '^1$' replicas shop_db
}

step_autoscaling() {
  local limits=(--limit-cpu 0.1 --limit-memory 64M --label natswarm.scale.min=1 --label natswarm.scale.max=2)
  local cpu=(--label natswarm.scale.cpu=50%) memory=(--label natswarm.scale.memory=50%)
  create idle "${limits[@]}" "${cpu[@]}" "${memory[@]}" --init natswarm-web:1 sleep 1d
  create busy "${limits[@]}" "${cpu[@]}" --init natswarm-web:1 sh -c 'while :; do :; done'
  create large "${limits[@]}" "${memory[@]}" --init natswarm-web:1 sh -c 'dd if=/dev/zero of=/dev/shm/data bs=1M count=48 && sleep 1d'
  eventually prints '^2$' replicas busy
  eventually prints '^2$' replicas large
  prints '^1$' replicas idle
  docker service rm idle busy large
}

step_oom() {
  local victim
  create greedy --constraint node.hostname==vm2 --limit-memory 16M natswarm-web:1 \
    sh -c 'until [ -e /tmp/grow ]; do sleep 1; done; exec tail /dev/zero'
  eventually prints . containers 2 greedy
  victim=$(containers 2 greedy)
  on 2 docker exec -d "$victim" touch /tmp/grow
  eventually prints "oom-kill:constraint=CONSTRAINT_MEMCG.*docker-$victim.scope" on 2 dmesg
  eventually prints '^Failed .*out of memory' docker service ps greedy --no-trunc --format '{{.CurrentState}} {{.Error}}'
  eventually prints . on 2 "docker ps -q --no-trunc -f name=greedy | grep -v $victim"
  docker service rm greedy
}

step_disk() {
  printf 'URL=http://%s:5000/alerts\nSIGNING_KEY=0123456789abcdef\n' "$OUTSIDE" | docker secret create alerts -
  natswarm alert add ops --secret alerts
  prints '^vm2 \(images\) .* ok' natswarm node df
  on 2 'cd /var/lib/containerd && fallocate -l $(($(df --output=avail . | tail -n 1) - 50000))K filler'
  eventually prints '^vm2 \(images\) .* low' natswarm node df
  eventually grep '"firing".*disk-low.*vm2' "$work/web.log"
  on 2 rm /var/lib/containerd/filler
  eventually grep '"resolved".*disk-low.*vm2' "$work/web.log"
}

step_power_cut() {
  local before
  add_order 1 third
  before=$(boot_id 1)
  # The kernel resets the machine without writing its caches, as soon as it reports the database as frozen.
  on 1 "systemd-run --quiet --nice=-20 bash -c 'until [[ \$(</sys/fs/cgroup/system.slice/docker-$(containers 1 shop_db).scope/cgroup.events) == *\"frozen 1\" ]]
    do read -t 0.05 <>/dev/ptmx; done; echo b >/proc/sysrq-trigger'"
  spawn client "${CLI[@]}" volume backup shop_data
  eventually grep 'sysrq: Resetting' "$work/vm1.log"
  stop client
  eventually has_rebooted 1 "$before"
  eventually has_orders 1 'first second third'
  # the interrupted backup is repeated, and may have frozen the database again
  eventually add_order 1 fourth
  eventually sites_respond 1 2
}

# needrestart treats libc as upgraded when its file is replaced. That it restarts sshd shows that it would have restarted natswarm.
step_needrestart() {
  local n daemon sshd
  docker swarm update --autolock >/dev/null
  for n in 1 2; do
    daemon=$(main_pid "$n" natswarm) sshd=$(main_pid "$n" ssh)
    # a user's file that sorts late, and replaces the overrides with Debian's defaults
    on "$n" 'sed -n "/^.nrconf{override_rc} = {/,/^};/p" /etc/needrestart/needrestart.conf | tee /etc/needrestart/conf.d/zz-local.conf | grep -q dbus'
    on "$n" 'cd /usr/lib/x86_64-linux-gnu && cp -p libc.so.6 libc.new && mv libc.new libc.so.6'
    prints '^ systemctl restart natswarm.service$' on "$n" 'needrestart -l -r a 2>&1'
    [ "$(main_pid "$n" ssh)" != "$sshd" ] || die "needrestart has not restarted sshd on vm$n"
    [ "$(main_pid "$n" natswarm)" = "$daemon" ] || die "needrestart has restarted natswarm on vm$n"
  done
  eventually sites_respond 1 2
}

step_reboot() {
  local first second
  first=$(boot_id 1) second=$(boot_id 2)
  natswarm node reboot --all
  has_rebooted 1 "$first"
  has_rebooted 2 "$second"
  has_orders 1 'first second third fourth'
  eventually sites_respond 2 2
}

step_restore_volume() {
  natswarm recovery backup
  sql 1 'delete from orders'
  natswarm volume restore shop_data --overwrite
  eventually has_orders 1 'first second third fourth'
}

step_removal() {
  on 2 'set -e; apt-get -qq -y remove natswarm; docker ps; apt-get -qq -y purge natswarm; docker run --rm natswarm-web:1 true
    test ! -e /etc/needrestart/conf.d/~natswarm.conf' >/dev/null
}

# Pebble is stopped, so the sites can only have their certificates from the backup.
step_restore_swarm() {
  stop vm1
  stop vm2
  stop pebble
  boot 3
  enable_firewall 3
  natswarm recovery restore "$work/recovery.json" root@vm3 --advertise-addr eth1 --force
  has_orders 3 'first second third fourth'
  eventually sites_respond 3 3
  prints '^ok +traffic between nodes +encrypted' natswarm doctor
  visit 3 private built | cmp - "$work/shop/www/built"
}
