// `natswarm/sdk/testing` as users get it: packed, and installed into another project.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { build } from 'esbuild';
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../support/engine.ts';
import { installSdk } from '../support/install-sdk.ts';
import { projectRoot, readProjectFile } from '../support/project-files.ts';

const program = `
  import { Swarm, SwarmError } from 'natswarm/sdk';
  import { TestSwarm } from 'natswarm/sdk/testing';
  const cluster = await TestSwarm.start({ nodes: 3 });
  const swarm = await cluster.connect({ name: 'admin', allow: ['admin'] });
  const refused = await swarm.service('nosuch').get().catch((error) => error);
  console.log(swarm instanceof Swarm, refused instanceof SwarmError);
  const { index } = await swarm.list('service');
  const spec = { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'web:1' } } };
  await swarm.call('service.create', { spec });
  await cluster.failTask('web', 3);
  await cluster.loseNode('node-3');
  const options = { types: ['natswarm.task.failed'], after: index };
  await new Promise((resolve) => swarm.consume('tickets', options, resolve));
  await cluster.close();`;

let project: string;
beforeAll(async () => {
  project = await mkdtemp(join(tmpdir(), 'natswarm-testing-'));
  await installSdk(project);
});
afterAll(() => rm(project, { recursive: true, force: true }));

test('it shares its classes with the SDK, and leaves no timer or handle after close', async () => {
  const file = join(project, 'program.js');
  const left = `process.getActiveResourcesInfo().filter((kind) => kind !== 'PipeWrap')`;
  await writeFile(file, `${program}\nconsole.log(${left});`);
  expect(await run([process.execPath, file])).toEqual({
    code: 0,
    stdout: 'true true\n[]\n',
    stderr: '',
  });
});

test('a machine that invokes an actor continues in another process', async () => {
  const file = join(project, 'restore.js');
  await writeFile(
    file,
    `import { nodeActor } from 'natswarm/sdk';
    import { TestSwarm } from 'natswarm/sdk/testing';
    import { createActor, createMachine, toPromise } from 'xstate';
    const cluster = await TestSwarm.start();
    const swarm = await cluster.connect({ name: 'admin', allow: ['admin'] });
    const until = (target) => ({
      invoke: {
        src: nodeActor,
        input: ({ context }) => ({ swarm: context.swarm, name: 'node-1' }),
        onSnapshot: { guard: ({ event }) => event.snapshot.matches('ready'), target },
      },
    });
    const states = { first: until('second'), second: until('end'), end: { type: 'final' } };
    const machine = createMachine({ context: { swarm }, initial: 'first', states });
    const text = process.argv[2];
    const actor = createActor(machine, { snapshot: text && swarm.restore(JSON.parse(text)) }).start();
    if (text) await toPromise(actor);
    console.log(JSON.stringify(actor.getPersistedSnapshot()));
    actor.stop();
    await cluster.close();`,
  );
  const first = await run([process.execPath, file]);
  expect(JSON.parse(first.stdout)).toMatchObject({ value: 'first' });
  const second = await run([process.execPath, file, first.stdout]);
  expect(JSON.parse(second.stdout)).toMatchObject({ value: 'end' });
});

test('the unit test of the jobs example passes', async () => {
  await cp(join(projectRoot, 'deploy/examples/jobs'), project, { recursive: true });
  const file = join(project, 'render.test.js');
  const { code, stdout, stderr } = await run([process.execPath, '--test-reporter=tap', file]);
  expect(stdout + stderr).toContain('# pass 1\n');
  expect(code).toBe(0);
});

test('neither the daemon’s bundle nor the SDK’s other entries contain it', async () => {
  const { metafile, outputFiles } = await build({
    stdin: {
      contents: "import 'natswarm/sdk'; import 'natswarm/sdk/browser';",
      resolveDir: project,
    },
    bundle: true,
    platform: 'node',
    write: false,
    metafile: true,
  });
  const ofSdk = Object.keys(metafile.inputs).join('\n');
  const ofDaemon = readProjectFile('dist/program.json');
  expect(ofSdk).toContain('sdk/link.js');
  expect(ofSdk).not.toMatch(/simulation\/|sdk\/testing|\/actors\/manager\//);
  // the SDK for Node.js is a bundle, whose sources esbuild does not see
  expect(readProjectFile('dist/package/sdk/testing.js')).toContain('SimulatedSwarm');
  expect(outputFiles[0]?.text.includes('SimulatedSwarm')).toBe(false);
  expect(ofDaemon).toContain('actors/manager/manager.js');
  expect(ofDaemon).not.toMatch(/simulation\/|sdk\/testing/);
});

test('its types compile in a strict project', async () => {
  const file = join(project, 'program.ts');
  await writeFile(
    file,
    `import type { Swarm } from 'natswarm/sdk';
    import { TestSwarm } from 'natswarm/sdk/testing';
    const cluster = await TestSwarm.start({ nodes: 3 });
    export const swarm: Swarm = await cluster.connect({ name: 'a', allow: ['read'] });
    // @ts-expect-error: so the types are there
    await cluster.failTask('web', '3');`,
  );
  const options =
    '--ignoreConfig --strict --noEmit --target es2022 --lib es2023,dom --module nodenext';
  const tsc = join(projectRoot, 'node_modules/.bin/tsc');
  expect(await run([tsc, ...options.split(' '), '--types', '', file])).toEqual({
    code: 0,
    stdout: '',
    stderr: '',
  });
});
