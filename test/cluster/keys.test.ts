// The guides "Give people and pipelines access" and "Deploy from CI", with a real sshd and Debian's docker-registry. s1, s2 and s3 are
// managers. s4 has the registry, and is the pipeline's runner. Each test continues from the previous one.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, type CommandResult, until, WEB_1 } from '../support/engine.ts';
import { followSteps, guideBlocks } from '../support/guide-steps.ts';
import { programs } from '../support/page-examples.ts';
import { readProjectFile } from '../support/project-files.ts';
import { tools } from '../support/real-apps.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';
import { ending, runWorkflow, workflowNamed } from '../support/workflow-runner.ts';

const test = canRunSystemd ? always : always.skip;
const registry = 'registry.example.org:5000';
const withPort = (text: string): string => text.replaceAll('registry.example.org/', `${registry}/`);
const guide = 'docs/guides/give-access.md';
const [creating, shipping, leaving] = guideBlocks(guide, withPort);
/** The bcrypt hash of `secret`. */
const passwordHash = '$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW';
let hosts: SshHosts;
/** Everything that a key has received. */
let replies = '';

const s = (n: number): SshHost => hosts.host(n);
const must = (
  script: string,
  where: SshHost | SshHosts['laptop'] = hosts.laptop,
): Promise<string> => mustRunLong(where, `set -e\n${script}`);
const run = (script: string): Promise<CommandResult> =>
  hosts.laptop.exec([...BASH, `{ ${script}; } 2>&1`], { timeoutMs: 300_000 });
const refusal = (text: string, code = 1): object => ({
  code,
  stdout: expect.stringContaining(text),
});
const login = (key = 'shop-ci'): readonly string[] => [
  '-i',
  key,
  '-oIdentitiesOnly=yes',
  '-oBatchMode=yes',
];
const imageOf = (service: string): Promise<string> =>
  must(
    `docker service inspect -f '{{.Spec.TaskTemplate.ContainerSpec.Image}}' ${service} | cut -d@ -f1`,
  );

async function send(command: string, key = 'shop-ci', manager = 's1'): Promise<CommandResult> {
  const argv = ['ssh', ...login(key), `root@${manager}`, command];
  const { code, stdout, stderr } = await hosts.laptop.exec(argv, { timeoutMs: 300_000 });
  replies += stdout + stderr;
  return { code, stdout: stdout + stderr, stderr: '' };
}

async function startRegistry(): Promise<void> {
  await s(4).write(
    '/etc/docker/registry/config.yml',
    readProjectFile('deploy/examples/registry.yml'),
  );
  await s(4).write('/etc/docker/registry/htpasswd', `ci:${passwordHash}\n`);
  await s(4).allow(5000);
  const certificate = await must(
    `cd /etc/docker/registry
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem \
      -subj /CN=registry -addext subjectAltName=DNS:registry.example.org
    systemd-run --quiet ${tools}/bin/docker-registry serve $PWD/config.yml; cat cert.pem`,
    s(4),
  );
  for (const host of hosts.all) {
    await host.write(`/etc/docker/certs.d/${registry}/ca.crt`, certificate);
    await must(`echo ${s(4).ip} registry.example.org >>/etc/hosts`, host);
  }
  await must(
    `until echo secret | docker login ${registry} -u ci --password-stdin; do sleep 0.2; done
    push() { printf 'FROM ${WEB_1}\\n%s\\n' "$2" | docker build -qt ${registry}/$1 - && docker push -q ${registry}/$1; }
    for n in 1 2; do push shop:$n "ENV VERSION=$n"; done
    push shop:crashing 'CMD ["sh", "-c", "echo no database; exit 3"]'
    push other:1 'ENV VERSION=other'`,
    s(4),
  );
}

beforeAll(async () => {
  hosts = await startSshHosts(4);
  await hosts.loadImage();
  await Promise.all([
    startRegistry(),
    must(
      'natswarm node add root@s1 --init; for n in 2 3; do natswarm node add --manager root@s$n; done',
    ),
  ]);
  await hosts.laptop.write('compose.yaml', withPort(programs(guide, 'yaml').join('')));
  await must(
    `echo secret | natswarm registry login ${registry} --username ci --password-stdin; natswarm deploy shop`,
  );
}, 900_000);
afterAll(() => hosts?.down());

test('managers that cannot write the file for keys say so, and print the line to add', async () => {
  const { code, stdout } = await run(
    'natswarm client create early ./early --ssh --allow view:shop',
  );
  expect([code, stdout]).toEqual([
    1,
    expect.stringMatching(/Not authorized on s1: .*\n {2}restrict,command=/),
  ]);
  await must('natswarm client rm early');
  // From here on, sshd has root's keys in the usual place.
  const usual =
    "sed -i 's|^AuthorizedKeysFile|& .ssh/authorized_keys|' /etc/ssh/sshd_config; systemctl restart ssh";
  await Promise.all([1, 2, 3].map((n) => must(usual, s(n))));
});

