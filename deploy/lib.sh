# shellcheck shell=bash
# What the scripts of this folder share: finding and installing the servers natswarm needs.
# Sourced, never run. Everything is idempotent and works without a terminal.

REPO=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# Binaries that are ours, not the package manager's (see install_binary).
NATSWARM_BIN=${NATSWARM_BIN:-/usr/local/lib/natswarm/bin}
# This natswarm's release, and the highest feature level that it supports. The installer needs both before there is a Node.js or a build.
OWN_VERSION=0.8.0
OWN_LEVEL=30
# The oldest release that it works beside, and that release's feature level.
FLOOR_VERSION=0.7
FLOOR_LEVEL=29
# Also the release that the installer downloads, and that the Debian package and the image contain.
NODE_MIN=26
DOCKER_MIN=28
NATS_MIN=2.15.1
RESTIC_MIN=0.19.1
# The newest tested versions, which are installed where they can be downloaded. The minimum versions are tested too.
NATS_PREFERRED=2.15.4
RESTIC_PREFERRED=0.20.0
# The Debian suite that has what Debian 12 is too old for. Its packages run on Debian 12.
SUITE=forky
SUITE_PACKAGES='docker.io docker-cli containerd tini-static nats-server'

# mirror NAME DEFAULT: sudo does not pass on the variables of /etc/environment, so that file is read here.
mirror() {
  local url=${!1:-$(sed -nE "s/^\s*(export )?$1=[\"']?([^\"' ]*).*/\2/p" /etc/environment 2>/dev/null | tail -n 1)}
  printf '%s\n' "${url:-$2}"
}
NATS_RELEASES=$(mirror NATS_RELEASES https://github.com/nats-io/nats-server/releases/download)
RESTIC_RELEASES=$(mirror RESTIC_RELEASES https://github.com/restic/restic/releases/download)
NODE_RELEASES=$(mirror NODE_RELEASES https://nodejs.org/dist)
NODE_UPDATE_SECONDS=$(mirror NODE_UPDATE_SECONDS 120)
APT_WAIT_SECONDS=${APT_WAIT_SECONDS:-600}
SUITE_FILES=(/etc/apt/sources.list.d/natswarm.sources /etc/apt/preferences.d/natswarm)

# root's PATH is without these after a plain su
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin

say() { printf '%s\n' "$*"; }
# `natswarm node add` shows only these lines of a successful installation.
step() { say "==> $*"; }
heading() { printf '\n== %s\n' "$*"; }
die() {
  printf 'natswarm: %s\n' "$*" >&2
  exit 1
}
have() { command -v "$1" >/dev/null 2>&1; }

# at_least 28.5.2 28 -> true; is_release 2.15.1-1 2.15.1 -> true
at_least() { [ -n "$1" ] && [ "$(printf '%s\n%s\n' "$2" "$1" | sort -V | head -n 1)" = "$2" ]; }
is_release() { [ "${1%%[-+]*}" = "$2" ]; }

# The first thing that looks like a version number in the output of a command; empty when it fails.
version_of() { "$@" 2>/dev/null | grep -oE '[0-9]+\.[0-9]+(\.[0-9]+)?' | head -n 1 || true; }

# quietly COMMAND…: hides what it prints and shows a dot every two seconds; when it fails, what it has printed
quietly() {
  local log dots code=0
  log=$(mktemp)
  while sleep 2 >/dev/null && kill -0 $$ 2>/dev/null; do printf .; done & # Ctrl+C does not end a background job
  dots=$!
  "$@" </dev/null >"$log" 2>&1 || code=$?
  kill "$dots"
  wait "$dots" 2>/dev/null || true
  say " $([ "$code" = 0 ] && echo ok || echo failed)"
  [ "$code" = 0 ] || cat "$log" >&2
  rm -f "$log"
  return "$code"
}

is_debian() { [ "$(. /etc/os-release && printf %s "$ID")" = debian ]; }

need_root() { [ "$(id -u)" = 0 ] || die "run this as root"; }

# ---------------------------------------------------------------------------------------- Node

need_node() {
  local found=''
  have node && found=$(version_of node --version)
  at_least "$found" "$NODE_MIN" && have npm && return
  cat >&2 <<TEXT
natswarm needs Node.js $NODE_MIN or newer with npm; found: ${found:-none}$(have npm || printf ', and no npm').
Get it in one of these ways, then run this again:
  - any Linux:               https://nodejs.org/en/download (unpack the archive, add its bin/ to the PATH)
  - with a version manager:  nvm install $NODE_MIN
TEXT
  exit 1
}

# ------------------------------------------------------------------------------- what is there

docker_engine_version() { have dockerd && version_of dockerd --version; }
docker_cli_version() { have docker && version_of docker --version; }

have_engine() { at_least "$(docker_engine_version)" "$DOCKER_MIN"; }
have_docker_cli() { at_least "$(docker_cli_version)" "$DOCKER_MIN"; }

# binary_path NAME MINIMUM VERSION-ARGUMENT: prints the path of a program that is new enough; fails when there is none.
binary_path() {
  local candidate
  for candidate in "$NATSWARM_BIN/$1" "$(command -v "$1" || true)"; do
    [ -x "$candidate" ] || continue
    at_least "$(version_of "$candidate" "$3")" "$2" || continue
    printf '%s\n' "$candidate"
    return
  done
  return 1
}
nats_path() { binary_path nats-server "$NATS_MIN" --version; }
restic_path() { binary_path restic "$RESTIC_MIN" version; }

# Which packages are missing, one a line. dockerd needs iptables; the cluster's networks need ip, nft, conntrack
# and WireGuard.
missing_packages() {
  if is_debian; then
    have_engine || printf '%s\n' docker.io containerd tini-static runc
    have_docker_cli || printf '%s\n' docker-cli
    have wireguard-go || printf '%s\n' wireguard-go
  else
    # Ubuntu's package contains the CLI, and its kernels have WireGuard
    have_engine && have_docker_cli || printf '%s\n' docker.io
  fi
  have iptables || printf '%s\n' iptables
  have ip || printf '%s\n' iproute2
  have nft || printf '%s\n' nftables
  have conntrack || printf '%s\n' conntrack
  have rsync || printf '%s\n' rsync
  have wg || printf '%s\n' wireguard-tools
}

# Prints those of the packages that are installed, one a line.
installed() { dpkg-query --show --showformat '${db:Status-Status} ${Package}\n' "$@" 2>/dev/null | sed -n 's/^installed //p' || true; }

# Prints why apt cannot install the engine, with the remedy. The installer removes no package, because that could stop containers.
engine_obstacle() {
  local found conflicts=()
  found=$(docker_engine_version || true)
  if ! have_engine; then
    if [ -n "$found" ] && [ -z "$(installed docker.io)" ]; then
      say "Docker Engine $found is too old. Upgrade it to $DOCKER_MIN or later from the source that it was installed from"
      return
    fi
    conflicts+=(containerd.io)
    # The suite's engine needs tini-static, which breaks this tini. An upgraded containerd would not be restarted, so it is replaced too.
    if is_debian && [ -n "$(installed tini)" ] && dpkg --compare-versions "$(dpkg-query --show --showformat '${Version}' tini)" lt 0.19.0-5; then
      conflicts+=(tini ${found:+docker.io containerd})
    fi
  fi
  have_docker_cli || conflicts+=(docker-ce-cli podman-docker)
  [ ${#conflicts[@]} = 0 ] || mapfile -t conflicts < <(installed "${conflicts[@]}")
  [ ${#conflicts[@]} = 0 ] ||
    say "Docker $DOCKER_MIN is required${found:+ (found: $found)}, but conflicts with installed packages. Run \"apt-get remove ${conflicts[*]}\" on the server, which stops its containers but keeps their images and volumes, and try again"
}

# Prints the state directory of a swarm's node, and nothing on another machine.
state_dir() {
  local dir
  # The daemon writes state-dir at its start if its state is elsewhere. The state may have been moved back since.
  for dir in "${NATSWARM_STATE_DIR:-}" "$(cat /var/lib/natswarm/state-dir 2>/dev/null)" /var/lib/natswarm; do
    if [ -n "$dir" ] && [ -e "$dir/node.json" ]; then printf '%s\n' "$dir" && return; fi
  done
}

# recorded_level DIR: the swarm's feature level. It is read from a file, because the daemon may be stopped, locked or removed.
# Workers and the managers of 0.1 have no such file.
recorded_level() { sed -n 's/.*"featureLevel": *\([0-9]*\).*/\1/p' "$1/level.json" 2>/dev/null || true; }

# Prints why this natswarm cannot read the node's state, with the remedy.
state_obstacle() {
  local dir level writer
  dir=$(state_dir)
  [ -n "$dir" ] && [ -e "$dir/level.json" ] || return 0
  level=$(recorded_level "$dir")
  writer=$(sed -n 's/.*"version": *"\([^"]*\)".*/\1/p' "$dir/level.json")
  [ "${level:-0}" -le "$OWN_LEVEL" ] ||
    printf '%s\n' "natswarm $OWN_VERSION cannot read the state in $dir: natswarm $writer wrote it at feature level $level, and this build supports level $OWN_LEVEL at most. Install $writer or a later version"
}

need_readable_state() {
  local obstacle
  obstacle=$(state_obstacle)
  [ -z "$obstacle" ] || die "$obstacle. To go back anyway, see docs/upgrades.md#downgrades"
}

# Whether the natswarm that is installed now is too old to work beside this one. The PATH of apt lacks /usr/local/bin.
is_installed_outdated() {
  local found
  found=$(PATH=/usr/local/bin:$PATH version_of natswarm --version)
  [ -n "$found" ] && ! at_least "$found" "$FLOOR_VERSION"
}

# Only a warning: a refusal would leave no way to upgrade managers that are stopped.
warn_of_outdated_swarm() {
  local dir level
  dir=$(state_dir)
  [ -n "$dir" ] || return 0
  level=$(recorded_level "$dir")
  if grep -qs '"role": *"worker"' "$dir/node.json"; then
    ! is_installed_outdated || printf '%s\n' \
      "warning: this worker ran natswarm before $FLOOR_VERSION, and $OWN_VERSION does not work beside those versions. If the managers still run one, this node may get no tasks until they are upgraded. Containers keep running." \
      'warning: upgrade all other nodes now, managers first, with "natswarm node upgrade" or by hand. See docs/upgrades.md#version-skew' >&2
  elif [ "${level:-0}" -lt "$FLOOR_LEVEL" ] || is_installed_outdated; then
    printf '%s\n' \
      "warning: this swarm has nodes with natswarm before $FLOOR_VERSION, and $OWN_VERSION does not work beside those versions. This manager refuses changes until an upgraded manager leads, which needs a majority of upgraded managers." \
      'warning: from then on, older managers stop serving, and older workers are shown as Down and get no tasks. Containers keep running.' \
      'warning: upgrade all other nodes now, managers first, with "natswarm node upgrade" or by hand. See docs/upgrades.md#version-skew' >&2
  fi
}

# Prints the firewall rules that the installed natswarm bypasses, and that this version puts in force.
dormant_rules() {
  dormant_iptables_rules
  dormant_nftables_rules
}

# Prints the rules in DOCKER-USER that can block packets, but follow an ACCEPT rule of natswarm 0.4 or earlier.
dormant_iptables_rules() {
  local program
  for program in iptables ip6tables; do
    { "$program" --wait -S 2>/dev/null || true; } | awk -v program="$program" '
      # Whether a target drops packets, or is a chain that leads to such a target. iptables allows no loops.
      function can_block(name,  i) {
        if (name ~ /^(DROP|REJECT|NFQUEUE|TARPIT)$/) return 1
        for (i = 1; i <= count[name]; i++) if (can_block(target[name, i])) return 1
        return 0
      }
      $1 == "-A" {
        n = ++count[$2]
        text[$2, n] = $0
        for (f = 3; f < NF; f++) if ($f == "-j" || $f == "-g") target[$2, n] = $(f + 1)
      }
      END {
        for (n = 1; n <= count["DOCKER-USER"]; n++) {
          rule = text["DOCKER-USER", n]
          if (rule ~ /^-A DOCKER-USER -j (RETURN|ACCEPT)$/) break
          if (rule ~ /^-A DOCKER-USER -o ns-[^ +]+ -m (conntrack --ctstate DNAT|mark --mark 0x1000\/0x1000) -j ACCEPT$/) is_bypassed = 1
          is_duplicate = seen[rule]++
          is_for_other_device = rule ~ /[^!] -o / && rule !~ / -o ns/
          if (is_bypassed && !is_duplicate && !is_for_other_device && can_block(target["DOCKER-USER", n])) print program, rule
        }
      }'
  done
}

# Prints the rules and the policy that can block clients in the host's forward chains, where natswarm 0.6 or earlier accepts all of them.
dormant_nftables_rules() {
  { nft --stateless --terse list ruleset 2>/dev/null || true; } | awk '
    $1 == "table" { table = $2 " " $3 }
    $1 == "chain" { chain = table " " $2; is_forward = is_bypassed = is_admitted = 0 }
    $1 == "type" && $4 == "forward" { is_forward = table !~ / (docker-bridges|drill_natswarm)$/; policy = $NF; next }
    !is_forward || is_admitted { next }
    /^\t}/ { if (is_bypassed && policy == "drop;") print "nft " chain ": policy drop"; is_forward = 0; next }
    /oifname "ns-\*" ct status dnat accept comment "natswarm"/ { is_bypassed = 1; next }
    {
      sub(/^\t+/, "")
      rule = " " $0 " "
      sub(/ comment ".*/, " ", rule)
      sub(/ counter /, " ", rule)
      if (rule ~ /^ (oifname "ns-\*"|ct status dnat|oifname "ns-\*" ct status dnat) accept $/) is_admitted = 1
      is_for_others = rule ~ /iifname "ns-|ct state invalid |invalid : drop/
      if (is_bypassed && !is_for_others && rule ~ / (drop|reject|queue|jump|goto)[ ,]/) print "nft " chain ": " $0
    }'
}

warn_of_dormant_rules() {
  local rules
  rules=$(dormant_rules)
  [ -z "$rules" ] || printf '%s\n' \
    'warning: firewall rules that natswarm has bypassed apply from now on, and may block published ports. See docs/upgrades.md#dormant-firewall-rules' \
    "$rules" >&2
}

# A busybox without shared libraries: all that is in the test images, and our HTTP client.
static_busybox() {
  local candidate
  for candidate in "$NATSWARM_BIN/busybox" /usr/bin/busybox /bin/busybox; do
    [ -x "$candidate" ] || continue
    # a dynamic program names its loader in its first page
    ! head -c 4096 "$candidate" | grep -qa 'ld-linux\|ld-musl' || continue
    printf '%s\n' "$candidate"
    return
  done
  return 1
}

# ----------------------------------------------------------------------------------------- apt

# Version apt would install, without Debian's epoch.
apt_candidate() { LC_ALL=C apt-cache policy "$1" 2>/dev/null | sed -n 's/^ *Candidate: *//p' | sed 's/^[0-9]*://; s/(none)//'; }

# "URI|signed-by" of this machine's own Debian archive, from either format of apt's sources.
# Security and other partial archives do not carry the suite, so they are left out.
apt_archive() {
  local files=() file
  for file in /etc/apt/sources.list.d/*.sources; do [ -f "$file" ] && files+=("$file"); done
  {
    [ ${#files[@]} = 0 ] || awk '
      function flush() { if (uri != "" && types ~ /deb/ && enabled !~ /no/ && parts ~ / main/) print suites "|" uri "|" key; types = uri = suites = key = enabled = parts = "" }
      FNR == 1 { flush() }
      /^[[:space:]]*$/ { flush(); next }
      /^#/ { next }
      tolower($1) == "types:"     { types = $0 }
      tolower($1) == "uris:"      { uri = $2 }
      tolower($1) == "suites:"    { $1 = ""; suites = $0 }
      tolower($1) == "signed-by:" { key = $2 }
      tolower($1) == "components:" { parts = $0 }
      tolower($1) == "enabled:"   { enabled = tolower($2) }
      END { flush() }' "${files[@]}"
    { cat /etc/apt/sources.list /etc/apt/sources.list.d/*.list 2>/dev/null || true; } | awk '
      $1 == "deb" && / main/ {
        key = ""; i = 2
        if ($2 ~ /^\[/) { for (; i <= NF; i++) { option = $i; gsub(/[][]/, "", option); if (option ~ /^signed-by=/) key = substr(option, 11); if ($i ~ /\]$/) { i++; break } } }
        print " " $(i + 1) "|" $i "|" key
      }'
  } | awk -F'|' -v codename="$(. /etc/os-release && printf %s "${VERSION_CODENAME:-}")" '
      { n = split($1, suite, " "); for (i = 1; i <= n && !found; i++) if (suite[i] == codename || suite[i] == "stable" || suite[i] == "testing" || suite[i] == "unstable" || suite[i] == "sid") { print $2 "|" $3; found = 1 } }'
}

# Adds the suite, pinned so low that apt installs nothing from it but the packages named. Fails on other systems than Debian.
# It is left in place: without it these packages would get no updates.
add_suite() {
  local archive uri key
  is_debian && archive=$(apt_archive) && [ -n "$archive" ] || return
  uri=${archive%%|*} key=${archive#*|}
  step "adding Debian suite $SUITE from this machine's own mirror, pinned so that only these are installed from it: $SUITE_PACKAGES"
  {
    say "# Written by natswarm. Pinned in /etc/apt/preferences.d/natswarm."
    say "Types: deb"
    say "URIs: $uri"
    say "Suites: $SUITE"
    say "Components: main"
    [ -z "$key" ] || say "Signed-By: $key"
  } >"${SUITE_FILES[0]}"
  {
    say "Package: *"
    say "Pin: release n=$SUITE"
    say "Pin-Priority: 50"
    say ""
    say "Package: $SUITE_PACKAGES"
    say "Pin: release n=$SUITE"
    say "Pin-Priority: 990"
  } >"${SUITE_FILES[1]}"
  apt_get update
}

# Never prompts, and waits for other apt processes. DPkg::Lock::Timeout does not cover the locks of the package lists and of the cache.
apt_get() {
  local errors code deadline=''
  errors=$(mktemp)
  while :; do
    code=0
    LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get -q -y -o Dpkg::Use-Pty=0 "$@" </dev/null 2>"$errors" || code=$?
    [ "$code" != 0 ] && grep -q '^E: Could not get lock' "$errors" || break
    [ -n "$deadline" ] || step "waiting up to $APT_WAIT_SECONDS s for another apt process" >&2
    [ "$SECONDS" -lt "${deadline:=$((SECONDS + APT_WAIT_SECONDS))}" ] || break
    sleep 2
  done
  cat "$errors" >&2
  rm -f "$errors"
  return "$code"
}

# Installing docker.io must not start an engine: whoever installs decides (quickstart starts
# one, tests start their own). policy-rc.d is Debian's way to say so; an existing one is kept.
with_no_service_start() {
  local policy=/usr/sbin/policy-rc.d mine='' code=0
  if [ ! -e "$policy" ]; then
    mine=1
    printf '#!/bin/sh\n# natswarm: no service starts while its packages are installed\nexit 101\n' >"$policy"
    chmod 755 "$policy"
  fi
  "$@" || code=$?
  [ -z "$mine" ] || rm -f "$policy"
  return "$code"
}

# ------------------------------------------------------------------------------------- install

# put MODE FILE: replaces the file with its input in one step, so that a running process keeps the old one. It does not use install(1),
# because that of uutils (Ubuntu 25.10 and later) cannot copy a pipe over the .new file of an interrupted run.
put() { (umask 022 && mkdir -p "$(dirname "$2")" && rm -f "$2.new" && cat >"$2.new") && chmod "$1" "$2.new" && mv -f "$2.new" "$2"; }

# put_binary FILE NAME
put_binary() { put 755 "$NATSWARM_BIN/$2" <"$1"; }

# unpack_binary PACKAGE[/SUITE] NAME: takes one binary out of a package, into our own folder, without installing the package:
#   nats-server cannot be configured on Debian 12 (its post-install script fails), and its
#   service is not wanted anyway; busybox-static and restic would replace what is installed.
unpack_binary() (
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  # apt fetches as user _apt, which must be able to write here
  chmod 755 "$work"
  ! id _apt >/dev/null 2>&1 || chown _apt "$work"
  (cd "$work" && apt_get download "$1" && dpkg-deb -x ./*.deb tree) || die "could not get $1"
  # an init script may have the same name
  put_binary "$(find "$work/tree" -type f \( -path "*bin/$2" -o -path "*/cli-plugins/$2" \) -print -quit)" "$2"
)

# unpack_from_suite NAME: apt does not update an unpacked binary, so the suite stays only if it was there before.
unpack_from_suite() (
  [ -e "${SUITE_FILES[0]}" ] || trap 'rm -f "${SUITE_FILES[@]}"' EXIT
  add_suite && unpack_binary "$1/$SUITE" "$1"
)

# Uses apt's downloader, which every supported system has, with the proxy that is configured for it.
# If the caller has set download_deadline, the download fails when $SECONDS reaches it. apt's own timeout never ends a slow download.
download() {
  local limit=()
  [ -z "${download_deadline:-}" ] || limit=(timeout --kill-after=5 $((download_deadline > SECONDS ? download_deadline - SECONDS : 1)))
  "${limit[@]}" /usr/lib/apt/apt-helper -q -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=1 download-file "$1" "$2" >&2 && return
  [[ -z ${download_deadline:-} || $SECONDS -lt $download_deadline ]] || die "the download of $1 did not finish within $NODE_UPDATE_SECONDS s"
  return 1
}

# unpack_release URL SUMS PATTERN DIR: unpacks the archive that the checksum file URL/SUMS lists under PATTERN. Returns 1 if it cannot
# be downloaded; a wrong checksum ends the script.
unpack_release() {
  local dir=$4 sum name
  download "$1/$2" "$dir/sums" && read -r sum name < <(grep -E " $3\$" "$dir/sums") && download "$1/$name" "$dir/archive" || return 1
  [ "$(sha256sum <"$dir/archive")" = "$sum  -" ] || die "$1/$name does not match its checksum"
  if [[ $name == *.bz2 ]]; then
    # One program, PROGRAM_VERSION_SYSTEM.bz2. A minimal system has no bzip2, but apt decompresses by file extension.
    mv "$dir"/archive{,.bz2} && /usr/lib/apt/apt-helper cat-file "$dir/archive.bz2" >"$dir/${name%%_*}"
  else
    tar --extract --gzip --no-same-owner --strip-components=1 --file "$dir/archive" --directory "$dir"
  fi && rm "$dir"/archive* "$dir/sums"
}

# fetch_release NAME VERSION DIR: takes exactly this version of nats-server or restic from apt, or else from its upstream release, and puts
# it into the scratch directory DIR. Returns 1 if neither has it.
fetch_release() {
  local cpu
  cpu=$(dpkg --print-architecture)
  # apt would resume what a failed download of another version has left.
  rm -f "$3"/{sums,archive}
  if is_release "$(apt_candidate "$1")" "$2"; then
    NATSWARM_BIN=$3 unpack_binary "$1" "$1"
  elif [ "$1" = restic ]; then
    unpack_release "$RESTIC_RELEASES/v$2" SHA256SUMS "restic_$2_linux_$cpu.bz2" "$3"
  else
    unpack_release "$NATS_RELEASES/v$2" SHA256SUMS "nats-server-v$2-linux-$cpu.tar.gz" "$3"
  fi
}

# install_binary NAME PREFERRED MINIMUM: installs the preferred version, or else the minimum, which a mirror may still have, or else any
# version from apt that is new enough, or else the suite's.
install_binary() (
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  if fetch_release "$1" "$2" "$work" || fetch_release "$1" "$3" "$work"; then
    put_binary "$work/$1" "$1"
  elif at_least "$(apt_candidate "$1")" "$3"; then
    unpack_binary "$1" "$1"
  else
    say "could not download $1 $2 or $3" >&2
    unpack_from_suite "$1"
  fi
)

# binary_version NAME PATH: the version of nats-server or restic.
binary_version() { version_of "$2" "$([ "$1" = restic ] && echo version || echo --version)"; }

# replace_binary NAME VERSION: replaces a working program, but only if this version can be downloaded in time and runs here.
replace_binary() (
  [ "$(id -u)" = 0 ] && have apt-get || exit
  download_deadline=$((SECONDS + NODE_UPDATE_SECONDS))
  # The release is tried in its final directory, because /tmp may be mounted with noexec.
  trial=$NATSWARM_BIN/trial
  trap 'rm -rf "$trial"' EXIT
  (umask 022 && mkdir -p "$trial") && fetch_release "$1" "$2" "$trial" && chmod 755 "$trial/$1" || exit
  [ "$(binary_version "$1" "$trial/$1")" = "$2" ] && sync "$trial/$1" && mv -f "$trial/$1" "$NATSWARM_BIN" && step "installed $1 $2"
)

# update_binary NAME PATH PREFERRED: replaces an older version. A failure is no warning, because the current version is supported.
update_binary() {
  at_least "$(binary_version "$1" "$2")" "$3" || replace_binary "$1" "$3" || say "could not update $1 to $3; the current version stays"
}

# Only backups need restic, and they also work with the distribution's. So a failure here does not block an installation or an upgrade.
install_restic() {
  [ "$(id -u)" = 0 ] && have apt-get || return
  step "installing restic into $NATSWARM_BIN"
  fetch_restic || have restic || apt_get install --no-install-recommends --no-remove restic
}

fetch_restic() {
  apt_get update || true # the upstream release does not need it
  install_binary restic "$RESTIC_PREFERRED" "$RESTIC_MIN"
}

have_node() { at_least "$(version_of node --version)" "$NODE_MIN"; }

# A Node.js that is already there is left to the programs that use it.
node_from_apt() {
  ! have node && apt_get update && at_least "$(apt_candidate nodejs)" "$NODE_MIN" &&
    apt_get install --no-install-recommends --no-remove nodejs ca-certificates
}

# node_from_upstream MAJOR [CURRENT]: installs the latest release of a major version as natswarm's private copy, unless the version CURRENT
# is at least as new. The copy is replaced in one step, and only by a release that matches its checksum and runs on this system.
node_from_upstream() (
  major=$1 current=${2:-}
  # Minimal systems lack libatomic, which the release is linked with.
  { [ -s /etc/ssl/certs/ca-certificates.crt ] && compgen -G '/usr/lib/*/libatomic.so.1' >/dev/null; } ||
    { apt_get update && apt_get install --no-install-recommends --no-remove ca-certificates libatomic1; }
  work=$(mktemp -d) || exit
  cpu=$(dpkg --print-architecture)
  releases=$NODE_RELEASES/latest-v$major.x
  archive="node-v$major\.[0-9.]+-linux-${cpu/amd64/x64}.tar.gz"
  # The release is tried in its final directory, because /tmp may be mounted with noexec.
  trial=$NATSWARM_BIN/node.trial
  trap 'rm -rf "$work" "$trial" "$trial.new"' EXIT
  # A slow mirror must not hold up a server that can continue with the Node.js that it has.
  if have_node; then
    [[ $NODE_UPDATE_SECONDS =~ ^[1-9][0-9]*$ ]] || die "NODE_UPDATE_SECONDS must be a positive whole number, not $NODE_UPDATE_SECONDS"
    download_deadline=$((SECONDS + NODE_UPDATE_SECONDS))
  fi
  if [ -n "$current" ]; then
    download "$releases/SHASUMS256.txt" "$work/index" || exit
    latest=$(version_of grep -E " $archive\$" "$work/index")
    [ -n "$latest" ] || die "$releases lists no Node.js $major for $cpu"
    ! at_least "$current" "$latest" || exit 0
    step "updating Node.js from $current to $latest"
  fi
  unpack_release "$releases" SHASUMS256.txt "$archive" "$work" && put 755 "$trial" <"$work/bin/node" || exit
  found=$("$trial" --version) || die "the Node.js from $releases does not run on this system"
  [ -z "$current" ] || [ "$found" = "v$latest" ] || die "the archive of Node.js $latest contains $found"
  sync "$trial" && mv -f "$trial" "$NATSWARM_BIN/node"
)

# Updates natswarm's private Node.js within its major version, if that copy is in use. Other copies, and links to them, are left alone.
# A failure is only a warning, because the current version still works. The daemon uses the new one after its restart.
update_private_node() {
  local private=$NATSWARM_BIN/node current errors cause
  [ ! -L "$private" ] && [ "$(command -v node)" -ef "$private" ] || return 0
  current=$(version_of "$private" --version)
  step "checking for a Node.js update, for up to $NODE_UPDATE_SECONDS s"
  { errors=$(node_from_upstream "${current%%.*}" "$current" 2>&1 >&3); } 3>&1 && return
  say "$errors" >&2
  # The first error of apt or of this script, or else the last line.
  cause=$(sed -nE '/^(E|natswarm): /{s///p;q};$p' <<<"$errors")
  say "warning: could not update Node.js $current, so it may lack security fixes: $cause. To retry, run \"natswarm node upgrade --reinstall\""
}

# Puts a supported Node.js on the PATH: an installed one, apt's, or the upstream release.
install_node() {
  PATH=$NATSWARM_BIN:$PATH
  if have_node; then
    update_private_node
    return
  fi
  step "installing Node.js $NODE_MIN"
  node_from_apt || node_from_upstream "$NODE_MIN" ||
    die "could not download Node.js $NODE_MIN from $NODE_RELEASES, or the file was damaged or does not run here. Install Node.js $NODE_MIN or newer as $NATSWARM_BIN/node, or set NODE_RELEASES in /etc/environment to a mirror, then run this again"
  hash -r
}

# needrestart restarts services after an upgrade of a library, without asking if the upgrade is unattended. The name of this
# file begins with ~, which sorts last, because other files may replace all overrides with their own.
needrestart_settings() {
  cat <<'END'
# With autolock, a restart locks a manager, and unattended upgrades would restart all of them on the same day.
$nrconf{override_rc}{qr(^natswarm\.service$)} = 0;
END
}

# Brings the machine to: Docker Engine, docker CLI, nats-server, restic and the small tools.
install_servers() {
  local packages=() binaries=() obstacle earlier_files
  earlier_files=$(ls -d ${NATSWARM_STATE_DIR:+"$NATSWARM_STATE_DIR/node.json"} /var/lib/natswarm/{node.json,state-dir} "$NATSWARM_BIN/nats-server" \
    /etc/systemd/system/natswarm.service /usr/local/lib/natswarm/cmd /usr/lib/natswarm 2>/dev/null || true)
  # earlier versions added the suite on Ubuntu, which broke apt there
  if ! is_debian && grep -qs '^# Written by natswarm' "${SUITE_FILES[0]}"; then rm -f "${SUITE_FILES[@]}"; fi
  mapfile -t packages < <(missing_packages)
  nats_path >/dev/null || binaries+=(nats-server)
  static_busybox >/dev/null || binaries+=(busybox-static)
  if [ $((${#packages[@]} + ${#binaries[@]})) -gt 0 ]; then
    need_root
    have apt-get || die "this is neither Debian nor Ubuntu: install Docker Engine >= $DOCKER_MIN with its CLI, nats-server >= $NATS_MIN, iptables, iproute2, nftables, conntrack, wireguard-tools, rsync, restic >= $RESTIC_MIN and a static busybox yourself, then run this again"
    obstacle=$(engine_obstacle)
    [ -z "$obstacle" ] || die "$obstacle"
    install_packages || die 'apt could not install the packages (see its output above); the installation was undone'
  fi
  hash -r
  have_engine || die "no Docker Engine >= $DOCKER_MIN after the installation; found: $(docker_engine_version)"
  nats_path >/dev/null || die "no nats-server >= $NATS_MIN after the installation"
  # A nats-server that was installed just now has come from the best source already.
  [ "${binaries[0]:-}" = nats-server ] || update_binary nats-server "$(nats_path)" "$NATS_PREFERRED"
  # A newer one would disable fast elections. An upgrade keeps it, because an older one may not read what that has stored.
  [ -n "$earlier_files" ] || at_least "$NATS_PREFERRED" "$(version_of "$(nats_path)" --version)" || replace_binary nats-server "$NATS_PREFERRED" ||
    say "warning: the tested nats-server $NATS_PREFERRED could not be installed, so natswarm uses a newer one without fast elections. See natswarm doctor"
  ! restic_path >/dev/null || update_binary restic "$(restic_path)" "$RESTIC_PREFERRED"
  say "Docker Engine $(docker_engine_version) ($(command -v dockerd)), docker CLI $(docker_cli_version) ($(command -v docker))"
  say "nats-server $(version_of "$(nats_path)" --version) ($(nats_path))"
  if restic_path >/dev/null || { install_restic && restic_path >/dev/null; }; then
    say "restic $(version_of "$(restic_path)" version) ($(restic_path))"
  else
    say "warning: restic $RESTIC_MIN was not installed, so volume backups use an older restic, if there is one. Install it as $NATSWARM_BIN/restic, or set RESTIC_RELEASES to a mirror and run this again"
  fi
}

# Installs install_servers' lists, or nothing: on failure it removes the packages and files that it has added.
install_packages() (
  [ ${#packages[@]} = 0 ] || step "installing with apt: ${packages[*]}"
  [ ${#binaries[@]} = 0 ] || step "installing into $NATSWARM_BIN: ${binaries[*]}"
  new_files=() new_packages=()
  for file in "${SUITE_FILES[@]}" "$NATSWARM_BIN"/{nats-server,busybox}; do [ -e "$file" ] || new_files+=("$file"); done
  trap 'exit 1' INT TERM HUP
  trap '[ $? = 0 ] || { rm -f "${new_files[@]}"; [ ${#new_packages[@]} = 0 ] || dpkg --remove "${new_packages[@]}" || true; }' EXIT
  apt_get update || exit
  have_engine && have_docker_cli || at_least "$(apt_candidate docker.io)" "$DOCKER_MIN" ||
    add_suite || die "apt has no Docker Engine $DOCKER_MIN here; install it yourself, then run this again"
  nats_path >/dev/null || install_binary nats-server "$NATS_PREFERRED" "$NATS_MIN" || die "found no nats-server >= $NATS_MIN; install it yourself, then run this again"
  static_busybox >/dev/null || unpack_binary busybox-static busybox || exit
  [ ${#packages[@]} -gt 0 ] || exit 0
  # --no-remove: a Docker from elsewhere is never thrown out for the distribution's
  set -- install --no-install-recommends --no-remove "${packages[@]}"
  mapfile -t new_packages < <(apt_get --simulate "$@" | awk '$1 == "Inst" && $3 ~ /^\(/ { print $2 }')
  with_no_service_start apt_get "$@"
)

# npm packages; skipped while every package that package-lock.json names is there.
install_node_modules() {
  if node -e '
    const packages = (file) => JSON.parse(require("fs").readFileSync(file)).packages;
    const found = packages("node_modules/.package-lock.json");
    for (const [path, wanted] of Object.entries(packages("package-lock.json")))
      if (path && !wanted.optional && (found[path]?.version !== wanted.version || !require("fs").existsSync(path))) process.exit(1);
    ' 2>/dev/null; then
    say "npm packages are up to date"
  else
    printf 'installing npm packages '
    quietly fetch_node_modules
  fi
}

# A lock file written behind a registry without other platforms' optional packages does not name them, and npm ci refuses
# that. npm install --no-save installs the same versions.
fetch_node_modules() {
  npm ci --ignore-scripts --no-audit --no-fund ||
    npm install --no-save --ignore-scripts --no-audit --no-fund
}

# Compiles the program into dist/.
build() {
  printf 'building natswarm '
  quietly npm run --silent build
}
