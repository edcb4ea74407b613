// What containers see after `natswarm deploy` and after `docker compose up`, for each project of test/fixtures/compose/.

import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { findCompose } from '../../compose/read/compose.ts';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, run, startEngine, until } from '../support/engine.ts';
import { contentVariable, type Project, type Service, withStandIns } from './compose-stand-ins.ts';

const fixtures = resolve('test/fixtures/compose');

/** Something that a program in a container can find out. */
interface Aspect {
  /** It may differ only if `natswarm deploy` has named one of these fields for the service. */
  readonly fields: readonly string[];
  /** There may be more lines than before. */
  readonly mayGrow?: boolean;
  readonly script: (service: Service, project: Project) => string;
}

const cgroup = (...files: readonly string[]): string => `cd /sys/fs/cgroup; cat ${files.join(' ')}`;
const each = (words: readonly string[], script: string): string =>
  words.map((word) => `x='${word}'; ${script}`).join('\n');

const aspects: Readonly<Record<string, Aspect>> = {
  environment: { fields: [], script: () => 'env | grep -v ^HOSTNAME= | sort' },
  user: { fields: ['group_add'], script: () => 'id; pwd' },
  hostname: { fields: ['domainname'], script: ({ hostname }) => (hostname ? 'hostname' : '') },
  mounts: {
    fields: ['volumes_from', 'ipc', 'tmpfs'],
    script: ({ volumes = [], tmpfs = [] }) =>
      each(
        ['/', '/dev/shm', ...volumes.map(({ target }) => target), ...tmpfs],
        `x=\${x%%:*}; stat -c '%n %a' $x; grep " $x " /proc/mounts | tail -1 | cut -d ' ' -f 3,4 |
          grep -oE '^\\w+|\\b(r[ow]|noexec|size=\\w+)\\b' | xargs`,
      ),
  },
  contents: {
    fields: [],
    script: ({ secrets = [], configs = [] }) =>
      each(
        [
          ...secrets.map(({ source, target = source }) => resolve('/run/secrets', target)),
          ...configs.map(({ source, target = source }) => resolve('/', target)),
        ],
        `stat -c '%n %u %g %a' $x; cat $x`,
      ),
  },
  devices: {
    fields: [],
    script: ({ devices = [] }) =>
      each(
        devices.map(({ target }) => target),
        `stat -c '%n %t %T' $x`,
      ),
  },
  rights: {
    fields: ['security_opt'],
    script: () => 'grep -E "^(Cap|NoNew|Seccomp:)" /proc/self/status',
  },
  ulimits: { fields: [], script: () => 'cat /proc/self/limits' },
  resources: {
    fields: ['cgroup'],
    script: () =>
      `${cgroup('memory.max', 'pids.max', 'cpu.max')} memory/memory.limit_in_bytes pids/pids.max cpu/cpu.cfs_quota_us`,
  },
  sysctls: { fields: [], script: ({ sysctls = {} }) => each(Object.keys(sysctls), 'sysctl $x') },
  resolver: {
    fields: ['dns_opt', 'network_mode'],
    script: () => 'grep -E "^(search|options)" /etc/resolv.conf',
  },
  hosts: {
    fields: [],
    script: (service) =>
      each(
        ((service['extra_hosts'] ?? []) as string[]).map((entry) => entry.split('=')[0] ?? ''),
        'grep -c $x /etc/hosts',
      ),
  },
  wayOut: { fields: [], script: () => 'ip route | grep -c ^default' },
  names: {
    fields: [],
    // also those of services without tasks, and of services that had no network of their own
    mayGrow: true,
    script: ({ links = [] }, { services }) =>
      each(
        [
          ...Object.entries(services).flatMap(namesOf),
          ...links.map((link) => link.split(':').at(-1) ?? ''),
        ],
        'timeout 2 nslookup -type=a $x. | grep -q ^Name && echo $x',
      ),
  },
};

const namesOf = ([name, service]: readonly [string, Service]): readonly string[] => [
  name,
  ...(service.container_name === undefined ? [] : [service.container_name]),
  ...Object.values(service.networks ?? {}).flatMap((network) => network?.aliases ?? []),
];

interface Place {
  readonly engine: Engine;
  readonly daemon: Daemon;
  readonly dir: string;
}
/** By service and aspect. */
type Seen = ReadonlyMap<string, Readonly<Record<string, string>>>;

export interface ComposeResult {
  readonly projects: number;
  readonly services: number;
  /** Differences for which `natswarm deploy` has printed a line, and the others. */
  readonly named: readonly string[];
  readonly silent: readonly string[];
}