test('the guide’s keys are created, ship, read and roll back', async () => {
  await followSteps(hosts.laptop, creating);
  expect(await must('stat -c %a shop-ci')).toBe('600');
  await followSteps(hosts.laptop, shipping);
  expect(await imageOf('shop_web')).toBe(`${registry}/shop:1`);
});

test('the CI guide’s first workflow builds, pushes and ships a commit', async () => {
  await s(4).write('/srv/shop/Dockerfile', `FROM ${WEB_1}\nENV VERSION=pipeline\n`);
  const values = {
    'vars.REGISTRY': registry,
    'vars.REGISTRY_USER': 'ci',
    'secrets.REGISTRY_TOKEN': 'secret',
    'vars.MANAGER': s(2).ip,
    'vars.KNOWN_HOSTS': `${s(2).ip} ${await must('cat /etc/ssh/test_key.pub', s(2))}`,
    'secrets.SSH_KEY': await must('cat shop-ci'),
  };
  const workflow = workflowNamed('docs/guides/deploy-from-ci.md', 'Ship');
  const job = await runWorkflow(s(4), workflow, values, {
    GITHUB_SHA: '4f2a9c1',
    GITHUB_WORKSPACE: '/srv/shop',
  });
  expect(job).toEqual(ending('Ship', 0, 'Stack shop is running release 4.'));
  expect(await must(`natswarm run shop_web sh -c 'echo $VERSION'`)).toBe('pipeline');
  // With a digest, no local image of the same name can run in its place.
  expect(await must('docker service inspect --pretty shop_web')).toMatch(/shop:4f2a9c1@sha256:/);
  expect(await must('natswarm audit --since 1h')).toMatch(/client shop-ci +stack\.ship/);
});

test('a stale tag is refused, and --keep-shipped applies the rest of the file', async () => {
  const web = { environment: { TOKEN: 'MARKER-variable' }, secrets: ['password'] };
  const db = {
    image: WEB_1,
    command: ['sh', '-c', 'echo db is up; exec start-sleep', 'MARKER-argument'],
  };
  const more = { services: { web, db }, secrets: { password: { file: 'password' } } };
  await hosts.laptop.write('password', 'MARKER-secret');
  await hosts.laptop.write('compose.override.yaml', JSON.stringify(more));
  for (const command of [
    'natswarm deploy shop',
    'natswarm deploy shop --dry-run',
    'docker stack deploy -d -c compose.yaml shop',
  ])
    expect(await run(command)).toMatchObject(refusal('--keep-shipped'));
  expect(await must('natswarm deploy shop --keep-shipped --dry-run || true')).not.toContain(
    'shop:1',
  );
  await must('natswarm deploy shop --keep-shipped');
  expect(await imageOf('shop_web')).toBe(`${registry}/shop:4f2a9c1`);
});

test('a crashing image is rolled back, and a missing one changes nothing', async () => {
  const crashed = await send(`ship ${registry}/shop:crashing`);
  expect(crashed).toMatchObject(refusal('shop was rolled back'));
  expect(crashed.stdout).toContain('no database');
  expect(await send(`ship ${registry}/shop:typo`)).toMatchObject(refusal('nothing was changed'));
  expect(await send('rollback')).toMatchObject({ code: 0 });
  expect(await imageOf('shop_web')).toBe(`${registry}/shop:4f2a9c1`);
});

test('restart replaces only the tasks of marked services', async () => {
  const tasks = (service: string): Promise<string> =>
    must(`docker service ps -q -f desired-state=running ${service}`);
  const before = [await tasks('shop_web'), await tasks('shop_db')];
  expect(await send('restart', 'shop-ci', 's3')).toMatchObject({ code: 0 });
  expect([await tasks('shop_web'), await tasks('shop_db')]).toEqual([
    expect.not.stringContaining(before[0] ?? ''),
    before[1],
  ]);
});

test('the key gets no shell, forwarding, SFTP or terminal', async () => {
  const options = login().join(' ');
  for (const command of ['', 'id', 'sh', 'docker system dial-stdio', 'natswarm client ls'])
    expect(await send(command)).toMatchObject(refusal('this key has no shell', 2));
  expect(await run(`ssh ${options} -W 127.0.0.1:22 root@s1 </dev/null`)).toMatchObject(
    refusal('administratively prohibited', 255),
  );
  expect(
    await run(`ssh ${options} -oExitOnForwardFailure=yes -N -R 7000:127.0.0.1:22 root@s1`),
  ).toMatchObject(refusal('forwarding failed', 255));
  const tunnel = `ssh ${options} -N -L ~/api.sock:/run/natswarm.sock root@s1 & until [ -S ~/api.sock ]; do sleep 0.1; done
    docker -H unix://$HOME/api.sock info; code=$?; kill $!; exit $code`;
  expect(await run(tunnel)).toMatchObject(refusal('open failed'));
  expect(await run(`echo ls | sftp ${options} -b - root@s1`)).toMatchObject(
    refusal('Connection closed', 255),
  );
  expect(await run(`ssh ${options} -tt root@s1 status`)).toMatchObject(
    refusal('PTY allocation request failed', 255),
  );
});

