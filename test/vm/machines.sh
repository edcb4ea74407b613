# shellcheck shell=bash
# The machines vm1 to vm3, and the servers that they use. They reach only each other, and those servers at the address OUTSIDE.

OUTSIDE=10.0.2.100
TRAEFIK=$OUTSIDE:5000/traefik:v3
# Emulated machines are dozens of times slower than real ones. Their clocks and that of the CLI are slowed down, or time limits would expire.
# They start a day ahead, so that Pebble's certificates are valid when they arrive.
LIBFAKETIME=/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1
# libfaketime leaves files in /dev/shm, so each program gets one of its own.
SLOWLY=(unshare --mount sh -ec 'mount -t tmpfs tmpfs /dev/shm; exec "$@"' slowly
  env LD_PRELOAD="$LIBFAKETIME" FAKETIME='+1d x0.2' FAKETIME_DONT_FAKE_MONOTONIC=0 NO_FAKE_STAT=1)
CLI=("${SLOWLY[@]}" node "$REPO/dist/cmd/cli.js")

on() { ssh "vm$1" "${@:2}"; }
natswarm() { "${CLI[@]}" "$@"; }

# prints PATTERN COMMAND…: the command succeeds, and a line of its output matches.
prints() {
  local output
  output=$("${@:2}") && grep -qE -- "$1" <<<"$output" && return
  printf 'expected /%s/ from: %s\n%s\n' "$1" "${*:2}" "$output" >&2
  return 1
}

# The limit only detects a hang: emulation is slow, and its speed varies.
eventually() {
  local end=$((SECONDS + 1800)) output
  until output=$("$@" 2>&1); do
    [ "$SECONDS" -lt "$end" ] || die "timed out: $*"$'\n'"$output"
    sleep 5
  done
}

show_logs() {
  local n
  for n in 1 2 3; do
    [ ! -e "$work/vm$n.pid" ] || on "$n" journalctl -u natswarm -n 30 -o cat || tail -n 20 "$work/vm$n.log"
  done
}

# spawn NAME COMMAND…
spawn() {
  "${@:2}" >"$work/$1.log" 2>&1 </dev/null &
  echo $! >"$work/$1.pid"
}

stop() {
  local pid
  pid=$(cat "$work/$1.pid")
  kill -KILL "$pid" || true
  rm -f "$work/$1.pid"
}

choose_ports() {
  node -e 'const ports = process.argv.slice(1).map((name) => [name, require("net").createServer().listen(0)]);
    console.log(`declare -gA port=(${ports.map(([name, server]) => `[${name}]=${server.address().port}`).join(" ")})`);
    process.exit()' {ssh,http,https,lan}{1,2,3} web restic acme acme_admin dns dns_admin >"$work/ports"
  . "$work/ports"
}

# ssh ignores $HOME, so a wrapper gives natswarm and the docker CLI the test's configuration.
set_up_workstation() {
  local n
  ssh-keygen -q -t ed25519 -N '' -f "$work/key"
  for n in 1 2 3; do printf 'Host vm%s\n  Port %s\n' "$n" "${port[ssh$n]}"; done >"$work/ssh_config"
  cat >>"$work/ssh_config" <<END
Host *
  HostName 127.0.0.1
  User root
  IdentityFile $work/key
  UserKnownHostsFile $work/known_hosts
  StrictHostKeyChecking accept-new
  BatchMode yes
  LogLevel error
  ConnectTimeout 60
  ServerAliveInterval 20
  ControlMaster auto
  ControlPath $work/%n.ssh
  ControlPersist 10m
END
  printf '#!/bin/sh\nexec %s -F %s "$@"\n' "$(command -v ssh)" "$work/ssh_config" >"$work/bin/ssh"
  chmod +x "$work/bin/ssh"
}

start_servers() {
  mkdir -p "$work"/{www/latest-v"$NODE_MIN".x,node/bin,traefik,restic}
  # The installer takes one file from a release, but conda-forge's Node.js needs its libraries. So the release starts a copy in /opt.
  printf '#!/bin/sh\nexec /opt/node/bin/node "$@"\n' >"$work/node/bin/node"
  chmod +x "$work/node/bin/node"
  (cd "$work/www/latest-v$NODE_MIN.x" && tar -czf "node-v$NODE_MIN.0.0-linux-x64.tar.gz" -C "$work" node && sha256sum node-* >SHASUMS256.txt)
  strip -o "$work/traefik/traefik" "$TOOLS/traefik/bin/traefik"
  tar -chf "$work/www/traefik.tar" -C "$work/traefik" traefik -C / lib64/ld-linux-x86-64.so.2
  spawn web node "$here/server.mjs" "${port[web]}" "$work/www"
  spawn restic restic-rest-server --no-auth --path "$work/restic" --listen "127.0.0.1:${port[restic]}"

  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble -addext "subjectAltName=IP:$OUTSIDE,IP:127.0.0.1" \
    -keyout "$work/pebble.key" -out "$work/pebble.crt" 2>/dev/null
  cat >"$work/pebble.json" <<END
{ "pebble": { "listenAddress": "127.0.0.1:${port[acme]}", "managementListenAddress": "127.0.0.1:${port[acme_admin]}",
  "certificate": "$work/pebble.crt", "privateKey": "$work/pebble.key", "httpPort": ${port[http1]}, "tlsPort": ${port[https1]} } }
END
  spawn dns pebble-challtestsrv -defaultIPv4=127.0.0.1 -defaultIPv6= -http01= -https01= -tlsalpn01= \
    -dns01="127.0.0.1:${port[dns]}" -management="127.0.0.1:${port[dns_admin]}"
  spawn pebble env PEBBLE_VA_NOSLEEP=1 pebble -config="$work/pebble.json" -dnsserver="127.0.0.1:${port[dns]}"
  eventually curl -sSf --cacert "$work/pebble.crt" -o "$work/root.pem" "https://127.0.0.1:${port[acme_admin]}/roots/0"
}

