import { expect, test } from '@jest/globals';
import { filesHook } from '../../../../../actors/agent/hooks/files.ts';
import type { FileStore } from '../../../../../actors/agent/ports/hooks.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import { systemClock } from '../../../../../lib/clock.ts';
import { taskDraft } from '../../../domain/interface/commands/helpers.ts';

const File = { Name: 'key', UID: '7', GID: '8', Mode: 0o400 };
const spec = {
  ContainerSpec: {
    Image: 'x',
    Env: ['MODE=fast'],
    Secrets: [{ File, SecretID: 's1', SecretName: 'top' }],
    Configs: [{ File: { ...File, Name: '/etc/app.conf' }, ConfigID: 'c1', ConfigName: 'app' }],
  },
  ForceUpdate: 0,
};
const meta = { version: 1, createdAt: 0, updatedAt: 0 };

const root = { uid: 100_000, gid: 200_000 };
const host = { node: { Hostname: 'h1', Platform: { Architecture: 'x86_64', OS: 'linux' } }, root };

function build(answer: (body: unknown) => unknown) {
  const written: unknown[] = [];
  const asked: unknown[] = [];
  const store: FileStore = {
    write: (taskId, name, data, target, owner) => {
      written.push([taskId, name, Buffer.from(data).toString(), target, owner]);
      return Promise.resolve(`/files/${name}`);
    },
    remove: () => Promise.resolve(),
  };
  const bus = {
    request: (subject: string, body: unknown) => {
      asked.push([subject, body]);
      return Promise.resolve(answer(body));
    },
  };
  const task = { ...taskDraft('t1', { spec }), meta };
  const hook = filesHook({ nodeId: 'n1', bus, clock: systemClock }, store);
  const prepare = async () =>
    (await hook.prepare(task, host, new AbortController().signal)).files ?? [];
  return { prepare, written, asked };
}

test('each secret and config is asked for in the name of the task, and is a file in the container', async () => {
  const data = Buffer.from('hush').toString('base64');
  const { prepare, written, asked } = build(() => ({ ok: true, data }));
  expect(await prepare()).toEqual([
    { source: '/files/secret-s1-0', target: '/run/secrets/key' },
    { source: '/files/config-c1-1', target: '/etc/app.conf' },
  ]);
  expect(written).toContainEqual(['t1', 'secret-s1-0', 'hush', File, root]);
  expect(asked).toContainEqual([
    subjects.agent('n1', 'dependency'),
    { taskId: 't1', kind: 'secret', id: 's1' },
  ]);
});

test('a template is expanded for the task, with what else its container has', async () => {
  const texts = {
    secret: 'hush {{ .Node.Hostname }}',
    config: '{{ .Service.Name }} on {{ .Node.Hostname }}: {{ secret "key" }}, {{ env "MODE" }}',
  };
  const { prepare, written } = build((body) => {
    const { kind } = body as { readonly kind: 'secret' | 'config' };
    const data = Buffer.from(texts[kind]).toString('base64');
    return { ok: true, data, ...(kind === 'config' && { isTemplate: true }) };
  });
  await prepare();
  const contents = written.map((each) => (each as readonly unknown[])[2]);
  expect(contents).toEqual([texts.secret, `web on h1: ${texts.secret}, fast`]);
});

test('what is wrong in a template is the task’s failure', async () => {
  const data = Buffer.from('{{ secret "nope" }}').toString('base64');
  const { prepare } = build(() => ({ ok: true, data, isTemplate: true }));
  await expect(prepare()).rejects.toThrow(
    /^expanding secret top: .*error calling secret: secret target nope not found$/,
  );
});

test('one that is gone is the task’s failure', async () => {
  const error = { code: 'NotFound', message: 'secret s1 not found', origin: 'manager' };
  const { prepare } = build(() => ({ ok: false, error }));
  await expect(prepare()).rejects.toThrow(/is gone/);
});
