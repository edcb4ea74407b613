// The guide "Run staging and previews", from a laptop over SSH. Each test continues from the previous one.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, type CommandResult, WEB_1 } from '../support/engine.ts';
import { followSteps, guideBlocks } from '../support/guide-steps.ts';
import { programs } from '../support/page-examples.ts';
import { Bucket, enableRecovery, mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const guide = 'docs/guides/run-staging.md';
const [promoting, seeding, removing] = guideBlocks(guide);
const file = programs(guide, 'yaml').join('');
let hosts: SshHosts;
let bucket: Bucket;

const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, `set -e\n${script}`);
const run = (script: string): Promise<CommandResult> =>
  hosts.laptop.exec([...BASH, `{ ${script}; } 2>&1`], { timeoutMs: 300_000 });
const refusal = (text: string): object => ({ code: 1, stdout: expect.stringContaining(text) });
const objects = (): Promise<string> =>
  must(
    'docker service ls -q; docker network ls -q -f scope=swarm; natswarm release ls shop --format json',
  );
const commit = (page: string): Promise<string> =>
  must(
    `echo ${page} >page; git add -A; git -c user.name=a -c user.email=a@example.org commit -qm ${page}; git rev-parse --short=12 HEAD`,
  );
const onAllNodes = async (script: string): Promise<string> =>
  (await Promise.all(hosts.all.map((host) => mustRunLong(host, script)))).join('\n');

beforeAll(async () => {
  hosts = await startSshHosts(2);
  bucket = new Bucket(hosts);
  await Promise.all([hosts.loadImage(), bucket.start()]);
  await hosts.laptop.write('compose.yaml', file);
  await hosts.laptop.write('Dockerfile', `FROM ${WEB_1}\nCOPY page /\n`);
  await must('git init -q; natswarm node add root@s1 --init; natswarm node add root@s2');
}, 600_000);
afterAll(async () => {
  await bucket?.stop();
  await hosts?.down();
});

test('production gets staging’s build and its commit, whatever the checkout has by then', async () => {
  const staged = await commit('staged');
  await followSteps(hosts.laptop, promoting?.slice(0, 1));
  await commit('untested');
  expect(await followSteps(hosts.laptop, promoting?.slice(1))).not.toContain('Building');
  expect(await must('natswarm run shop_web cat /page')).toBe('staged');
  expect(await must('natswarm release ls shop')).toContain(staged);
  expect(await must('PROTECT=true natswarm deploy shop --images-from staging --dry-run')).toContain(
    'Nothing would change.',
  );
});

test.each([
  ['PROTECT=true natswarm deploy', 'stack shop is protected, so the command must name it'],
  ['natswarm deploy shop --images-from staging', 'drops the label natswarm.protect'],
  ['natswarm deploy ""', 'the name of a stack must not be empty'],
  ['natswarm stack rm "" --volumes --force', 'a name must not be empty'],
  ['docker stack rm shop', 'stack shop is protected'],
  ['natswarm stack rm shop --volumes --force', 'stack shop is protected'],
  [
    "sed 's/^name:.*/name: blog/' compose.yaml | PROTECT=true natswarm deploy shop -f -",
    'these files have the name blog',
  ],
  [
    "sed 's/^name:.*/name: ${N}/' compose.yaml | N=blog natswarm deploy staging -f -",
    'these files have the name blog',
  ],
  ['PROTECT=true natswarm deploy shop --images-from stagign', 'stack stagign has no good release'],
])('%s is refused before it builds or changes anything', async (command, text) => {
  const before = await objects();
  const outcome = await run(command);
  expect(outcome).toMatchObject(refusal(text));
  expect(outcome.stdout).not.toContain('Building');
  expect(await objects()).toBe(before);
});

test('a file without a name fits the stack, whatever its directory is called', async () => {
  const nameless =
    'sed /^name:/d compose.yaml | PROTECT=true natswarm deploy shop --images-from staging -f -';
  expect(await must(nameless)).toContain('Stack shop is running.');
});

test('--allow-unsafe accepts another name and drops the protection', async () => {
  const deploy = 'natswarm deploy shop --images-from staging --allow-unsafe';
  const labels = 'docker service inspect -f "{{.Spec.Labels}}" $(docker stack services -q shop)';
  await must(`sed 's/^name:.*/name: blog/' compose.yaml | ${deploy} -f -`);
  expect(await must(labels)).not.toContain('natswarm.protect:true');
  await must(`PROTECT=true ${deploy}`);
  expect(await must(labels)).toContain('natswarm.protect:true');
});

test('a preview starts with production’s backup, and leaves nothing behind', async () => {
  await must('natswarm run shop_web touch /data/orders');
  await enableRecovery(hosts, bucket);
  await followSteps(hosts.laptop, seeding);
  await followSteps(hosts.laptop, removing);
  expect(await onAllNodes('docker volume ls; docker image ls; docker ps --all')).not.toContain(
    'pr42',
  );
  expect(
    await must('natswarm volume ls; natswarm release ls; natswarm recovery status || true'),
  ).not.toContain('pr42');
  expect(await must('natswarm run shop_web ls /data')).toBe('orders');
});

test('production’s image outlives staging and a prune', async () => {
  await must('natswarm stack rm staging --volumes --force; natswarm image prune --force');
  await must('docker service update --force --quiet shop_web');
  expect(await must('natswarm run shop_web cat /page')).toBe('staged');
});
