// The examples of the pages, as they are printed, and the commands that are said to be refused: on one manager, whose machine has the
// paths that the pages name.

import { type ChildProcess, spawn } from 'node:child_process';
import { chmod, mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry, type Daemon, startDaemon } from '../support/daemon.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
  until,
  WEB_1,
} from '../support/engine.ts';
import { commandBlocks, programs, refusals } from '../support/page-examples.ts';
import { projectRoot, readProjectFile } from '../support/project-files.ts';

let engine: Engine;
let daemon: Daemon;
let dir: string;

/** Images that the pages name, all of them the same one here. */
const images =
  'nginx nginx:alpine postgres:17 redis:8 web:1 web:2 api:1 backup:1 migrate:1 mount:1 tool:1';
/** These run until somebody stops them. */
const isEndless = /^natswarm (?:port-forward|events) /;

const environment = (): Readonly<Record<string, string>> => ({
  DOCKER_HOST: 'unix:///run/natswarm.sock',
  DOCKER_CONFIG: join(dir, 'docker'),
});

/** In the machine of the engine, where /run is its own. */
const inside = (script: string, folder = dir): Promise<CommandResult> =>
  run(
    [...engine.enter, 'bash', '--norc', '-euc', `cd ${folder}; PATH=${dir}/bin:$PATH\n${script}`],
    {
      env: environment(),
    },
  );

/** A block of a page, as one types it. */
async function typed(block: string): Promise<void> {
  const script = block.replaceAll(/^(natswarm .*)$/gm, (line) =>
    isEndless.test(line) ? `timeout 1 ${line.replace(/ +#.*/, '')} || [ $? = 124 ]` : line,
  );
  const { code, stderr } = await inside(script);
  expect({ block, code, stderr: code === 0 ? '' : stderr }).toEqual({ block, code: 0, stderr: '' });
}

const blocksWith = (page: string, ...begins: readonly string[]): readonly string[] =>
  commandBlocks(page).filter((block) => begins.some((begin) => block.startsWith(begin)));

/** With the SDK as the build has it; `sdk.test.ts` installs it as others do. */
async function makeProject(project: string): Promise<void> {
  const modules = join(project, 'node_modules');
  await mkdir(modules, { recursive: true });
  await writeFile(join(project, 'package.json'), '{ "type": "module" }');
  await symlink(projectRoot, join(modules, 'natswarm'));
  for (const name of ['nats', 'xstate'])
    await symlink(join(projectRoot, 'node_modules', name), join(modules, name));
}

beforeAll(async () => {
  engine = await startEngine({ name: 'pages' });
  dir = join(engine.dir, 'user');
  await mkdir(join(dir, 'bin'), { recursive: true });
  await writeFile(
    join(dir, 'bin/natswarm'),
    `#!/bin/sh\nexec ${process.execPath} ${builtEntry} "$@"\n`,
  );
  await chmod(join(dir, 'bin/natswarm'), 0o755);
  await makeProject(join(dir, 'project'));
  await loadImages(engine);
  await Promise.all(images.split(' ').map((image) => engine.mustDocker('tag', WEB_1, image)));
  daemon = await startDaemon(engine, {
    args: ['--prefer-offline-image', '--allow', '/dev/fuse,privileged'],
  });
  await inside(`ln -s ${daemon.socket} /run/natswarm.sock`);
  const [first = ''] = blocksWith('README.md', 'export DOCKER_HOST');
  await typed(first);
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
});

test('what a page says is refused is refused, with the reason', async () => {
  await writeFile(join(dir, 'web.json'), '{}');
  expect(refusals()).not.toHaveLength(0);
  for (const { command, missing } of refusals()) {
    const { code, stderr } = await inside(command);
    expect([command, code, stderr]).toEqual([
      command,
      1,
      expect.stringContaining(`${missing} are not supported by this version of natswarm yet`),
    ]);
  }
});

/** What is said in other places, with a command that shows it. */
const otherRefusals: readonly (readonly [
  page: string,
  text: string,
  command: string,
  why: string,
])[] = [
  [
    'deploy',
    'Unknown labels',
    'docker service create --label natswarm.shedule=never web:1',
    'did you mean natswarm.schedule',
  ],
  [
    'deploy',
    'on the wrong object',
    'docker service create --label natswarm.devices=/dev/fuse web:1',
    '--container-label',
  ],
  [
    'network',
    'reject a container with a conflicting name',
    'docker run --rm --network open --name lone web:1',
    'lone',
  ],
  [
    'compatibility',
    'with a used address',
    'docker run --rm --network open --ip 10.123.0.9 web:1',
    '10.123.0.9',
  ],
];

async function refusesTheOthers(): Promise<void> {
  const ready = await inside(
    `docker network create -d overlay --attachable --subnet 10.123.0.0/24 open
     docker service create --detach --name lone --network open web:1
     docker run --detach --network open --ip 10.123.0.9 web:1`,
  );
  expect(ready).toMatchObject({ code: 0 });
  await Promise.all(
    otherRefusals.map(async ([page, text, command, why]) => {
      expect(readProjectFile(`docs/${page}.md`).replaceAll(/\s+/g, ' ')).toContain(text);
      const { code, stderr } = await inside(command);
      expect([command, code === 0, stderr]).toEqual([command, false, expect.stringContaining(why)]);
    }),
  );
}