test('it is refused another stack, another repository, an unmarked service, and shell syntax', async () => {
  const script = 'echo MARKER-log; exec start-sleep';
  const other = {
    services: {
      'MARKER-name': {
        image: `${registry}/other:1`,
        command: ['sh', '-c', script],
        deploy: { labels: { 'natswarm.ship': 'true' } },
      },
    },
  };
  await hosts.laptop.write('other.yaml', JSON.stringify(other));
  await must('natswarm deploy shop_other -f other.yaml');
  const refused = {
    'status shop_other': 'needs the permission "view:shop_other"',
    'logs shop_other': 'no stack or service of that name',
    'logs other_MARKER-name': 'no stack or service of that name',
    'ship --from shop_other': 'needs the permission "view:shop_other"',
    [`ship ${registry}/other:1`]: `only from ${registry}/shop`,
    [`ship other_MARKER-name=${registry}/other:1`]: 'only these services of shop',
    [`ship db=${WEB_1}`]: 'only these services of shop',
    'restart db': 'only these services of shop',
  };
  for (const [command, text] of Object.entries(refused))
    expect([command, await send(command)]).toMatchObject([command, refusal(text)]);
  for (const verb of [
    'ship',
    'ship --from',
    'rollback',
    'restart',
    'status',
    'logs',
    'logs --since',
  ])
    expect(await send(`${verb} $(touch /run/escaped);touch /run/escaped`)).toMatchObject({
      code: 2,
    });
  expect(await s(1).run('test', '-e', '/run/escaped')).toMatchObject({ code: 1 });
  expect(await send('restart', 'support')).toMatchObject({ code: 2 });
});

test('no reply has a secret, a variable, an argument, or anything of another stack', async () => {
  for (const command of ['status', 'status --json', 'logs', 'logs --json', 'logs db', 'help'])
    expect(await send(command)).toMatchObject({ code: 0 });
  expect(replies).toContain('db is up');
  expect(replies).not.toContain('MARKER');
});

test('ship --from takes the images of a stack that the key may view, and --replace-shipped ends that', async () => {
  await hosts.laptop.write(
    'staging/compose.yaml',
    JSON.stringify({ services: { web: { build: '.' } } }),
  );
  await hosts.laptop.write('staging/Dockerfile', `FROM ${WEB_1}\nENV VERSION=staged\n`);
  await must('cd staging; natswarm deploy');
  expect(
    await must('natswarm client create promoter ./promoter --ssh --allow ship:shop view:staging'),
  ).toContain('whoever can change that stack supplies images to shop');
  expect(await send('ship --from staging', 'promoter')).toMatchObject({ code: 0 });
  expect(await imageOf('shop_web')).toBe(await imageOf('staging_web'));
  await must('natswarm deploy shop --replace-shipped --resolve-image changed');
  expect(await imageOf('shop_web')).toBe(`${registry}/shop:1`);
});

test('doctor names a manager that lacks a key, and client authorize adds it', async () => {
  await must('sed -i /natswarm:support/d ~/.ssh/authorized_keys', s(3));
  expect((await run('natswarm doctor')).stdout).toMatch(
    /warning +SSH keys on s3 +it lacks support/,
  );
  expect(await send('status', 'support', 's3')).toMatchObject(refusal('Permission denied', 255));
  expect(await must('natswarm client authorize')).toContain('on s1, s2 and s3');
  expect(await send('status', 'support', 's3')).toMatchObject({ code: 0 });
});

test('a removed key loses its open session, and a line that remains grants nothing', async () => {
  const line = await must('grep natswarm:shop-ci ~/.ssh/authorized_keys', s(2));
  const session = run(
    `ssh ${login().join(' ')} root@s2 logs --follow 2>&1 | tee ~/session.log; exit \${PIPESTATUS[0]}`,
  );
  await until(
    async () => (await run('grep -q "db is up" ~/session.log')).code === 0,
    30_000,
    'the session',
  );
  await followSteps(hosts.laptop, leaving);
  expect(await session).toMatchObject(refusal('this key was revoked'));
  expect(await send('status')).toMatchObject(refusal('Permission denied', 255));
  await must('natswarm client create shop-ci ./successor --ssh --allow ship:shop');
  await must(`echo '${line}' >>~/.ssh/authorized_keys`, s(2));
  expect(await send('status', 'shop-ci', 's2')).toMatchObject(refusal('this key was revoked'));
});