/** @param only names of projects; all without any */
export async function soakCompose(
  only: readonly string[],
  progress: (line: string) => void,
): Promise<ComposeResult> {
  const all = (await readdir(fixtures)).filter((name) => !name.includes('.'));
  const names = only.length > 0 ? only : all;
  const dir = await mkdtemp(join(tmpdir(), 'natswarm-compose-soak-'));
  const runDir = await mkdtemp('/dev/shm/natswarm-compose-soak-');
  let engine: Engine | undefined;
  let daemon: Daemon | undefined;
  try {
    engine = await startEngine({ name: 'compose-soak' });
    await loadImages(engine);
    const args = ['--allow', '/dev/null', '--allow', 'privileged'];
    daemon = await startDaemon(engine, { runDir, args });
    await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
    const results: ComposeResult[] = [];
    for (const name of names) {
      const result = await compare({ engine, daemon, dir: join(dir, name) }, name);
      const { services, named, silent } = result;
      progress([`${name}: ${services} services`, ...named, ...silent].join('\n  '));
      results.push(result);
    }
    return {
      projects: results.length,
      services: results.reduce((sum, { services }) => sum + services, 0),
      named: results.flatMap(({ named }) => named),
      silent: results.flatMap(({ silent }) => silent),
    };
  } finally {
    await daemon?.stop();
    await engine?.stop();
    for (const one of [dir, runDir]) await rm(one, { recursive: true, force: true });
  }
}

async function compare(place: Place, name: string): Promise<ComposeResult> {
  const { engine, daemon, dir } = place;
  const read = JSON.parse(await readFile(join(fixtures, name, 'project.json'), 'utf8')) as {
    readonly project: Project;
    readonly values: Readonly<Record<string, string>>;
  };
  await mkdir(dir);
  const project = withStandIns(read.project, dir);
  const file = ['--file', join(dir, 'compose.yaml')];
  await writeFile(join(dir, 'compose.yaml'), JSON.stringify(project));
  const env = { ...read.values, [contentVariable]: 'content' };
  const program = await findCompose();
  const compose = async (...args: readonly string[]): Promise<void> => {
    const options = { env: { ...env, DOCKER_HOST: `unix://${engine.socket}` } };
    const { code, stderr } = await run([...program, ...file, ...args], options);
    if (code !== 0) throw new Error(`${name}: docker compose ${args.join(' ')}: ${stderr}`);
  };
  await compose('up', '--detach', '--pull', 'never');
  const before = await look(engine, project, (service) => `com.docker.compose.service=${service}`);
  await compose('down', '--timeout', '0', '--volumes');

  const how = ['--resolve-image', 'never', '--timeout', '1m'];
  const { code, stdout, stderr } = await daemon.natswarm(
    { env },
    'deploy',
    '--verbose',
    ...how,
    ...file,
  );
  if (code !== 0) throw new Error(`${name}: natswarm deploy: ${stdout}${stderr}`);
  const label = (service: string): string =>
    `com.docker.swarm.service.name=${project.name}_${service}`;
  const now = await look(engine, project, label);
  await daemon.mustDocker('stack', 'rm', project.name);
  await until(async () => (await engine.mustDocker('ps', '-aq')) === '', 30_000, 'no containers');
  return { projects: 1, services: before.size, ...differences(name, before, now, stdout + stderr) };
}

async function look(
  engine: Engine,
  project: Project,
  labelOf: (service: string) => string,
): Promise<Seen> {
  const seen = new Map<string, Record<string, string>>();
  for (const [name, service] of Object.entries(project.services)) {
    const found = await engine.mustDocker('ps', '--quiet', '--filter', `label=${labelOf(name)}`);
    const [id, ...more] = found.split('\n').filter(Boolean);
    if (id === undefined) {
      seen.set(name, { containers: '0' });
      continue;
    }
    const format = '{{json .Args}} {{.Config.Tty}} {{.Config.OpenStdin}} {{.Config.StopSignal}}';
    const command = await engine.mustDocker('inspect', '--format', format, id);
    const scripts = Object.values(aspects).map(({ script }) => script(service, project));
    const { stdout } = await engine.docker('exec', id, 'sh', '-c', scripts.join('\necho @@@\n'));
    const parts = stdout.split('@@@\n');
    if (parts.length !== scripts.length) throw new Error(`${name} has not answered: ${stdout}`);
    const answers = Object.keys(aspects).map((aspect, i) => [aspect, parts[i]]);
    seen.set(name, { containers: `${more.length + 1}`, command, ...Object.fromEntries(answers) });
  }
  return seen;
}

function differences(
  project: string,
  before: Seen,
  now: Seen,
  printed: string,
): Pick<ComposeResult, 'named' | 'silent'> {
  const result = { named: [] as string[], silent: [] as string[] };
  for (const [service, answers] of before)
    for (const [aspect, was] of Object.entries(answers)) {
      const is = now.get(service)?.[aspect] ?? '';
      const lost = onlyIn(was, is);
      if (aspects[aspect]?.mayGrow ? lost === '[]' : is === was) continue;
      const isNamed = aspects[aspect]?.fields.some((field) =>
        new RegExp(`\\b${service}\\b[^:\n]*: ${field}\\b`).test(printed),
      );
      const line = `${project} ${service} ${aspect}: ${lost} became ${onlyIn(is, was)}`;
      result[isNamed ? 'named' : 'silent'].push(line);
    }
  return result;
}

const onlyIn = (text: string, other: string): string =>
  JSON.stringify(text.split('\n').filter((line) => !other.split('\n').includes(line)));
