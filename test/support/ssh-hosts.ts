// Servers with systemd, sshd and Docker Engine but without natswarm, and a laptop that reaches them over SSH. Needs root,
// `canRunSystemd`, the `ssh` tool of deploy/test-tools.sh and `npm run build`.

import { randomBytes } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BASH, Engine, imageArchive, until } from './engine.ts';
import { Fabric } from './hosts/fabric.ts';
import { firewall } from './hosts/host.ts';
import { Laptop } from './hosts/laptop.ts';
import { must, OWNER_FILE, sweep, thisOwner } from './hosts/processes.ts';
import { type ReservedSubnet, reserveSubnet } from './hosts/subnets.ts';
import { settled } from './hosts.ts';
import { SystemdMachine } from './systemd-machine.ts';

/** The default key exchange would take most of each connection's CPU time. */
const sshdConfig = `HostKey /etc/ssh/test_key
AuthorizedKeysFile /etc/ssh/test_authorized
PasswordAuthentication no
KbdInteractiveAuthentication no
StrictModes no
Subsystem sftp internal-sftp
KexAlgorithms curve25519-sha256
`;

/** Removes what the server has inherited from this machine. Arguments: the laptop's public key, and Node.js. */
const setup = `set -e
rm -rf /usr/local/bin/natswarm /usr/local/lib/natswarm/{cmd,page,deploy} /usr/lib/natswarm /etc/default/natswarm
rm -rf /root/.{bashrc,docker} /etc/apt/sources.list /etc/apt/sources.list.d/* /var/lib/apt/lists/* /etc/resolv.conf
[ -e /usr/local/bin/node ] || ln -s "$2" /usr/local/bin/node
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
echo "127.0.0.1 localhost $HOSTNAME" >/etc/hosts
# the installer's downloads always fail here, so a pause before their retry is wasted
echo 'Acquire::Retries::Delay "false";' >/etc/apt/apt.conf.d/99-no-delay
usermod -p '*' root
useradd -m -p '*' ops
echo 'ops ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ops
echo "$1" >/etc/ssh/test_authorized
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/test_key
systemctl start ssh docker
cat /etc/ssh/test_key.pub`;

/** Packs the installed engine into a local apt repository, and removes it. */
const removeEngine = `set -e
systemctl stop docker.socket docker.service
mkdir -p /srv/apt/tree/DEBIAN && cd /srv/apt
dpkg --listfiles docker.io | grep ^/usr/ | tar -c --no-recursion --ignore-failed-read -T - | tar -xC tree
dpkg --status docker.io | grep -E '^(Package|Version|Architecture|Maintainer|Description):' | tee Packages >tree/DEBIAN/control
dpkg-deb -Znone --build tree engine.deb && rm -r tree
printf 'Filename: ./engine.deb\\nSize: %s\\nSHA256: %s\\n' $(stat -c %s engine.deb) $(sha256sum engine.deb | cut -c -64) >>Packages
echo 'deb [trusted=yes] file:/srv/apt ./' >/etc/apt/sources.list
dpkg --remove --force-depends docker.io
rm -f /run/docker.sock /etc/systemd/system/docker.*
! command -v dockerd`;

/** Accepts `root`, and `ops`, who has sudo access. `stop` cuts its power for good. */
export class SshHost extends SystemdMachine {
  /** `s1`, `s2` …: its hostname, and its name in the laptop's SSH configuration. */
  readonly name: string;
  readonly ip: string;
  readonly #namespaces: Engine;

  constructor(name: string, ip: string, namespaces: Engine) {
    super(namespaces);
    this.name = name;
    this.ip = ip;
    this.#namespaces = namespaces;
  }

  /** Part of `startSshHosts`. */
  async up(fabric: Fabric, laptop: Laptop, mayReboot: boolean): Promise<void> {
    const { dir, netns } = this.#namespaces;
    await mkdir(dir);
    await this.boot(() => fabric.plug(this.name, netns, this.ip), mayReboot);
    await must([...this.entering, 'iptables-restore'], { input: firewall });
    await this.allow(22);
    await this.write('/etc/ssh/sshd_config', sshdConfig);
    const key = await readFile(join(laptop.home, '.ssh/id_ed25519.pub'), 'utf8');
    const hostKey = await this.must(...BASH, setup, 'setup', key, process.execPath);
    await laptop.trust(this.name, this.ip, hostKey);
  }

