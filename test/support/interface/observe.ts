// Observes the public interface of a natswarm program, released or today's, from outside. See test/fixtures/README.md.

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { builtEntry, type Daemon } from '../daemon.ts';
import { type CommandResult, loadImages, run, SLEEP, until } from '../engine.ts';
import { type OneManager, withManager } from '../one-manager.ts';
import { composeFacts } from './compose.ts';
import { type Facts, leavesOf, preload, unique } from './facts.ts';

type Natswarm = (line: string) => Promise<CommandResult>;

/** Commands whose JSON output is recorded, for programs that have them. */
const jsonCommands = [
  'audit --json',
  'client inspect guard',
  'client ls --format json',
  'doctor --json',
  'image ls --json',
  'recovery status --format json',
  'tree --json',
  'volume ls --format json',
];
const jsonPaths = [
  '/swarm',
  '/nodes',
  '/services?status=true',
  '/tasks',
  '/secrets',
  '/configs',
  '/networks/back',
  '/natswarm/log',
  '/natswarm/clients',
  '/natswarm/volumes/data',
];

/** Of the Compose fixtures. A deploy is refused without them. */
const externalVolumes = ['certificates', 'sentry-data'];

/** @param routes the `METHOD /path` to ask for */
export function observe(entry: string, routes: readonly string[]): Promise<Facts> {
  const observeSwarm = async (manager: OneManager): Promise<Facts> => {
    const { daemon, engine, dir } = manager;
    // doctor examines the network of the machine on which it runs
    const natswarm: Natswarm = (line) =>
      run([...engine.enter, process.execPath, entry, ...line.split(' ')]);
    const host = `--host=unix://${daemon.socket}`;
    const commands = await commandFacts(entry, dir);
    const nodeId = await daemon.mustDocker('info', '--format={{.Swarm.NodeID}}');
    for (const name of externalVolumes) await engine.mustDocker('volume', 'create', name);
    const [stacks] = await Promise.all([
      'command natswarm deploy' in commands
        ? composeFacts({ entry, socket: daemon.socket, nodeId, dir })
        : {},
      natswarm(`client create guard ${dir}/client ${host} --allow read`),
    ]);
    const labels = labelsIn(entry);
    await createObjects(manager, labels.includes('natswarm.volumes'));
    const parts = await Promise.all([
      routeFacts(daemon, routes),
      jsonFacts(daemon, (line) => natswarm(`${line} ${host}`)),
      natswarm(`send ${dir}/client api.describe`).then(busFacts),
      metricFacts(daemon),
    ]);
    return Object.assign({}, commands, { labels }, stacks, ...parts) as Facts;
  };
  return withManager('interface', observeSwarm, { entry });
}

async function createObjects({ daemon, engine }: OneManager, canPin: boolean): Promise<void> {
  await loadImages(engine);
  const Data = btoa('x');
  await daemon.api('POST', '/secrets/create', { Name: 'key', Data });
  await daemon.api('POST', '/configs/create', { Name: 'file', Data });
  await daemon.api('POST', '/networks/create', { Name: 'back', Driver: 'overlay' });
  const flags = '--detach --no-resolve-image --name=web --mount=src=data,dst=/data';
  const pin = canPin ? ['--label=natswarm.volumes=pinned'] : [];
  await daemon.mustDocker('service', 'create', ...flags.split(' '), ...pin, SLEEP);
  const isRunning = async (): Promise<boolean> =>
    (await daemon.api('GET', '/tasks')).text.includes('"State":"running"');
  await until(isRunning, 10_000, 'the task');
  const isMeasured = async (): Promise<boolean> =>
    (await daemon.api('GET', '/natswarm/volumes/data')).text.includes('"Size":');
  if (canPin) await until(isMeasured, 10_000, 'the volume’s size');
}

async function commandFacts(entry: string, dir: string): Promise<Facts> {
  const env = { COMMANDS_FILE: join(dir, 'commands.json') };
  await run([process.execPath, '--import', preload, entry, '--help'], { env });
  return JSON.parse(readFileSync(env.COMMANDS_FILE, 'utf8')) as Facts;
}

/** With its parts, and without the line breaks that the bundler puts into strings. */
export function programText(entry: string): string {
  const dir = dirname(entry);
  const parts =
    entry === builtEntry ? readdirSync(dir).filter((name) => /^part-.*\.js$/.test(name)) : [];
  return [entry, ...parts.map((name) => join(dir, name))]
    .map((file) => readFileSync(file, 'utf8').replaceAll('\\\n', ''))
    .join('\n');
}

