import { isOlder } from '../../domain/common/requirements.ts';

/**
 * A script that prints a server's `Facts` as `name=value` lines, and changes nothing. If the engine is stopped, the script reads the
 * engine's settings instead of querying it, because a request would start the engine.
 */
export const factsScript = `
engine_flag() { systemctl show docker --property ExecStart | sed -n "s/.* --$1[= ]\\([^ ]*\\).*/\\1/p"; }
config=$(engine_flag config-file)
engine=/run/docker.sock
if systemctl --quiet is-enabled natswarm-docker.socket; then echo dockerSocket=natswarm; engine=/run/docker-engine.sock
elif PATH=$PATH:/usr/local/sbin:/usr/sbin command -v dockerd >/dev/null || pidof -q dockerd; then echo dockerSocket=engine; fi
root=$(pidof -q dockerd && timeout 10 docker --host unix://$engine info --format '{{.DockerRootDir}}')
[ -n "$root" ] || root=$(engine_flag data-root)
[ -n "$root" ] || root=$(tr -d '\\n' <"\${config:-/etc/docker/daemon.json}" | sed -n 's/.*"data-root"\\s*:\\s*"\\([^"]*\\)".*/\\1/p')
[ ! -e "\${root:-/var/lib/docker}/swarm/docker-state.json" ] || echo dockerSwarm=active
disk=\${root:-/var/lib/docker}; [ -e "$disk" ] || disk=/var/lib
echo "freeKiB=$(df -Pk "$disk" | awk 'NR == 2 { print $4 }')"
echo "volumesDir=\${root:-/var/lib/docker}/volumes"
echo "volumes=$(cd "\${root:-/var/lib/docker}/volumes" 2>/dev/null && find . -mindepth 2 -maxdepth 2 -name _data ! -empty | cut -d/ -f2 | tr '\\n' ' ')"
echo "boot=$(cat /proc/sys/kernel/random/boot_id)-$(cut -d ' ' -f 22 /proc/1/stat)"
echo "hostname=$(uname -n)"
echo "addresses=$(ip -oneline address | awk '{ sub("/.*", "", $4); printf "%s=%s ", $2, $4 }')"
[ ! -r /etc/os-release ] || . /etc/os-release
echo "os=\${ID:-$(uname -s)}"
echo "release=$VERSION_ID"
echo "cpu=$(uname -m)"
[ ! -d /run/systemd/system ] || echo init=systemd
! systemctl --quiet is-active natswarm.socket natswarm.service || echo service=active
[ ! -e /usr/lib/natswarm ] || echo "package=$(/usr/bin/natswarm --version)"
state=$(cat /var/lib/natswarm/state-dir 2>/dev/null || echo /var/lib/natswarm)
# after an ext4 error, "test -w" may still succeed, so a file is opened for writing
[ ! -e "$state/node.json" ] || dd of="$state/node.json" conv=nocreat,notrunc count=0 2>/dev/null </dev/null || echo "readOnlyState=$state"
[ ! -e /var/lib/natswarm/node.json ] || echo "nodeId=$(sed -n 's/.*"nodeId": *"\\([a-z0-9]*\\)".*/\\1/p' /var/lib/natswarm/node.json)"`;

/**
 * Returns a script that prints the facts `engineObstacle` and `stateObstacle`. It expects the installer's shell functions on stdin.
 * It prints nothing without bash, which an unsupported system may lack.
 */
export const obstaclesScript = (version: string): string => `! command -v bash >/dev/null || {
  cat
  echo 'OWN_VERSION=${version}'
  echo 'echo "engineObstacle=$(engine_obstacle)"; echo "stateObstacle=$(state_obstacle)"'
} | bash --norc`;

/** A script that prints the facts about the SSH login. It runs without sudo, which would hide them. */
export const loginScript =
  'set -- $SSH_CONNECTION; echo "sshAddress=$3"; echo "uid=$(id -u)"; echo "user=$(id -un)"; echo "groups=$(id -Gn)"';

