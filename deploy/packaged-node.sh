# shellcheck shell=bash
# Finds the Node.js for the Debian package and the image. Sourced after lib.sh.

# licence_of_node PROGRAM: prints the licence, from where the archives and packages of Node.js have it.
licence_of_node() {
  local file
  for file in "${1%/bin/node}"/{LICENSE,share/doc/nodejs/LICENSE,share/doc/nodejs/copyright}; do
    if [ -f "$file" ]; then cat "$file" && return; fi
  done
  return 1
}

# Prints the path of a Node.js of the release NODE_MIN that a package can include: the running one, the upstream release, or conda-forge's.
lts_node() {
  local running dir=${XDG_CACHE_HOME:-$HOME/.cache}/natswarm/node-$NODE_MIN
  running=$(node -p 'require("fs").realpathSync(process.execPath)')
  if [ "$(node -p 'process.config.variables.node_shared ? 0 : parseInt(process.versions.node)')" = "$NODE_MIN" ] && licence_of_node "$running" >/dev/null; then
    printf '%s\n' "$running"
    return
  fi
  # fetched again after a week, for its security fixes
  if [ -z "$(find "$dir/complete" -mtime -7 2>/dev/null)" ]; then
    rm -rf "$dir" && mkdir -p "$dir"
    unpack_release "$NODE_RELEASES/latest-v$NODE_MIN.x" SHASUMS256.txt "node-v[0-9.]+-linux-$(node -p process.arch).tar.gz" "$dir" ||
      { rm -rf "$dir" && have micromamba && micromamba create -y -q -p "$dir" -c conda-forge "nodejs=$NODE_MIN" >&2; } ||
      die "could not download Node.js $NODE_MIN: install it with its licence, and run this with it"
    touch "$dir/complete"
  fi
  printf '%s\n' "$dir/bin/node"
}
