// An unprivileged user on the fabric, with the files of the npm package, the docker CLI and an SSH key, and without an engine.

import { appendFile, mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { BASH, type CommandResult, type RunOptions, run } from '../engine.ts';
import { projectRoot, readProjectFile } from '../project-files.ts';
import type { Fabric } from './fabric.ts';
import { must } from './processes.ts';

const uid = 64_123;

const install = `set -e
mkdir -p "$1"/{.ssh,bin,natswarm,project}
cd "$2" && cp -rL --parents package.json $3 "$1/natswarm"
cd "$1"
cp "$4" bin/node
ln -s ../natswarm/deploy/natswarm.js bin/natswarm
chmod +x bin/natswarm
ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
touch .ssh/{config,known_hosts}
echo "laptop:x:${uid}:${uid}::$1:/bin/sh" >passwd
chown -R ${uid}:${uid} .`;

/** ssh finds its configuration through /etc/passwd. The empty /run hides this machine's sockets. */
const login = `set -e
mount --bind "$0/passwd" /etc/passwd
mount -t tmpfs tmpfs /run
cd "$0/project"
HOME=$0 PATH=$0/bin:$PATH exec setsid setpriv --reuid ${uid} --regid ${uid} --clear-groups "$@"`;

export class Laptop {
  readonly home: string;
  /** Put before a command, this runs it on the laptop, in `~/project` and without a terminal. */
  readonly entering: readonly string[];

  constructor(home: string, fabric: Fabric) {
    this.home = home;
    this.entering = [...fabric.enter, 'unshare', '--mount', ...BASH, login, home];
  }

  async install(): Promise<void> {
    const { files } = JSON.parse(readProjectFile('package.json')) as { files: string[] };
    await must([
      ...BASH,
      install,
      'install',
      this.home,
      projectRoot,
      files.join(' '),
      process.execPath,
    ]);
  }

  async trust(name: string, ip: string, hostKey: string): Promise<void> {
    const config = `Host ${name}\n  HostName ${ip}\n  HostKeyAlias ${name}\n`;
    await appendFile(join(this.home, '.ssh/config'), config);
    await appendFile(join(this.home, '.ssh/known_hosts'), `${name} ${hostKey}\n`);
  }

  /** Installs the `compose` and `buildx` tools of deploy/test-tools.sh as plugins of the docker CLI, as Docker Desktop has them. */
  async installPlugins(): Promise<void> {
    const script = `mkdir -p ~/.docker/cli-plugins && cd ~/.docker/cli-plugins
      ln -sf $(command -v docker-buildx docker-compose) .`;
    await this.must(...BASH, script);
  }

  /** Makes the laptop's natswarm report another version, such as `9.0.0+abcdef0`, for upgrades. */
  async setVersion(version: string): Promise<void> {
    const script = 'sed -i "s/$(natswarm --version)/$0/g" ~/natswarm/dist/cmd/*.js';
    await this.must(...BASH, script, version);
  }

  /** @param path relative to the working directory */
  async write(path: string, text: string): Promise<void> {
    const file = join(this.home, 'project', path);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, text);
  }

  exec(argv: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    return run([...this.entering, ...argv], options);
  }
  run(...argv: readonly string[]): Promise<CommandResult> {
    return this.exec(argv);
  }
  /** Like `run`, for a command that has to work: returns its output, trimmed. */
  async must(...argv: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.exec(argv);
    if (code !== 0) throw new Error(`${argv.join(' ')}: ${code}: ${stderr} ${stdout}`);
    return stdout.trim();
  }
}