# One disk serves all machines: each writes to an overlay of its own, and finds its addresses by its MAC addresses.
make_disks() {
  local root=$work/root node n
  cp -a "$work/debian/server" "$root"
  install -D -m 600 "$work/key.pub" "$root/root/.ssh/authorized_keys"
  install -m 644 "$here/wg.apparmor" "$root/etc/apparmor.d/wg"
  node=$(lts_node)
  install -D "$node" "$root/opt/node/bin/node"
  ldd "$node" | awk -v own="${node%/node}/../lib/" 'index($3, own) == 1 { print $3 }' | xargs -r install -D -t "$root/opt/node/lib"
  rm -f "$root"/etc/{hostname,apt/sources.list,apt/sources.list.d/*}
  : >"$root/etc/machine-id"
  echo 127.0.0.1 localhost >"$root/etc/hosts"
  echo nameserver 127.0.0.1 >"$root/etc/resolv.conf"
  echo "NODE_RELEASES=http://$OUTSIDE:5000" >"$root/etc/environment"
  mkdir -p "$root/etc/docker"
  echo "{ \"features\": { \"containerd-snapshotter\": true }, \"insecure-registries\": [\"$OUTSIDE:5000\"] }" >"$root/etc/docker/daemon.json"
  for n in 1 2 3; do
    printf '[Match]\nMACAddress=52:54:00:00:00:0%s\n[Network]\nAddress=10.0.2.1%s/24\nGateway=10.0.2.2\n' "$n" "$n" >"$root/etc/systemd/network/public$n.network"
    printf '[Match]\nMACAddress=52:54:00:00:01:0%s\n[Network]\nAddress=192.0.2.%s/24\n' "$n" "$n" >"$root/etc/systemd/network/private$n.network"
  done
  systemctl --quiet --root "$root" enable systemd-networkd
  cp "$root"/boot/vmlinuz-* "$work/kernel"
  cp "$root"/boot/initrd.img-* "$work/initrd"
  mkfs.ext4 -q -d "$root" "$work/disk" 12G >/dev/null
  mkfs.ext4 -q "$work/second-disk" 2G >/dev/null
  rm -rf --one-file-system "$root"
}

# vm1 and vm2 share a private network, and vm3 replaces both. vm2 has the containerd store on a second disk.
boot() {
  local n=$1 peer=$(($1 == 1 ? 2 : 1)) disks=(disk) forwards='' drives=() one
  local usr=$work/debian/qemu/usr lib=$work/debian/qemu/usr/lib/x86_64-linux-gnu
  local kernel="root=/dev/vda rw console=ttyS0 net.ifnames=0 quiet mitigations=off no_timer_check systemd.hostname=vm$n"
  [ "$n" != 2 ] || disks+=(second-disk) kernel+=' systemd.mount-extra=/dev/vdb:/var/lib/containerd:ext4'
  for one in "${disks[@]}"; do drives+=(-drive "file=$work/$one,format=raw,if=virtio,snapshot=on"); done
  for one in ssh:22 http:80 https:443; do forwards+=",hostfwd=tcp:127.0.0.1:${port[${one%:*}$n]}-10.0.2.1$n:${one#*:}"; done
  for one in web:5000 restic:8000 acme:14000; do forwards+=",guestfwd=tcp:$OUTSIDE:${one#*:}-cmd:$(static_busybox) nc 127.0.0.1 ${port[${one%:*}]}"; done
  spawn "vm$n" "${SLOWLY[@]}" TMPDIR="$work" QEMU_MODULE_DIR="$lib/qemu" nice -n 10 "$lib/ld-linux-x86-64.so.2" --library-path "$lib" \
    "$usr/bin/qemu-system-x86_64" -L "$usr/share/qemu" -L "$usr/share/seabios" -accel tcg -m 3072 -display none -monitor none -serial stdio \
    -kernel "$work/kernel" -initrd "$work/initrd" -append "$kernel" "${drives[@]}" -device virtio-rng \
    -netdev "user,id=public,restrict=on$forwards" -device "virtio-net,netdev=public,mac=52:54:00:00:00:0$n" \
    -netdev "socket,id=private,udp=127.0.0.1:${port[lan$peer]},localaddr=127.0.0.1:${port[lan$n]}" \
    -device "virtio-net,netdev=private,mac=52:54:00:00:01:0$n"
}

# Opens the ports that the tutorial lists.
enable_firewall() {
  eventually on "$1" docker ps
  on "$1" 'ufw allow 22,80,443,2377,7946,7947,7948/tcp && ufw allow 4789,7946/udp && ufw --force enable' >/dev/null
}

step_up() {
  local tool debian
  debian=$("$here/root.sh" "${TMPDIR:-/tmp}")
  for tool in compose traefik pebble openssl rest-server sqlite3 engine; do has_tool "$tool" || install_tool "$tool"; done
  have strip && have dpkg-shlibdeps && have curl && have ssh && [ -e "$LIBFAKETIME" ] || from_apt dpkg-dev curl openssh-client libfaketime
  choose_ports
  ln -s "$debian" "$work/debian"
  set_up_workstation
  make_disks
  boot 1
  boot 2
  start_servers
  enable_firewall 1
  enable_firewall 2
}

step_down() {
  local file
  for file in "$work"/*.pid; do [ ! -e "$file" ] || stop "$(basename "$file" .pid)"; done
}