/** What the scripts above report about a server, plus the state of its daemon. */
export interface Facts {
  readonly os?: string;
  readonly release?: string;
  readonly cpu?: string;
  readonly init?: string;
  /** Set if natswarm's service or socket unit is active. */
  readonly service?: string;
  /** The version of natswarm's Debian package. */
  readonly package?: string;
  /** Who serves Docker's socket: `engine` or `natswarm`. Absent without an engine. */
  readonly dockerSocket?: string;
  /** Set if the engine is in a swarm of Docker's own swarm mode. */
  readonly dockerSwarm?: string;
  /** Why the installer cannot provide a recent Docker Engine; empty if it can. */
  readonly engineObstacle?: string;
  /** Why this version cannot read the node's state; empty if it can. */
  readonly stateObstacle?: string;
  /** The node's state directory, if its file system is read-only. */
  readonly readOnlyState?: string;
  /** The free space on the disk that holds the engine's data. */
  readonly freeKiB?: string;
  /** The engine's volumes that have data, separated by spaces. */
  readonly volumes?: string;
  readonly volumesDir?: string;
  /** An ID that changes with each boot, even that of a system container. */
  readonly boot?: string;
  readonly hostname?: string;
  /** `INTERFACE=ADDRESS`, separated by spaces; empty without iproute2. */
  readonly addresses?: string;
  /** `LocalNodeState` of its running daemon. */
  readonly swarmState?: string;
  /** The address that its running daemon advertises. */
  readonly nodeAddr?: string;
  /** Set for a member of a swarm, even while its daemon is stopped. */
  readonly nodeId?: string;
  /** The server's end of the SSH connection. */
  readonly sshAddress?: string;
  readonly uid?: string;
  readonly user?: string;
  readonly groups?: string;
}

/** Parses the `name=value` lines that the scripts print. */
export const factsIn = (output: string): Facts =>
  Object.fromEntries(Array.from(output.matchAll(/^(\w+)=(.*)$/gm), (match) => match.slice(1)));

const oldestVersions = new Map([
  ['debian', '12'],
  ['ubuntu', '22.04'],
]);

/** Returns why this version cannot be installed on a server, with the remedy, or undefined if it can. */
export function installObstacle(facts: Facts, version: string): string | undefined {
  const { os = 'unknown', release = '', cpu = 'unknown' } = facts;
  const oldest = oldestVersions.get(os);
  const manually = 'or install natswarm manually (see docs/install.md)';
  // Debian testing has no release number
  if (oldest === undefined || (release !== '' && isOlder(release, oldest)))
    return `unsupported operating system (${`${os} ${release}`.trim()}). Use Debian 12, Ubuntu 22.04 or later, ${manually}`;
  if (!['x86_64', 'aarch64'].includes(cpu))
    return `unsupported architecture (${cpu}). Use an amd64 or arm64 server, ${manually}`;
  if (facts.init !== 'systemd')
    return `systemd is not running. Use a server with systemd, ${manually}`;
  if (facts.readOnlyState !== undefined)
    return `${facts.readOnlyState} is read-only, so natswarm would not start again. Check the disk with dmesg, and run "natswarm node reboot" or "systemctl reboot" first`;
  // This precedes the package check, whose remedy would be to install this version.
  if (facts.stateObstacle) return `${facts.stateObstacle} on this workstation`;
  if (facts.package !== undefined && facts.package !== version)
    return `natswarm ${facts.package} is installed as a Debian package. Install the package of ${version} with apt-get, or run "apt-get remove natswarm" there, which keeps the node's state`;
  if (facts.dockerSwarm !== undefined)
    return 'its Docker Engine is in a Docker Swarm. Use "natswarm migrate", or run "docker swarm leave" there';
  // With the Debian package, the installer does not run, so its obstacle does not apply.
  return (facts.package === undefined && facts.engineObstacle) || undefined;
}

/** Returns why a node's server cannot be upgraded to this version, with the remedy, or undefined if it can. */
export function upgradeObstacle(facts: Facts, version: string): string | undefined {
  const runsWithoutSystemd = facts.swarmState !== undefined && facts.service === undefined;
  if (!runsWithoutSystemd) return installObstacle(facts, version);
  return `its daemon runs in a container, or was started by hand. Replace it there with natswarm ${version}`;
}