  /** Opens a TCP port. Initially only SSH and the cluster ports are open. */
  async allow(port: number): Promise<void> {
    await this.must(...`iptables --wait -A INPUT -p tcp --dport ${port} -j ACCEPT`.split(' '));
  }

  /** Resolves with the number of SSH logins so far. */
  async logins(): Promise<number> {
    const count = 'journalctl --sync; journalctl -t sshd -t sshd-session | grep Accepted | wc -l';
    return Number(await this.must(...BASH, count));
  }

  /** Makes it a bare server, on which apt can install Docker Engine. */
  async removeEngine(): Promise<void> {
    await this.must(...BASH, removeEngine);
  }

  /** Needs `mayReboot`. Afterwards, the units that are enabled run. */
  async reboot(): Promise<void> {
    await this.must('systemctl', 'add-wants', 'machine.target', 'multi-user.target', 'ssh.service');
    const before = this.init();
    await this.run('systemctl', 'reboot');
    // No command may run meanwhile. systemd stops all processes briefly; nsenter then stops for good, and the namespace cannot end.
    await until(() => ![0, before].includes(this.init()), 60_000, 'the shutdown');
    const isUp = async (): Promise<boolean> =>
      (await this.run('systemctl', 'is-active', 'multi-user.target')).stdout.trim() === 'active';
    await until(isUp, 60_000, 'the boot');
  }

  /** Runs a command with a file of this machine as its input. */
  async feed(file: string, ...argv: readonly string[]): Promise<void> {
    await must([...BASH, '"$@" <"$0"', file, ...this.entering, ...argv]);
  }
}

export class SshHosts {
  readonly all: readonly SshHost[];
  readonly laptop: Laptop;
  /** Programs that run on it (`exec`, `enter`) reach the servers, and are reached at `gateway`. */
  readonly fabric: Fabric;
  readonly dir: string;
  readonly #reserved: ReservedSubnet;

  /** Use `startSshHosts`. */
  constructor(count: number, reserved: ReservedSubnet) {
    this.#reserved = reserved;
    const prefix = `natswarm-h-${randomBytes(4).toString('hex')}`;
    this.dir = join(tmpdir(), prefix);
    this.fabric = new Fabric(prefix, reserved.subnet, [this.dir]);
    this.laptop = new Laptop(join(this.dir, 'laptop'), this.fabric);
    this.all = Array.from({ length: count }, (_, n) => {
      const hostname = `s${n + 1}`;
      const namespaces = new Engine(`${prefix}-h${n + 1}`, join(this.dir, hostname), { hostname });
      return new SshHost(hostname, this.fabric.address(n + 1), namespaces);
    });
  }

  /** By number, from 1. */
  host(index: number): SshHost {
    const host = this.all[index - 1];
    if (host === undefined) throw new Error(`there is no host s${index}`);
    return host;
  }

  /** Loads the test images, or another archive, into every engine. */
  async loadImage(archive?: string): Promise<void> {
    const file = archive ?? (await imageArchive());
    await settled(this.all.map((host) => host.feed(file, 'docker', 'load', '--quiet')));
  }

  async down(): Promise<void> {
    try {
      await settled(this.all.map((host) => host.stop()));
    } finally {
      await this.fabric.down();
      this.#reserved.release();
    }
  }
}

/** The caller must call `down`. */
export async function startSshHosts(count: number, mayReboot = false): Promise<SshHosts> {
  await sweep();
  const hosts = new SshHosts(count, await reserveSubnet());
  const { dir, fabric, laptop, all } = hosts;
  try {
    await mkdir(dir);
    await writeFile(join(dir, OWNER_FILE), JSON.stringify(thisOwner([])));
    await fabric.up();
    await laptop.install();
    await settled(all.map((host) => host.up(fabric, laptop, mayReboot)));
  } catch (error) {
    await hosts.down();
    throw error;
  }
  return hosts;
}
