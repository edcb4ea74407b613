// The stack of deploy/examples/postgres-ha on the servers of ssh-hosts.ts, and a client that writes to it.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { postgresBin } from './databases.ts';
import { BASH, until } from './engine.ts';
import { must } from './hosts/processes.ts';
import { projectRoot, readProjectFile } from './project-files.ts';
import type { SshHosts } from './ssh-hosts.ts';

const example = 'deploy/examples/postgres-ha';
const fixtures = 'test/fixtures/patroni';

/** Packs the programs of the Dockerfile's packages from this machine. Arguments: the archive, PostgreSQL's programs, and its user's `UID:GID`. */
const pack = `set -e
stage=$(mktemp -d) && trap 'rm -r $stage' EXIT
mkdir -p $stage/{etc,tmp,usr/local/bin} && chmod 1777 $stage/tmp && chmod 755 $stage
for dir in bin lib lib64; do ln -s usr/$dir $stage/$dir; done
printf 'root:x:0:0::/:/bin/sh\\npostgres:x:%s::/tmp:/bin/sh\\n' $2 >$stage/etc/passwd
programs="$1/* /usr/sbin/haproxy $(echo /usr/bin/{etcd,etcdctl,curl,python3,patroni,patronictl,sh,bash,tar,grep,hostname,getent,locale,less,nano} \\
  /usr/bin/{cat,chmod,cut,install,ls,paste,sleep,sort,stat,tail,touch,wc})"
python=$(/usr/bin/python3 -c 'import os; print(os.path.dirname(os.__file__))')
packages=$(cd /usr/lib/python3/dist-packages && ls -d $PWD/{patroni,etcd,python_etcd,dns,psycopg2,psutil,yaml,_yaml,urllib3,six,click,colorama,prettytable,wcwidth,dateutil,cdiff,ydiff,pkg_resources}* 2>/dev/null) || true
libraries=$(ldd $programs $(find $python/lib-dynload $packages -name '*.so') 2>/dev/null | grep -o '/lib[^ ]*[.]so[^ :]*\\s' | sort -u | sed 's,^,/usr,')
tar -chf - --exclude=bitcode --exclude='llvmjit*' --exclude='config-3*' --exclude=test --exclude=sitecustomize.py \\
  $programs $(ls $libraries 2>/dev/null) $python $packages $(dirname $1)/lib /usr/share/postgresql /usr/share/zoneinfo/UTC \\
  /usr/lib/locale/C.utf8 /usr/lib/terminfo/x/xterm 2>/dev/null | tar -xC $stage
tar -cf "$0" -C $stage .`;

/** Returns the command that runs one of the test's Python programs in a container. */
export const pythonCommand = (name: string): readonly string[] => [
  '/usr/bin/python3',
  '-c',
  readProjectFile(`${fixtures}/${name}.py`),
];

/** What only the test needs: a published port for its client, and the watchers. */
const override = {
  services: {
    postgres: { ports: ['5432:5432'] },
    watch: {
      image: 'packages',
      command: pythonCommand('watch'),
      networks: ['cluster', 'default'],
      ports: [{ target: 8_000, published: 8_000, mode: 'host' }],
      stop_grace_period: '0s',
      deploy: { mode: 'global' },
    },
  },
};

/**
 * Copies the example to the laptop. Test servers have no registry and no package mirror, so the Dockerfile's first stage is replaced
 * by an image with this machine's copies of the same packages.
 */
export async function prepareExample({ dir, laptop, all }: SshHosts): Promise<void> {
  const archive = join(dir, 'packages.tar');
  const dockerfile = readProjectFile(`${example}/Dockerfile`);
  const ids = [/--uid (\d+)/, /--gid (\d+)/].map((flag) => flag.exec(dockerfile)?.[1]);
  await must([...BASH, pack, archive, postgresBin(), ids.join(':')]);
  await Promise.all(
    all.slice(0, 4).map((host) => host.feed(archive, 'docker', 'import', '-', 'packages')),
  );
  await must(['cp', '-r', `${join(projectRoot, example)}/.`, join(laptop.home, 'project')]);
  await laptop.write('Dockerfile', dockerfile.slice(dockerfile.indexOf('FROM packages')));
  await laptop.write('compose.override.yaml', JSON.stringify(override));
  await must(['chown', '-R', `--reference=${laptop.home}`, laptop.home]);
}

/** What the client has seen during one step. */
export interface Observed {
  /** The longest time between two acknowledged writes, s. */
  readonly gapS: number;
  /** The fewest members of each cluster that have answered. */
  readonly fewest: { readonly db: number; readonly etcd: number };
}

export class WritingClient {
  readonly acknowledged: number[] = [];
  readonly #process: ChildProcess;
  #times: number[] = [];
  #looks: (readonly string[])[] = [];

  constructor({ fabric }: SshHosts, addresses: readonly string[]) {
    const script = join(projectRoot, fixtures, 'client.py');
    const python = ['setpriv', '--pdeathsig=KILL', '/usr/bin/python3', script, ...addresses];
    const [program = '', ...args] = [...fabric.enter, ...python];
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    this.#process = child;
    createInterface(child.stdout).on('line', (line) => {
      const [kind, ...words] = line.split(' ');
      if (kind === 'up') this.#looks.push(words);
      else {
        this.acknowledged.push(Number(words[0]));
        this.#times.push(performance.now());
      }
    });
  }

  /** Resolves when twenty more writes are acknowledged. */
  untilWritten(): Promise<void> {
    const total = this.acknowledged.length + 20;
    return until(() => this.acknowledged.length >= total, 120_000, 'writes');
  }

  async during(step: () => Promise<unknown>): Promise<Observed> {
    await this.untilWritten();
    [this.#times, this.#looks] = [[performance.now()], []];
    await step();
    await this.untilWritten();
    await until(() => this.#looks.length > 0, 20_000, 'a look at the members');
    const gapsMs = this.#times.slice(1).map((at, i) => at - (this.#times[i] ?? at));
    const fewestOf = (cluster: string): number =>
      Math.min(...this.#looks.map((up) => up.filter((name) => name.startsWith(cluster)).length));
    return {
      gapS: Math.round(Math.max(...gapsMs) / 100) / 10,
      fewest: { db: fewestOf('db'), etcd: fewestOf('etcd') },
    };
  }

  async stop(): Promise<void> {
    if (this.#process.kill('SIGKILL')) await once(this.#process, 'exit');
  }
}