/** An unknown label is accepted silently, so only the program's text shows which ones it reads. */
function labelsIn(entry: string): readonly string[] {
  const names = programText(entry).match(
    /(?<=")natswarm\.(?!v1|service"|socket")[a-z.-]*[a-z](?=")/g,
  );
  return unique(names ?? []);
}

/** An unsupported API version is refused after the route is found, and before it does anything. */
async function routeFacts(daemon: Daemon, routes: readonly string[]): Promise<Facts> {
  const isServed = async (route: string): Promise<boolean> => {
    const [method = '', path = ''] = route
      .replace('renew/{id}', 'renew/secret')
      .replace('{id}', 'id')
      .split(' ');
    return (await daemon.api(method, `/v9.99${path}`)).status === 400;
  };
  if (await isServed('GET /services/{id}/unknown'))
    throw new Error('an unknown route looks like a known one');
  const served: [string, string[]][] = [];
  for (const route of routes) if (await isServed(route)) served.push([`route ${route}`, []]);
  return Object.fromEntries(served);
}

const shapeOf = (value: unknown): readonly string[] =>
  unique(
    leavesOf(value)
      .filter(([, one]) => one !== null)
      .map(([path, one]) => `${path.replace(/^\[\]\.?/, '[].')}:${typeof one}`),
  );

async function jsonFacts(daemon: Daemon, natswarm: Natswarm): Promise<Facts> {
  const ofCommands = jsonCommands.map(async (line) => {
    const { stdout } = await natswarm(line);
    if (stdout === '') return [];
    const values = stdout
      .trim()
      .split(/\n(?=\{)/)
      .map((text) => JSON.parse(text) as unknown);
    const checks = leavesOf(values)
      .filter(([path]) => path.endsWith('.of'))
      .map(([, of]) => `of=${String(of)}`);
    return [[`json natswarm ${line}`, unique([...values.flatMap(shapeOf), ...checks])] as const];
  });
  const ofPaths = jsonPaths.map(async (path) => {
    const { status, body } = await daemon.api('GET', path);
    return status === 200 ? [[`json GET ${path}`, shapeOf(body)] as const] : [];
  });
  return Object.fromEntries((await Promise.all([...ofCommands, ...ofPaths])).flat());
}

interface Schema {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly required?: readonly string[];
}
interface Channel {
  readonly address: string;
  readonly messages: Readonly<
    Record<string, { readonly payload?: Schema; readonly 'x-result'?: Schema }>
  >;
}

/** Every field of a result, at any depth. */
const fieldsOf = (path: string, { properties = {}, items }: Schema): readonly string[] => [
  ...(items ? fieldsOf(`${path}[]`, items) : []),
  ...Object.entries(properties).flatMap(([name, field]) => [
    `${path}.${name}`,
    ...fieldsOf(`${path}.${name}`, field),
  ]),
];

/** From the AsyncAPI document with which the managers describe themselves. */
function busFacts({ stdout }: CommandResult): Facts {
  const { channels = {} } = JSON.parse(stdout || '{}') as {
    readonly channels?: Readonly<Record<string, Channel>>;
  };
  const factsOf = ({ messages }: Channel): readonly string[] =>
    Object.entries(messages).flatMap(
      ([kind, { payload: { properties = {}, required = [] } = {}, 'x-result': result = {} }]) => [
        ...fieldsOf('result', result),
        ...Object.entries(properties).map(
          ([field, { type = 'any' }]) => `${kind}.${field}:${type}`,
        ),
        ...(kind === 'request' ? required.map((field) => `requires ${field}`) : []),
      ],
    );
  return Object.fromEntries(
    Object.values(channels).map((channel) => [`bus ${channel.address}`, unique(factsOf(channel))]),
  );
}

async function metricFacts(daemon: Daemon): Promise<Facts> {
  const { text } = await daemon.api('GET', '/metrics');
  const labelsOf = (name: string): readonly string[] =>
    new RegExp(`^${name}(?:_count)?\\{(.*)\\}`, 'm').exec(text)?.[1]?.match(/\w+(?==")/g) ?? [];
  return Object.fromEntries(
    Array.from(text.matchAll(/^# TYPE (\w*swarm_\w+) (\w+)$/gm), ([, name = '', type = '']) => [
      `metric ${name}`,
      [type, ...labelsOf(name).map((label) => `label ${label}`)],
    ]),
  );
}