test('commands of the pages do what they are printed for, or are refused as they say', async () => {
  await writeFile(join(dir, 'FILE'), 'secret');
  await writeFile(join(dir, 'stack.yml'), 'services: { web: { image: "web:1" } }');
  await writeFile(join(dir, 'site.yml'), programs('docs/https.md', 'yaml').at(-1) ?? '');
  await inside(
    'docker secret create password FILE; ip link add eth0 type bridge; ip link set eth0 up',
  );
  const ownOrder = async (blocks: readonly string[]): Promise<void> => {
    for (const block of blocks) await typed(block);
  };
  const features = ['scheduled-jobs', 'autoscaling', 'rollouts', 'scheduling'].flatMap((page) =>
    blocksWith(`docs/${page}.md`, 'docker', 'natswarm swarm'),
  );
  // In dependency order: `client create` writes the credentials that later commands use.
  const commands = [
    blocksWith('docs/monitoring.md', 'natswarm top'),
    blocksWith('docs/troubleshooting.md', 'natswarm port-forward'),
    blocksWith('docs/scheduling.md', 'natswarm rebalance'),
    blocksWith('docs/rollouts.md', 'natswarm secret'),
    blocksWith('docs/security.md', 'natswarm client', 'natswarm audit'),
    blocksWith('docs/monitoring.md', 'natswarm events'),
    blocksWith('docs/bus.md', 'natswarm send'),
  ].flat();
  expect(commands).toHaveLength(8);
  // a command of one page leads to a service of the other
  const networks = ownOrder(blocksWith('docs/network.md', 'docker'));
  await Promise.all([
    refusesTheOthers(),
    ...features.map(typed),
    networks.then(() => ownOrder(commands)),
  ]);
  // one of these updates a service of docs/scheduling.md
  await ownOrder(blocksWith('docs/operations.md', 'docker', 'natswarm swarm'));
  const planned = await inside('natswarm plan -c site.yml site || [ $? = 2 ]');
  expect(planned.stdout).toContain('service site_web');
});

/** Resolves when the program has printed `text`, or with '' when it has ended well; rejects where it fails. */
async function runs(command: readonly string[], text: string): Promise<ChildProcess> {
  const [program = '', ...args] = [...engine.enterNetwork, ...command];
  const env = { ...process.env, NATSWARM_CLIENT: './swarm' };
  const child = spawn(program, args, { cwd: join(dir, 'project'), env });
  let said = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (data: Buffer) => (said += data.toString()));
  const isThere = (): boolean => {
    if (child.exitCode !== null && child.exitCode !== 0)
      throw new Error(`${command.join(' ')}: ${said}`);
    return text === '' ? child.exitCode === 0 : said.includes(text);
  };
  await until(isThere, 30_000, `${text || 'the end'} of ${command.join(' ')}; it said ${said}`);
  return child;
}

test('the SDK’s programs compile under `strict`, and run; so does that of a plain client', async () => {
  const project = join(dir, 'project');
  const written = programs('sdk/README.md', 'ts');
  const names = written.map((_, n) => `example-${n}`);
  await Promise.all(
    names.map((name, n) => writeFile(join(project, `${name}.ts`), written[n] ?? '')),
  );
  const types = { types: ['node'], typeRoots: [join(projectRoot, 'node_modules/@types')] };
  const compilerOptions = { strict: true, module: 'nodenext', target: 'es2022', ...types };
  await writeFile(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const compiled = await run([join(projectRoot, 'node_modules/.bin/tsc'), '-p', project]);
  expect(compiled).toEqual({ code: 0, stdout: '', stderr: '' });

  const [hello = ''] = programs('docs/bus.md', 'js');
  await writeFile(join(project, 'hello.mjs'), hello);
  await writeFile(join(project, 'readme.mjs'), programs('README.md', 'js').join(''));
  for (const page of ['sdk/README.md', 'docs/bus.md'])
    for (const block of blocksWith(page, 'natswarm client create'))
      expect(await inside(block, project)).toMatchObject({
        code: 0,
        stderr: /--allow services/.test(block)
          ? expect.stringMatching(/^Warning: .* root on every node.*\n$/)
          : '',
      });
  const flaky = `docker service create --detach --name flaky --restart-delay 2s ${SLEEP} false`;
  expect(await inside(flaky, project)).toMatchObject({ code: 0 });
  const failure = 'flaky: task: non-zero exit (1)';
  // in the order of the page; one program reaches the actor that the one before it runs
  const printed = [failure, 'started: flaky', '', 'shipped', 'pacer is running', '{ pace: 2 }', ''];
  expect(names).toHaveLength(printed.length);
  const started: ChildProcess[] = [await runs([process.execPath, 'hello.mjs'], '')];
  try {
    started.push(await runs([process.execPath, 'readme.mjs'], failure));
    for (const [n, text] of printed.entries()) {
      started.push(await runs([process.execPath, `${names[n]}.js`], text));
      // its restarts are expensive, and no later program needs them
      if (text === 'started: flaky') await typed('docker service rm flaky');
    }
  } finally {
    for (const child of started) child.kill('SIGKILL');
  }
});
