# shellcheck shell=bash
# The part of deploy/quickstart that makes a cluster of several hosts on this machine. Sourced, never run.

TRIAL_LOG=/var/log/natswarm-trial.log

# One value of each host, a line each: `hosts ip`, `hosts socket`, `hosts enter`.
hosts() { node -p 'JSON.parse(require("fs").readFileSync(process.argv[1])).hosts.map((h) => h[process.argv[2]]).join("\n")' "$MINE/trial.json" "$1"; }

# start_hosts N: each with a network, an engine and a daemon of its own, until quickstart --stop
start_hosts() {
  local tries=0
  if running trial >/dev/null; then
    say "the hosts are already running; run $0 --stop to start over"
    return
  fi
  mkdir -p "$MINE"
  : >"$MINE/trial.json"
  setsid nohup node "$REPO/test/trial/main.ts" "$1" </dev/null >"$MINE/trial.json" 2>"$TRIAL_LOG" &
  remember trial $!
  printf 'waiting for %s hosts, each with an engine and a daemon ' "$1"
  until [ -s "$MINE/trial.json" ]; do
    if ! running trial >/dev/null || [ $((tries += 1)) -gt 240 ]; then
      printf '\nthe hosts did not come up; the end of %s:\n' "$TRIAL_LOG" >&2
      tail -n 20 "$TRIAL_LOG" >&2 || true
      exit 1
    fi
    printf .
    sleep 0.5
  done
  printf ' ok\n'
}

# A docker context for each host: natswarm-h1, natswarm-h2 …
make_contexts() {
  local n=0 socket verb
  while read -r socket; do
    n=$((n + 1)) verb=create
    ! docker context inspect "natswarm-h$n" >/dev/null 2>&1 || verb=update
    docker context "$verb" "natswarm-h$n" --description "natswarm on host h$n" --docker "host=unix://$socket" >/dev/null
  done < <(hosts socket)
}

# The first host begins the swarm. With three or more hosts there are three managers, so that one of them may be lost.
join_hosts() {
  local ips n role token
  mapfile -t ips < <(hosts ip)
  if [ "$(docker --context natswarm-h1 info --format '{{.Swarm.LocalNodeState}}')" = active ]; then return; fi
  show --context natswarm-h1 swarm init --advertise-addr "${ips[0]}"
  for ((n = 2; n <= ${#ips[@]}; n++)); do
    role=worker
    [ ${#ips[@]} -lt 3 ] || [ "$n" -gt 3 ] || role=manager
    token=$(docker --context natswarm-h1 swarm join-token --quiet "$role")
    show --context "natswarm-h$n" swarm join --token "$token" "${ips[0]}:2377"
  done
}

# page COMMAND…: tries until the page is there
page() {
  local tries=0
  typed "$@"
  until "$@" 2>/dev/null; do
    [ $((tries += 1)) -lt 50 ] || die "no response: $*"
    sleep 0.2
  done
}

look_at_cluster() {
  local ip how=(--detach=false)
  # a terminal shows progress in place, anything else would get a line for each step
  [ -t 1 ] || how+=(--quiet)
  show --context natswarm-h1 stack deploy --resolve-image never "${how[@]}" -c deploy/stacks/trial.yml trial
  show --context natswarm-h1 node ls
  show --context natswarm-h1 stack services trial
  heading "Requesting trial_web through each host; the task sees this machine's address"
  while read -r ip; do page curl -fsS --noproxy '*' --max-time 5 "http://$ip:8080/"; done < <(hosts ip)
}

cluster_next() {
  local first second
  first=$(hosts ip | head -n 1)
  second=$(hosts enter | sed -n 2p)
  cat <<TEXT

What to try next:
  docker context use natswarm-h1        # for every docker command; "docker context use default" ends that
  docker --context natswarm-h1 service scale trial_web=6
  while sleep 0.2; do curl -s http://$first:8080/; done
  docker --context natswarm-h1 service update --no-resolve-image --image natswarm-web:2 trial_web
  docker --context natswarm-h1 node update --availability drain h2
Be on the second host:
  $second bash
  nft list table ip natswarm            # how the ports and names above are led to tasks (docs/internals/network.md)
End all of it:
  $0 --stop
TEXT
}

stop_hosts() {
  local context
  running trial >/dev/null || return 0
  end trial 60
  while read -r context; do
    docker context rm --force "$context" >/dev/null 2>&1 || true
  done < <(docker context ls --format '{{.Name}}' | grep -E '^natswarm-h[0-9]+$')
  rm -f "$TRIAL_LOG" "$MINE/trial" "$MINE/trial.json"
}

several_hosts() {
  [[ $1 =~ ^[1-9]$ ]] || die "--nodes takes a number from 1 to 9, not \"$1\""
  heading "Starting $1 hosts in local namespaces"
  start_hosts "$1"
  make_contexts
  heading "Creating a swarm and deploying a stack"
  join_hosts
  look_at_cluster
  cluster_next
}
