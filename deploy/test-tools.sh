# shellcheck shell=bash
# Finds and installs what the NEEDS column of test/suites.txt names. Sourced by deploy/test, after lib.sh.

. "$REPO/deploy/packaged-node.sh"

TOOLS=${NATSWARM_BIN%/bin}

has_tool() {
  case $1 in
    root) true ;;
    nats) nats_path ;;
    docker) have_docker_cli ;;
    engine) [ -z "$(missing_packages)" ] && nats_path && restic_path && static_busybox ;;
    chromium) have chromium-headless-shell || have chromium ;;
    compose) { docker compose version --short || docker-compose version --short; } 2>/dev/null | grep -v '^v\?1\.' ;;
    oldest-compose) [ -x "$TOOLS/oldest-compose/bin/docker-compose" ] ;;
    buildx) [ -x "$NATSWARM_BIN/docker-buildx" ] ;;
    clients) [ -x "$TOOLS/clients/bin/docker" ] && [ -x "$TOOLS/clients/bin/docker-compose" ] ;;
    traefik) [ -x "$TOOLS/traefik/bin/traefik" ] ;;
    gitea | ttyd) [ -x "$TOOLS/$1/bin/$1" ] ;;
    nextjs) [ -d "$TOOLS/nextjs/.next/standalone/.next/static" ] && diff -r test/fixtures/next-app/app "$TOOLS/nextjs/app" ;;
    servers) [ -x "$TOOLS/servers/sbin/nginx" ] && [ -x "$TOOLS/servers/bin/uvicorn" ] ;;
    runtimes | node-servers) [ -d "$TOOLS/$1/node_modules" ] ;;
    seaweedfs) [ -x "$TOOLS/seaweedfs/bin/weed" ] ;;
    rest-server) [ -x "$NATSWARM_BIN/restic-rest-server" ] ;;
    postgres) compgen -G '/usr/lib/postgresql/*/bin/postgres' ;;
    patroni) [ -x /usr/bin/patroni ] && [ -x /usr/bin/etcd ] && have etcdctl && have nano && have less && /usr/bin/python3 -c 'import etcd' 2>/dev/null ;;
    mariadb) [ -x /usr/sbin/mariadbd ] && have mariadb-check ;;
    ntfy) [ -x "$NATSWARM_BIN/ntfy" ] ;;
    smtp) /usr/bin/python3 -c 'import aiosmtpd' 2>/dev/null ;;
    musl) have musl-gcc ;;
    xfs) have mkfs.xfs ;;
    qemu) have qemu-system-x86_64 && [ -f "$TOOLS/kernel/vmlinuz" ] ;;
    ssh) have ssh && have sshd && have sudo ;;
    python) have python3 ;;
    debian) false ;; # bare-root.sh has its own cache
    *) have "$1" ;;
  esac >/dev/null
}

from_apt() { apt_get update && apt_get install --no-install-recommends "$@"; }
from_conda() { micromamba create -y -q -p "$TOOLS/$1" -c conda-forge "${@:2}"; }
from_npm() { npm install --prefix "$TOOLS/$1" --ignore-scripts --no-audit --no-fund "${@:2}"; }

# Builds the standalone server as Next.js's own Dockerfile does. The static files come last: has_tool looks for them.
build_nextjs() {
  rm -rf "$TOOLS/nextjs" && cp -r test/fixtures/next-app "$TOOLS/nextjs" && cd "$TOOLS/nextjs" &&
    npm install --prefix . --ignore-scripts --no-audit --no-fund next@16.5.3 react@19.3.1 react-dom@19.3.1 &&
    NEXT_TELEMETRY_DISABLED=1 node_modules/.bin/next build &&
    cp -r .next/static .next/standalone/.next/
}

# Unpacks Debian's cloud kernel, with only the modules for WireGuard and veth. The kernel comes last: has_tool looks for it.
unpack_kernel() (
  local package modules
  package=$(apt-cache depends linux-image-cloud-amd64 | grep -om1 'linux-image-[0-9].*') || die "apt has no Debian kernel for amd64"
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  cd "$work" && apt_get -o APT::Sandbox::User=root download "$package" && dpkg-deb -x ./*.deb . || die "could not get $package"
  [ -d lib ] || ln -s usr/lib lib
  modules=$(echo lib/modules/*)
  "$(static_busybox)" depmod -b . "${modules##*/}" && rm -rf "$TOOLS/kernel" && mkdir "$TOOLS/kernel" &&
    { echo modules.dep && grep -E '/(wireguard|veth)\.ko[.a-z]*:' "$modules/modules.dep"; } | tr -d : |
    xargs printf "$modules/%s\n" | sort -u | xargs cp --parents -t "$TOOLS/kernel" &&
    cp boot/vmlinuz-* "$TOOLS/kernel/vmlinuz"
)

install_tool() (
  need_root
  mkdir -p "$NATSWARM_BIN"
  case $1 in
    nats | docker) install_servers ;;
    engine) install_servers && restic_path ;;
    chromium) from_apt chromium-headless-shell ;;
    compose) from_conda compose docker-compose && ln -sf "$TOOLS/compose/bin/docker-compose" "$NATSWARM_BIN/" ;;
    oldest-compose) from_conda oldest-compose docker-compose=2.26.1 ;;
    buildx) unpack_from_suite docker-buildx ;;
    clients) from_conda clients docker-cli=29 docker-compose=5 ;;
    traefik) from_conda traefik traefik ;;
    gitea) from_conda gitea gitea=1.25.5 ;;
    ttyd) from_conda ttyd ttyd=1.7.7 ;;
    nextjs) build_nextjs ;;
    servers) from_conda servers nginx=1.31.1 python=3.13 gunicorn=25.3.0 uvicorn=0.54.0 websockets=16.0 grpcio=1.80.0 ;;
    node-servers) from_npm node-servers express@4.22.3 socket.io@4.8.4 socket.io-client@4.8.4 ws@8.23.4 ;;
    runtimes) from_npm runtimes deno@2.9.6 bun@1.5.0 ;;
    seaweedfs) from_conda seaweedfs seaweedfs ;;
    rest-server) unpack_from_suite restic-rest-server ;;
    postgres) with_no_service_start from_apt postgresql ;;
    patroni) with_no_service_start from_apt patroni python3-etcd etcd-server etcd-client nano less ;;
    mariadb) from_apt mariadb-server-core mariadb-client-core ;;
    haproxy) with_no_service_start from_apt haproxy ;;
    dnsmasq) from_apt dnsmasq-base ;;
    ntfy) unpack_from_suite ntfy ;;
    smtp) from_apt python3-aiosmtpd ;;
    musl) from_apt musl-tools ;;
    cp-8) from_conda coreutils coreutils=8.31 && ln -sf "$TOOLS/coreutils/bin/cp" "$NATSWARM_BIN/cp-8" ;;
    bsdtar) from_apt libarchive-tools ;;
    xfs) from_apt xfsprogs ;;
    qemu) from_apt qemu-system-x86 && unpack_kernel ;;
    python) from_apt python3 ;;
    ssh) with_no_service_start from_apt openssh-client openssh-server sudo ;;
    pebble | openssl | sqlite3 | sshfs | strace | tcpdump | ufw) from_apt "$1" ;;
    cfssl) from_apt golang-cfssl ;;
    prometheus | docker-registry) apt_get update && unpack_binary "$1" "$1" ;;
    debian) test/support/bare-root.sh "${TMPDIR:-/tmp}" && lts_node ;;
    *) die "unknown tool $1" ;;
  esac
)

# Starts a dockerd in private namespaces, which end with this function. Prints why it failed.
try_engine() {
  unshare --net --mount --pid --fork --mount-proc --kill-child bash --norc -ec '
    mount -t tmpfs tmpfs /run
    echo {} >/run/daemon.json
    dockerd --config-file /run/daemon.json --data-root /run/data --exec-opt native.cgroupdriver=cgroupfs >/run/log 2>&1 &
    until docker --host unix:///run/docker.sock version &>/dev/null; do
      kill -0 $! 2>/dev/null && [ $SECONDS -lt 60 ] || { tail -n 1 /run/log; exit 1; }
      sleep 0.1
    done' 2>&1
}
